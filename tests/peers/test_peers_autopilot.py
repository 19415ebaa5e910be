"""The leader's autopilot scans all peers only while a change is pending.

The pool is a fake, and core.membership makes the decisions.
"""

import asyncio

import pytest
from waiting import until

from gd2raft.core.pool.membership import STABLE_S, Candidate, VotersWished
from gd2raft.peers.membership import autopilot
from gd2raft.peers.membership.autopilot import Autopilot

pytestmark = pytest.mark.fast


class Pool:
    """A fake pool that this peer leads. It records the autopilot's queries and promotions."""

    def __init__(self, *names: str) -> None:
        self.votes = {"a"}
        self.seen_s = dict.fromkeys(names, STABLE_S)
        self.looks = 0
        self.liveness = frozenset(names)
        self.peer_id = "a"
        self.wished = VotersWished
        self.pilot = Autopilot(self, self)

    def leads(self) -> bool:
        return True

    def candidates_for_vote(self) -> list[Candidate]:
        self.looks += 1
        return [
            Candidate(id=n, zone=n, gone_s=0.0 if n in self.liveness else 99.0, seen_s=s)
            for n, s in self.seen_s.items()
        ]

    def voters(self) -> frozenset[str]:
        return frozenset(self.votes)

    def online(self) -> frozenset[str]:
        return self.liveness

    async def lag(self, peer_id: str) -> int:
        return 0

    async def add_voter(self, peer_id: str, *, timeout_s: float) -> None:
        self.votes.add(peer_id)
        self.pilot.wake()  # as a member does when the voters have changed

    async def remove_voter(self, peer_id: str, *, timeout_s: float) -> None:
        self.votes.remove(peer_id)
        self.pilot.wake()

    async def looks_no_more(self) -> None:
        """Check that the autopilot does not scan during many loop iterations."""
        await until(lambda: self.pilot._settled is self.liveness)
        before = self.looks
        await asyncio.sleep(20 * autopilot.EVERY_S)
        assert self.looks == before


def test_the_autopilot_scans_until_nothing_is_pending_and_again_when_a_peer_goes_offline(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(autopilot, "EVERY_S", 0.01)
    pool = Pool("a", "b", "c", "d")

    async def run() -> None:
        pool.pilot.start()
        try:
            await until(lambda: len(pool.votes) == 3)
            await pool.looks_no_more()
            # A new peer may become a voter later, so the autopilot waits for that.
            pool.seen_s["late"], pool.liveness = 0.0, pool.liveness | {"late"}
            before = pool.looks
            await until(lambda: pool.looks > before + 5)
            pool.seen_s["late"] = STABLE_S
            await pool.looks_no_more()
            gone = max(pool.votes - {"a"})
            pool.liveness -= {gone}
            await until(lambda: gone not in pool.votes and len(pool.votes) == 3)
        finally:
            await pool.pilot.close()

    asyncio.run(run())
