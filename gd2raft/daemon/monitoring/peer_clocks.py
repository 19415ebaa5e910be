"""Measures other peers' clock offsets from the timestamps in their connectivity check replies.

core/monitoring/network/clock_skew.py decides which clock is wrong.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable

from gd2raft.core.monitoring.network import clock_skew, reachability
from gd2raft.membership import Membership


class PeerClocks:
    """Tracks clock offsets. `ask(peer_id)` must query the peer and pass its time to `heard`."""

    def __init__(self, membership: Membership, ask: Callable[[str], Awaitable[object]]) -> None:
        self._membership = membership
        self._ask = ask
        self._ahead_s: dict[str, float] = {}

    def heard(self, peer_id: str, time_s: float, asked_at: float) -> None:
        self._ahead_s[peer_id] = clock_skew.ahead_s(time_s, asked_at, time.time())

    async def offsets(self) -> dict[str, float]:
        """Measure again and return each clock's lead in seconds, but only if a clock differed."""
        online = self._membership.online()
        known = [peer for peer in self._ahead_s if peer in online][-reachability.GROUP_MAX :]
        self._ahead_s = {peer: self._ahead_s[peer] for peer in known}
        if all(abs(skew_s) <= clock_skew.SKEW_S for skew_s in self._ahead_s.values()):
            return {}
        self._ahead_s = {}
        await asyncio.gather(*map(self._ask, known))
        return dict(self._ahead_s)
