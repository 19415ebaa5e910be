"""Server quorum: decides whether enough peers are online for the volumes that require it.

A volume opts in with `cluster.server-quorum-type server`. If too few peers are online, this peer
stops the volume's bricks, so that clients cannot write to an isolated part of the pool. Commands
that change the volume are refused. Other volumes are not affected. As in glusterd, quorum is more
than half of all peers, or the percentage `cluster.server-quorum-ratio`, rounded up.

A peer counts for as long as its machine holds the connection to its daemon, whether or not it votes
and whether or not there is a leader (see gluster/server_quorum.py). `now` is always in seconds on a
monotonic clock.
"""

import enum
import math

from gd2raft.core import model
from gd2raft.core.options.option_values import percentage
from gd2raft.core.plan import Plan, Refused, View

TYPE, RATIO = "cluster.server-quorum-type", "cluster.server-quorum-ratio"
GRACE_S = 22.0
"""How long quorum must be missing before bricks are stopped.

It is missed about three seconds after a break. glusterd stops a cut-off brick after 19 to 24 s, and
clients give up on the other bricks after 42 s at the earliest.
"""
RECONNECT_S = 5.0
"""The time that a daemon gets after its own stall to reach the other peers again."""


class Standing(enum.Enum):
    """The state of server quorum.

    UNKNOWN means that the daemon has just started and has not seen enough peers yet. Running bricks
    are then left alone, and no brick is started.
    """

    HELD = "held"
    UNKNOWN = "unknown"
    LOST = "lost"


def asks(volume: model.Volume) -> bool:
    return volume.options.get(TYPE) == "server"


def needed(peers: int, ratio: str | None = None) -> int:
    """Return how many of `peers` must be online. `ratio` is the stored option, or None if unset.

    >>> needed(3), needed(4), needed(3, "80%"), needed(10, "51"), needed(3, "0")
    (2, 3, 3, 6, 0)
    """
    if ratio is None:
        return peers * 50 // 100 + 1
    return math.ceil(peers * percentage(ratio) / 100)


class Judge:
    """Tracks server quorum on one peer and applies the grace period.

    `note` takes the current observation and returns the state. It can be called at any rate.
    """

    def __init__(self) -> None:
        self._held = False  # Quorum has been met since startup or since it was last lost.
        self._missing_since: float | None = None

    def resume(self, now: float) -> None:
        """Leave RECONNECT_S of a running grace period after a stall of this daemon.

        The other peers have closed their connections to it meanwhile, which says nothing about the
        network.
        """
        if self._held and self._missing_since is not None:
            self._missing_since = max(self._missing_since, now + RECONNECT_S - GRACE_S)

    def note(self, met: bool, now: float) -> Standing:
        if met:
            self._held = True
            self._missing_since = None
            return Standing.HELD
        if self._missing_since is None:
            self._missing_since = now
        if now - self._missing_since < GRACE_S:
            return Standing.HELD if self._held else Standing.UNKNOWN
        self._held = False
        return Standing.LOST


def check(view: View, plan: Plan) -> None:
    """Refuse a plan that changes a volume which requires server quorum and lacks it.

    Plans that only change the quorum type and plans that concern peers are allowed, so that an
    administrator can recover. `view.online` must be the leader's view.
    """
    if any(not lock.startswith("volume/") for lock in plan.locks):
        return
    for lock in plan.locks:
        volume = view.volume(lock.removeprefix("volume/"))
        if volume is None or not asks(volume) or only_asks_otherwise(volume, plan):
            continue
        members = {peer.id for peer in view.peers()}
        live, least = (
            len(members & view.online),
            needed(len(members), view.global_options().get(RATIO)),
        )
        if live < least:
            raise Refused(
                f"quorum not met, volume operation not allowed: {live} of {len(members)} peers are "
                f"online, volume {volume.name} needs {least}",
                hint="start gd2raft on the offline peers (see `gd2 peer list`), or disable server "
                f"quorum: gd2 volume set {volume.name} {TYPE} none",
                code="no-server-quorum",
                http=503,
            )


def only_asks_otherwise(volume: model.Volume, plan: Plan) -> bool:
    key = model.volume_key(volume.name)
    if (
        plan.before
        or plan.after
        or [c.key for c in plan.changes] != [key]
        or (record := plan.changes[0].record) is None
    ):
        return False
    old, new = dict(volume.options), dict(record.get("options", {}))
    return old.pop(TYPE, "") != new.pop(TYPE, "") and old == new
