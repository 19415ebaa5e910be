"""Takes commits and linearizable reads to the leader, and answers them if this peer leads.

It connects client.py, read_index.py, forwarding.py and proposer.py to the store's current voter.
"""

import asyncio
import random
from collections.abc import Callable, Sequence
from typing import Protocol

from gd2raft.core.kv import Result
from gd2raft.store.raft import forwarding
from gd2raft.store.raft.callbacks import Links
from gd2raft.store.raft.client import Client, ProposalAnswer
from gd2raft.store.raft.clock import Clock
from gd2raft.store.raft.forward_batches import ForwardBatches
from gd2raft.store.raft.local_log import LocalLog
from gd2raft.store.raft.proposer import Proposer, Waiting
from gd2raft.store.raft.settings import Settings
from gd2raft.store.raft.voter import Voter
from gd2raft.store.raft.voting_mode import VotingMode


class Owner(Protocol):
    """The part of the store that the routing uses."""

    peer: str
    links: Links
    settings: Settings

    def fail_proposals(self, why: str) -> None: ...
    async def wait_revision(self, revision: int) -> None: ...
    async def wait_applied(self, index: int) -> None: ...


class Routing:
    def __init__(
        self, owner: Owner, local: LocalLog, mode: VotingMode, rng: random.Random, clock: Clock
    ) -> None:
        self._owner = owner
        self._local = local
        self._mode = mode
        self._rng = rng
        self.now = clock.now
        self.proposer = Proposer(owner.settings)
        self.client = self._new_client()
        self._leader_clock = forwarding.LeaderClock()
        self._forward_batches = ForwardBatches(
            lambda to, data, timeout_s: owner.links.forward(to, data, timeout_s),
            self._leader_clock,
            self.now,
        )
        # A dict preserves the order, so that simulations replay exactly.
        self._changed: dict[asyncio.Future[None], None] = {}

    def _new_client(self) -> Client:
        return Client(
            self,
            lambda: f"{self._owner.peer}/{self._rng.randbytes(8).hex()}",
            self._owner.settings.leader_wait_s,
            self._owner.settings.commits_max,
        )

    def forget_session(self) -> None:
        """Make the next commit open a session, because the log that had the last one is gone."""
        self.client = self._new_client()

    def close(self) -> None:
        self._forward_batches.close()

    # Who leads

    @property
    def _voter(self) -> Voter | None:
        return self._mode.voter

    @property
    def term(self) -> int:
        return self._mode.term

    def leads(self) -> bool:
        return self._voter is not None and self._voter.core.can_propose

    def leader(self) -> str:
        """Return the known leader, or "" if it is unknown or is this peer."""
        leader = self._voter.core.leader if self._voter is not None else self._mode.hint[0]
        return "" if leader == self._owner.peer else leader

    def has_quorum(self) -> bool:
        if self._voter is None or not self._voter.core.votes:
            return self._mode.hint[2]
        return self._voter.core.has_quorum(self.now())

    def is_full(self) -> bool:
        """Return whether the local disk is full and no other peer leads.

        A leader whose disk is full steps down.
        """
        return self._local.storage is not None and self._local.storage.full and not self.leader()

    # Proposing on the leader

    def submit(self, operation: bytes, deadline: float) -> asyncio.Future[Result]:
        answer: asyncio.Future[Result] = asyncio.get_running_loop().create_future()
        self.offer([Waiting(operation, deadline, answer)])
        return answer

    def offer(self, operations: Sequence[Waiting]) -> None:
        """Propose the operations, together with any others from this event loop iteration."""
        if not self.proposer.waiting:
            asyncio.get_running_loop().call_soon(self._pump_proposals)
        self.proposer.submit(operations)

    def _pump_proposals(self) -> None:
        if self._voter is None or not self._voter.core.can_propose:
            self._owner.fail_proposals("this peer is no longer the leader")
        else:
            self._voter.do(lambda core, now: self.proposer.pump(core, now))

    # Forwarding to the leader

    async def forward_operation(
        self, leader: str, operation: bytes, deadline: float
    ) -> ProposalAnswer:
        await self._leader_clock.refresh(leader, self._owner.links.forward_read, deadline, self.now)
        async with asyncio.timeout(max(0.0, deadline - self.now())):
            return await self._forward_batches.add(leader, operation, deadline)

    async def forward_read(self, leader: str, deadline: float) -> int | None:
        """Request a read index from the leader. Return None if it does not provide one."""
        reply = await self._owner.links.forward_read(
            leader, forwarding.READ_INDEX, deadline - self.now()
        )
        return forwarding.decode_answer(reply).index or None

    # The leader's side of forwarding

    def take_forward(
        self, data: bytes, timeout_s: float, reply: Callable[[bytes], None], peer: str = ""
    ) -> None:
        """Propose forwarded operations, and call `reply` once with the encoded answers.

        If the sender `peer` is a voter, it also waits for the commit index, so that is sent
        immediately.
        """
        if self._voter is not None and peer in self._voter.core.progress:
            self._voter.core.flush_commit()
        forwarding.answer_operations(self, data, timeout_s, reply)

    async def handle_forward_read(self, data: bytes, timeout_s: float) -> bytes:
        """Answer a forwarded request for a read index or for this peer's clock."""
        return await forwarding.answer_read(self, data, timeout_s)

    async def read_index(self) -> int | None:
        """Return a read index from this leader, or None if it lost the leadership."""
        assert self._voter is not None
        return await self._voter.read_index()

    # Waiting

    async def wait_change(self, timeout_s: float) -> None:
        waiter = asyncio.get_running_loop().create_future()
        self._changed[waiter] = None
        try:
            async with asyncio.timeout(timeout_s):
                await waiter
        except TimeoutError:
            pass
        finally:
            self._changed.pop(waiter, None)

    def wake(self) -> None:
        changed = self._changed
        self._changed = {}
        for waiter in changed:
            if not waiter.done():
                waiter.set_result(None)

    async def wait_revision(self, revision: int) -> None:
        await self._owner.wait_revision(revision)

    async def wait_applied(self, index: int) -> None:
        await self._owner.wait_applied(index)
