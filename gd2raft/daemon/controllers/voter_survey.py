"""The leader of a large pool finds out which voters have a full disk or a notice to report.

The result travels with the pool's soft state. `cluster status` queries only those voters, so in a
healthy pool any peer answers it without opening a connection.
"""

import asyncio

from gd2raft.core import model
from gd2raft.core.findings import ASKED_MAX
from gd2raft.daemon.monitoring.machine import Machine
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.peers.peer_client import PeerClient

INTERVAL_S = 5.0


class VoterSurvey:
    def __init__(self, pool: PoolMembership, peers: PeerClient, machine: Machine) -> None:
        self._pool = pool
        self._peers = peers
        self._machine = machine

    def controller(self) -> Controller:
        return Controller(
            name="survey of the voters",
            reconcile=self._reconcile,
            watches=(model.PEERS,),
            is_relevant=lambda *_: self._pool.member.found_troubled is None,
            leader_only=True,
            stop=self._forget,
        )

    async def _reconcile(self, context: FeatureContext) -> float | None:
        member = self._pool.member
        if not member.replicates or len(member.members()) <= ASKED_MAX:
            await self._forget(context)
            return None
        voters = sorted(member.known_voters())
        found = await asyncio.gather(*map(self._is_troubled, voters))
        member.found_troubled = [peer for peer, bad in zip(voters, found, strict=True) if bad]
        return INTERVAL_S

    async def _is_troubled(self, peer_id: str) -> bool:
        if peer_id == self._pool.peer_id:  # A leader with a full disk steps down.
            return bool(self._pool.member.notices() or await self._machine.notices())
        state = await self._peers.report(peer_id)
        return state is None or state.disk_full or bool(state.notices)

    async def _forget(self, _: FeatureContext) -> None:
        self._pool.member.found_troubled = None
