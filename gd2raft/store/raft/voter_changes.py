"""Carries out voter changes and leadership transfers on the leader.

A new voter first catches up. Changes are made one at a time, and each waits until it is committed.
The daemon decides which changes to make.

See thesis 4.1 (one change at a time), 4.2.1 (catching up) and 3.10 (leadership transfer).
"""

import asyncio
from collections.abc import Callable
from typing import Protocol

from gd2raft.store.interface import OutcomeUnknown, StoreError
from gd2raft.store.raft.raft_core import RaftCore
from gd2raft.store.raft.settings import Settings
from gd2raft.store.raft.voter import Voter


class Leading(Protocol):
    """The part of the store that voter changes use."""

    peer: str
    settings: Settings

    def now(self) -> float: ...
    def require_leader(self) -> Voter: ...
    def leads_with(self, voter: Voter) -> bool: ...
    async def wait_change(self, timeout_s: float) -> None: ...
    async def wait_applied(self, index: int) -> None: ...


class VoterChanges:
    """Adds and removes voters and transfers the leadership. Call its methods on the leader."""

    def __init__(self, store: Leading) -> None:
        self._store = store

    async def add_voter(self, peer: str, timeout_s: float) -> None:
        """Promote a learner to voter once it has caught up. Raises StoreError or OutcomeUnknown."""
        voter = self._store.require_leader()
        deadline = self._store.now() + timeout_s
        if peer in voter.core.log.config.voters:
            return
        voter.do(lambda core, now: core.observe(peer, now))
        try:
            await self._until(
                lambda: self._caught_up(peer),
                deadline,
                f"the peer {peer} did not catch up in time, so it was not made a voter; check its "
                "connection to the leader",
            )
            await self._change_voters(lambda voters: tuple(sorted({*voters, peer})), deadline)
        finally:
            if self._store.leads_with(voter):
                voter.core.forget(peer)

    def _caught_up(self, peer: str) -> bool:
        core = self._store.require_leader().core
        progress = core.progress.get(peer)
        lag = core.log.last_index - (progress.match if progress else 0)
        return (
            progress is not None
            and progress.match > 0
            and lag <= 100
            and self._store.now() - progress.heard < 2 * self._store.settings.heartbeat_s
        )

    async def remove_voter(self, peer: str, timeout_s: float = 10.0) -> None:
        """Demote a voter to learner.

        To demote the leader itself, transfer the leadership first and call this on the new leader.
        """
        voter = self._store.require_leader()
        if peer == self._store.peer:
            raise StoreError("the leader cannot remove itself: transfer the leadership first")
        if peer in voter.core.log.config.voters:
            await self._change_voters(
                lambda voters: tuple(v for v in voters if v != peer), self._store.now() + timeout_s
            )

    async def _change_voters(
        self, change: Callable[[tuple[str, ...]], tuple[str, ...]], deadline: float
    ) -> None:
        proposed: tuple[int, int] | None = None

        def try_to_propose() -> bool:
            nonlocal proposed

            def propose(core: RaftCore, now: float) -> None:
                nonlocal proposed
                voters = change(core.log.config.voters)
                if voters != core.log.config.voters:
                    proposed = core.propose_config(voters, now)

            self._store.require_leader().do(propose)
            return proposed is not None

        await self._until(
            try_to_propose,
            deadline,
            "an earlier change of the voters is not committed yet; try again later",
        )
        assert proposed is not None
        index, term = proposed
        try:
            async with asyncio.timeout(max(0.0, deadline - self._store.now())):
                await self._store.wait_applied(index)
        except TimeoutError:
            raise OutcomeUnknown(
                "the change of the voters was proposed but not decided in time; check the result "
                "with `gd2 cluster status`"
            ) from None
        if self._store.require_leader().core.log.term_at(index) not in (term, None):
            raise StoreError("the change of the voters was superseded by a new leader; try again")

    async def transfer_leadership(self, to: str, timeout_s: float = 5.0) -> None:
        """Transfer the leadership to another voter. Raises StoreError if it takes too long."""
        deadline = self._store.now() + timeout_s
        voter = self._store.require_leader()
        accepted = False

        def ask(core: RaftCore, now: float) -> None:
            nonlocal accepted
            accepted = core.transfer(to, now)

        voter.do(ask)
        if not accepted:
            raise StoreError(
                f"peer {to} can't take over the leadership: it is not a voter, or another "
                "transfer is in progress; check `gd2 cluster status`"
            )
        await self._until(
            lambda: not voter.core.is_leader,
            deadline,
            f"peer {to} did not take over the leadership in time; check that it is online and try "
            "again",
        )

    async def _until(self, condition: Callable[[], bool], deadline: float, error: str) -> None:
        while not condition():
            if self._store.now() >= deadline:
                raise StoreError(error)
            await self._store.wait_change(min(self._store.settings.heartbeat_s, 0.05))
