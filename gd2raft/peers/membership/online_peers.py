"""Tracks which peers are online, from this peer's point of view.

The leader uses the leases of its followers. Other peers use what their upstream reports, until the
upstream has been silent for too long. This is soft state and is never written to the log. `now` is
in seconds on any monotonic clock.
"""

from collections.abc import Sequence

import structlog

from gd2raft.core.pool.liveness import Liveness, ReportedPeers
from gd2raft.peers.membership.member_list import MemberList
from gd2raft.rpc import methods
from gd2raft.timeouts import multiplier, scaled

STATE_VALID_S = 5.0
TRANSITIONS_LOGGED = 3
"""Maximum number of simultaneous transitions that a non-leader logs individually.

Without a limit, forming a pool of a thousand peers would write a million log lines.
"""

log = structlog.get_logger("member")


class OnlinePeers:
    """The set of online peers.

    `liveness` tracks the peers downstream of this one.
    """

    def __init__(self, me: str) -> None:
        self.liveness = Liveness(me, multiplier())
        self._me = me
        self._reported = ReportedPeers()
        self._state: methods.PoolState | None = None
        self._valid_until = 0.0  # When the last report of the upstream expires.
        self._last: frozenset[str] = frozenset({me})
        self._from: tuple[object, ...] = ()  # The inputs from which `_last` was computed.

    def hear(self, state: methods.PoolState, now: float) -> None:
        """Apply a report from the upstream."""
        self._state = state
        self._valid_until = now + scaled(STATE_VALID_S)
        self._reported.hear(state.online, state.came, state.went)

    def hear_again(self, now: float) -> None:
        """Extend the last report, because the upstream sent entries without a new one."""
        if self._state is not None:
            self._valid_until = now + scaled(STATE_VALID_S)

    def is_old(self, now: float) -> bool:
        """Return whether the upstream's last report has expired."""
        return now > self._valid_until

    def take_over(self, voters: Sequence[str], now: float) -> None:
        """Initialize liveness for a new leader from the previous leader's last report.

        The report is used however old it is. The voters are assumed to be online only if there has
        never been a report. Otherwise an offline voter would briefly appear online in each new
        term.
        """
        self.liveness.seed(self._reported.online or voters, now)

    @property
    def reported_leader(self) -> str:
        return self._state.leader if self._state is not None else ""

    @property
    def reported_voters(self) -> Sequence[str]:
        return self._state.voters if self._state is not None else ()

    def reported_troubled(self, now: float) -> list[str] | None:
        return None if self._state is None or self.is_old(now) else self._state.troubled

    @property
    def depth(self) -> int:
        """Return how many learners a report has passed through, counting this peer as one."""
        return 1 + (self._state.depth if self._state is not None else 0)

    def online(self, now: float, *, leads: bool, members: MemberList) -> frozenset[str]:
        """Return the online peers as the leader sees them, always including this peer.

        The same object is returned for as long as nothing changes.
        """
        if not leads and not self.is_old(now):
            seen, inside = self._reported.online, None
        else:
            seen, inside = self.liveness.online(now), members.members() if leads else None
        if self._from and self._from[0] is seen and self._from[1] is inside:
            return self._last
        self._from = seen, inside
        seen = seen if inside is None else seen & inside
        online = seen if self._me in seen else seen | {self._me}
        if online is not self._last and online != self._last:
            # A detached peer is not logged as down.
            went = (self._last - online) & members.members()
            _log_transitions(sorted(online - self._last), sorted(went), len(online), leads=leads)
            self._last = online
        return self._last


def _log_transitions(came: list[str], went: list[str], online: int, *, leads: bool) -> None:
    """Log peers that came up or went down. Non-leaders log only a count if there are many."""
    if not leads and len(came) + len(went) > TRANSITIONS_LOGGED:
        log.info("peers came up or went down", up=len(came), down=len(went), online=online)
        return
    for peer_id in came:
        log.info("peer is up", peer=peer_id)
    for peer_id in went:
        log.warning("peer is down", peer=peer_id, hint="check its daemon and the network")
