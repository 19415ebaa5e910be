"""Detects two processes that use one peer id, as happens when a state directory is copied.

Each daemon picks a random instance name at startup and sends it in its hello. While one instance of
a peer has an open connection, any other instance is refused. A restart is not affected, because the
old connections close immediately when a process exits, and within dead_after_s when a machine
fails. This module must not depend on sockets.
"""

from collections.abc import Callable, Iterable

from gd2raft.rpc.hello import HelloInfo, Refusal

RUNS_TWICE = "runs-twice"
PATIENCE_S = 20.0
"""A daemon that is refused for this long has a live duplicate.

The value exceeds the time for which the connection of a failed machine stays open.
"""
PAUSE_S_MAX = 10.0
MUTE_S = 3.0
"""Time after a refusal during which this peer takes no part in Raft.

Voters are dialled at least once a second, so a duplicate is refused again before it expires.
"""


class DuplicateIdentity:
    """Refuses duplicates of other peers and tracks refusals of this daemon.

    `own` returns this daemon's hello. `known` returns the hello and the remote address of each open
    connection of a peer.
    """

    def __init__(
        self, own: Callable[[], HelloInfo], known: Callable[[str], Iterable[tuple[HelloInfo, str]]]
    ) -> None:
        self._own = own
        self._known = known
        self._refused_since = self._refused_at = float("-inf")

    def verdict(self, hello: HelloInfo) -> Refusal | None:
        """Return a refusal if another instance of the peer is connected, otherwise None."""
        others = ((self._own(), "here"), *self._known(hello.peer_id))
        for other, where in others:
            if (
                other.peer_id == hello.peer_id
                and hello.instance
                and other.instance
                and hello.instance != other.instance
            ):
                return Refusal(RUNS_TWICE, message(hello.peer_id, where))
        return None

    def refused(self, now: float) -> bool:
        """Record that this daemon was refused as a duplicate.

        Return whether the refusals have lasted too long to be explained by a stale connection.
        """
        if now - self._refused_at > PAUSE_S_MAX:
            self._refused_since = now
        self._refused_at = now
        return now - self._refused_since >= PATIENCE_S

    def muted(self, now: float) -> bool:
        """Return whether this daemon must not vote, lead or acknowledge entries.

        Two processes that share one vote would be counted twice.
        """
        return now - self._refused_at <= MUTE_S

    def suspected(self, now: float) -> bool:
        """Return whether this daemon was refused recently, for a stale connection or a duplicate."""
        return now - self._refused_at <= PAUSE_S_MAX


def message(peer_id: str, where: str) -> str:
    return (
        f"peer {peer_id} is already running ({where}), and a peer must not run twice. Its state "
        "directory may have been copied. Stop one of the two daemons. The copy must never run: "
        "move its state directory away and add that machine as a new peer"
    )
