"""The autopilot, which runs on the leader and adds or removes one voter at a time.

`next_voter_change` in the core decides which change to make. A leader that is in maintenance first
hands over its leadership. If it was the only voter, its successor then removes its vote.
"""

import asyncio
from typing import Protocol

import structlog

from gd2raft.core.pool.membership import STABLE_S, Candidate, VotersWished, next_voter_change
from gd2raft.store.interface import StoreError
from gd2raft.tasks import Worker, wait_event

EVERY_S = 1.0
"""Polling interval while this peer leads a pool with other peers.

A peer that is not the leader, or is alone, does not poll. It is woken when that changes.
"""
CHANGE_TIMEOUT_S = 10.0
LAG_MAX = 250
"""Number of log entries by which a learner may lag and still be considered caught up."""

log = structlog.get_logger("autopilot")


class Voting(Protocol):
    """The store operations that the autopilot uses."""

    async def add_voter(self, peer_id: str, *, timeout_s: float) -> None: ...

    async def remove_voter(self, peer_id: str, *, timeout_s: float) -> None: ...


class Lead(Protocol):
    """The information about the pool that the autopilot needs."""

    peer_id: str

    def wished(self) -> VotersWished: ...

    def leads(self) -> bool: ...

    def candidates_for_vote(self) -> list[Candidate]: ...

    def voters(self) -> frozenset[str]: ...

    def online(self) -> frozenset[str]: ...

    async def lag(self, peer_id: str) -> int: ...

    async def hand_over(self, peer_id: str) -> None: ...


class Autopilot(Worker):
    task_name = "choice of voters"

    def __init__(self, voting: Voting, lead: Lead) -> None:
        self._voting = voting
        self._lead = lead
        self._peer_id = lead.peer_id
        self._busy = asyncio.Lock()
        self._leaving: set[str] = set()
        self._wake = asyncio.Event()
        # The online peers at the last check that found no change due, either then or later.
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
                log.info("changing the set of voting peers failed, trying again", why=str(error))

    def _is_alone(self) -> bool:
        return self._lead.voters() == {self._peer_id} and [
            c.id for c in self._lead.candidates_for_vote()
        ] == [self._peer_id]

    async def _step(self) -> None:
        online = self._lead.online()
        if online is self._settled:
            return  # Avoid examining every peer of a large pool each second.
        candidates = [c for c in self._lead.candidates_for_vote() if c.id not in self._leaving]
        resigning = any(c.id == self._peer_id and c.in_maintenance for c in candidates)
        if resigning and (successor := await self._successor()):
            log.info(
                "handing over the leadership to another peer because this peer is in maintenance",
                to=successor,
            )
            await self._lead.hand_over(successor)
            return
        wished = self._lead.wished()
        change = next_voter_change(
            candidates,
            self._lead.voters() - self._leaving,
            self._peer_id,
            configured=wished.voters,
            dead_s=wished.replace_after_s,
        )
        if change is None:
            voters = self._lead.voters()  # A learner that stays offline causes no change.
            if not resigning and all(
                c.seen_s >= STABLE_S or (c.gone_s > 0 and c.id not in voters) for c in candidates
            ):
                self._settled = online
            return
        if change.action == "add":
            if await self._lead.lag(change.peer_id) > LAG_MAX:
                return
            log.info("adding a raft voter", peer=change.peer_id, why=change.why)
            await self._voting.add_voter(change.peer_id, timeout_s=CHANGE_TIMEOUT_S)
        elif not self._leaving:  # Do not delay a detach. `stays` wakes the autopilot afterwards.
            log.info("removing a raft voter", peer=change.peer_id, why=change.why)
            await self._voting.remove_voter(change.peer_id, timeout_s=CHANGE_TIMEOUT_S)

    async def retire(self, peer_id: str) -> None:
        """Remove the vote of a peer that is about to leave. The peer must not be the leader.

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
        """Make a retired peer eligible to vote again."""
        self._leaving.discard(peer_id)
        self.wake()

    async def successor(self) -> str:
        """Return another voter that can take over as leader, or "" if there is none.

        A learner is promoted if no other voter is online.
        """
        async with self._busy:
            return await self._successor()

    async def _successor(self) -> str:
        able = {
            c.id
            for c in self._lead.candidates_for_vote()
            if c.gone_s <= 0 and not c.in_maintenance and c.id != self._peer_id
        }
        if ready := sorted(able & self._lead.voters()):
            return ready[0]
        for peer_id in sorted(able):
            if await self._lead.lag(peer_id) <= LAG_MAX:
                await self._voting.add_voter(peer_id, timeout_s=CHANGE_TIMEOUT_S)
                return peer_id
        return ""
