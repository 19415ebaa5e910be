"""What the log's own messages show: whether this peer reaches the leader, and who keeps up."""

from typing import Protocol

from gd2raft.core.monitoring.observations import peer_name
from gd2raft.core.monitoring.pool.codes import PEER_BEHIND
from gd2raft.core.pool.links import Progress
from gd2raft.membership import Membership
from gd2raft.peers.membership.online_peers import STATE_VALID_S, OnlinePeers
from gd2raft.rpc import methods
from gd2raft.tasks import loop_time
from gd2raft.timeouts import scaled

BEHIND_S = 10.0
"""A follower is behind if it lacks an entry that its upstream has applied this long ago."""


class Member(Membership, Protocol):
    began_at: float
    replicates: bool
    online_peers: OnlinePeers


class LogTraffic:
    """Lives as long as this peer's membership of one pool."""

    def __init__(self, member: Member) -> None:
        self._member = member
        self._progress = Progress(scaled(BEHIND_S))
        self._led_at = member.began_at

    def knows_who_is_online(self) -> bool:
        """Return whether this peer leads, or has a current report that comes from a leader."""
        status, reports = self._member.store.status(), self._member.online_peers
        if not (status.quorum and status.leader):
            return False
        if status.role == "leader":
            return True
        return bool(reports.reported_leader) and not reports.is_old(loop_time())

    def role_changed(self, *, was_leader: bool) -> None:
        if was_leader:
            self._led_at = loop_time()

    def is_cut_off(self) -> bool:
        """Return whether this peer names a leader whose reports do not arrive.

        A peer that has just started, or has just stopped leading, gets the time to connect.
        """
        status, now = self._member.store.status(), loop_time()
        if not status.leader or status.role == "leader":
            return False
        had_time = now - self._led_at > scaled(STATE_VALID_S)
        return had_time and self._member.online_peers.is_old(now)

    def note_progress(self, peer_id: str, index: int) -> None:
        """Record the last entry that a follower of this peer has applied."""
        if self._member.replicates:
            ours = self._member.store.status().applied
            self._progress.note(peer_id, index, ours, loop_time())

    def flapping(self) -> list[str]:
        """Return the peers whose link keeps failing. Only the leader watches all of them."""
        if not self._member.leads():
            return []
        return self._member.online_peers.liveness.flapping(loop_time())

    def notices(self) -> list[methods.Notice]:
        """Report the followers of this peer that are online, but do not keep up."""
        view, online = self._member.view(), self._member.online()
        found = []
        for peer_id in sorted(self._progress.behind(loop_time()).keys() & online):
            what = (
                f"peer {peer_name(view, peer_id)} is online, but does not keep up with the "
                f"configuration changes that {view.host(self._member.peer_id)} sends to it"
            )
            found.append(methods.Notice(PEER_BEHIND.name, peer_id, what))
        return found
