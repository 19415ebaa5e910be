"""The leader's autopilot: one change of the voters at a time, towards what core.membership wants."""

from __future__ import annotations

import asyncio
from typing import Protocol

import structlog

from gd2raft.core.pool.membership import STABLE_S, Candidate, VotersWished, next_voter_change
from gd2raft.store.interface import StoreError
from gd2raft.tasks import Worker, wait_event

EVERY_S = 1.0
"""While this peer leads others: who comes and goes is seen by looking.

One that doesn't lead, or leads nobody, is woken when that changes.
"""
CHANGE_TIMEOUT_S = 10.0
LAG_MAX = 250
"""Entries that a learner may lack to count as caught up."""

log = structlog.get_logger("autopilot")


class Voting(Protocol):
    """What the autopilot can do to the store."""

    async def add_voter(self, peer_id: str, *, timeout_s: float) -> None: ...

    async def remove_voter(self, peer_id: str, *, timeout_s: float) -> None: ...


class Lead(Protocol):
    """What the autopilot asks about the pool."""

    peer_id: str

    def wished(self) -> VotersWished: ...

    def leads(self) -> bool: ...

    def candidates_for_vote(self) -> list[Candidate]: ...

    def voters(self) -> frozenset[str]: ...

    def online(self) -> frozenset[str]: ...

    async def lag(self, peer_id: str) -> int: ...


class Autopilot(Worker):
    def __init__(self, voting: Voting, lead: Lead) -> None:
        self._voting = voting
        self._lead = lead
        self._peer_id = lead.peer_id
        self._busy = asyncio.Lock()
        self._leaving: set[str] = set()
        self._wake = asyncio.Event()
        # who was online when nothing was left to change, not even by waiting
        self._settled: frozenset[str] | None = None

    def wake(self) -> None:
        self._settled = None
        self._wake.set()

    async def _run(self) -> None:
        pause: float | None = EVERY_S
        while True:
            await wait_event(self._wake, pause)
            self._wake.clear()
            pause = None
            if not self._lead.leads():
                continue
            try:
                if self._is_alone():
                    continue
                pause = EVERY_S
                async with self._busy:
                    await self._step()
            except StoreError as error:
                log.info("changing the raft voters failed, trying again", why=str(error))
            except Exception:
                log.exception("choosing the raft voters raised an error")

    def _is_alone(self) -> bool:
        return self._lead.voters() == {self._peer_id} and [
            c.id for c in self._lead.candidates_for_vote()
        ] == [self._peer_id]

    async def _step(self) -> None:
        online = self._lead.online()
        if online is self._settled:
            return  # a look at each of a thousand peers, every second
        candidates = [c for c in self._lead.candidates_for_vote() if c.id not in self._leaving]
        wished = self._lead.wished()
        change = next_voter_change(
            candidates,
            self._lead.voters() - self._leaving,
            self._peer_id,
            configured=wished.voters,
            dead_s=wished.replace_after_s,
        )
        if change is None:
            voters = self._lead.voters()  # a learner that is away changes nothing by staying away
            if all(
                c.seen_s >= STABLE_S or (c.gone_s > 0 and c.id not in voters) for c in candidates
            ):
                self._settled = online
            return
        if change.action == "add":
            if await self._lead.lag(change.peer_id) > LAG_MAX:
                return
            log.info("adding a raft voter", peer=change.peer_id, why=change.why)
            await self._voting.add_voter(change.peer_id, timeout_s=CHANGE_TIMEOUT_S)
        elif not self._leaving:  # a detach shall not wait for it; `stays` wakes this again
            log.info("removing a raft voter", peer=change.peer_id, why=change.why)
            await self._voting.remove_voter(change.peer_id, timeout_s=CHANGE_TIMEOUT_S)

    async def retire(self, peer_id: str) -> None:
        """See to it that a peer that is about to leave doesn't vote (it isn't the leader).

        Raises StoreError.
        """
        self._leaving.add(peer_id)
        try:
            async with self._busy:
                if peer_id in self._lead.voters():
                    await self._voting.remove_voter(peer_id, timeout_s=CHANGE_TIMEOUT_S)
        except BaseException:
            self._leaving.discard(peer_id)
            raise

    def stays(self, peer_id: str) -> None:
        """It didn't leave after all."""
        self._leaving.discard(peer_id)
        self.wake()

    async def successor(self) -> str:
        """A voter (other than this peer) that can take the lead: one that votes, or a learner made
        a voter. "" when there is none.
        """
        async with self._busy:
            living = {c.id for c in self._lead.candidates_for_vote() if c.gone_s <= 0} - {
                self._peer_id
            }
            if ready := sorted(living & self._lead.voters()):
                return ready[0]
            for peer_id in sorted(living):
                if await self._lead.lag(peer_id) <= LAG_MAX:
                    await self._voting.add_voter(peer_id, timeout_s=CHANGE_TIMEOUT_S)
                    return peer_id
        return ""
