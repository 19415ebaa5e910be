"""Who of the pool is online, as one peer knows it: from its own followers' leases while it leads,
else as its upstream tells.

Soft state: nothing of it is in the log, and an upstream that was silent for long counts no more.
`now` is seconds on any monotonic clock.
"""

from __future__ import annotations

from collections.abc import Sequence

import structlog

from gd2raft.core.monitoring.exposition import Validity
from gd2raft.core.pool.liveness import Liveness, Told
from gd2raft.peers.member_list import MemberList
from gd2raft.rpc import methods

STATE_VALID_S = 5.0
TRANSITIONS_LOGGED = 3
"""So many at once get a line each on a peer that doesn't lead; a thousand peers would write a
million when they are formed.
"""

log = structlog.get_logger("member")


class OnlinePeers:
    """`liveness`: the peers below this one. `validity`: of what the upstream said."""

    def __init__(self, me: str) -> None:
        self.liveness = Liveness(me)
        self._me = me
        self._told = Told()
        self._state: methods.PoolState | None = None
        self.validity = Validity()
        self._last: frozenset[str] = frozenset({me})
        self._from: tuple[object, ...] = ()  # what it was made of

    def hear(self, state: methods.PoolState, now: float) -> None:
        """What the upstream says."""
        last, self._state = self._state, state
        if (
            (last is None or state.online is not None or state.came or state.went)
            or (state.term != last.term or state.leader != last.leader)
            or state.quorum is not last.quorum
        ):
            self.validity.invalidate()
        self.validity.until = now + STATE_VALID_S
        self._told.hear(state.online, state.came, state.went)

    def hear_again(self, now: float) -> None:
        """The upstream sent entries, and has nothing to add."""
        self.validity.invalidate()
        if self._state is not None:
            self.validity.until = now + STATE_VALID_S

    def is_old(self, now: float) -> bool:
        """Whether what the upstream said counts no more."""
        return now > self.validity.until

    def take_over(self, voters: Sequence[str], now: float) -> None:
        """This peer leads now: it begins with who was online when the last leader was heard,
        however long ago. Where none ever was, the voters are taken to be there. (Not in any case:
        one that is down would be online again, for a moment, in each new term.)"""
        self.liveness.seed(self._told.online or voters, now)

    @property
    def told_leader(self) -> str:
        return self._state.leader if self._state is not None else ""

    @property
    def told_voters(self) -> Sequence[str]:
        return self._state.voters if self._state is not None else ()

    @property
    def depth(self) -> int:
        """How many learners what this peer passes on has come through, when it is one itself."""
        return 1 + (self._state.depth if self._state is not None else 0)

    def online(self, now: float, *, leads: bool, members: MemberList) -> frozenset[str]:
        """The peers online, as the leader sees them; this peer always is.

        The same object as long as nothing changes.
        """
        if not leads and not self.is_old(now):
            seen, inside = self._told.online, None
        else:
            seen, inside = self.liveness.online(now), members.members() if leads else None
        if self._from and self._from[0] is seen and self._from[1] is inside:
            return self._last
        self._from = seen, inside
        seen = seen if inside is None else seen & inside
        online = seen if self._me in seen else seen | {self._me}
        if online is not self._last and online != self._last:
            went = (self._last - online) & members.members()  # one that was detached is not down
            _log_transitions(sorted(online - self._last), sorted(went), len(online), leads=leads)
            self._last = online
        return self._last


def _log_transitions(came: list[str], went: list[str], online: int, *, leads: bool) -> None:
    """Transitions that matter to an operator become log lines: who leads sees each, the others
    count what they are told.
    """
    if not leads and len(came) + len(went) > TRANSITIONS_LOGGED:
        log.info("peers came up or went down", up=len(came), down=len(went), online=online)
        return
    for peer_id in came:
        log.info("peer is up", peer=peer_id)
    for peer_id in went:
        log.warning("peer is down", peer=peer_id)
