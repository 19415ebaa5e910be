"""Runs commands on the leader.

Before a command that removes a peer, this module takes away the peer's vote, which a transaction
cannot do.
"""

import asyncio

import msgspec

from gd2raft.commands.peer_remove import PeerRemove, check_removable
from gd2raft.commands.peer_replace import PeerReplace, check_lost
from gd2raft.core import model
from gd2raft.core.plan import REGAIN_QUORUM, NotFound, Refused, View
from gd2raft.core.pool.liveness import LOST_GRACE_S, Liveness
from gd2raft.membership import Membership
from gd2raft.peers.membership.autopilot import Autopilot
from gd2raft.peers.old_pool import OldPool
from gd2raft.peers.peer_client import PeerClient
from gd2raft.peers.store_backend import PoolStore
from gd2raft.store.interface import StoreError
from gd2raft.tasks import loop_time
from gd2raft.timeouts import scaled
from gd2raft.transaction.leader import LeaderEngine
from gd2raft.transaction.messages import CommandCall, Done, NotLeader


class LeaderCommands:
    """Wraps the transaction engine. `liveness` tracks which peers the leader considers online."""

    def __init__(
        self,
        membership: Membership,
        store: PoolStore,
        engine: LeaderEngine,
        autopilot: Autopilot,
        peers: PeerClient,
        liveness: Liveness,
        old_pool: OldPool,
    ) -> None:
        self._membership = membership
        self._store = store
        self._engine = engine
        self._autopilot = autopilot
        self._peers = peers
        self._liveness = liveness
        self._old_pool = old_pool

    async def run(self, call: CommandCall) -> Done:
        """Run the command and return its result. Raises CommandError."""
        await self._old_pool.require_converted()
        if any(self._store.get(prefix + call.id) for prefix in (model.RESULTS, model.TRANSACTIONS)):
            # The call is repeated. The lost peer's address may name its successor by now.
            return await self._engine.run(call)
        if call.command == "peer-remove":
            return await self._remove(call)
        if call.command == "peer-replace":
            return await self._replace(call)
        return await self._engine.run(call)

    async def _remove(self, call: CommandCall) -> Done:
        request = msgspec.json.decode(call.request, type=PeerRemove)
        view = self._view(call)
        peer = view.find_peer(request.peer)
        if peer is None:
            return await self._engine.run(call)  # Refuses, or returns the earlier result.
        if not request.force and peer.id in view.online and not await self._answers(peer):
            view.online -= {peer.id}  # Its lease remains valid for a few seconds.
        check_removable(view, peer, request.force)
        if peer.id == self._membership.peer_id:
            await self._hand_over()
            raise NotLeader(
                "the leader is being detached and has handed over leadership; try again"
            )
        return await self._without_vote(peer, call)

    async def _replace(self, call: CommandCall) -> Done:
        """Remove a lost peer's vote, then run the command that replaces the peer."""
        view = self._view(call)
        peer = view.find_peer(msgspec.json.decode(call.request, type=PeerReplace).peer)
        if peer is None:
            return await self._engine.run(call)
        if peer.id in view.online and not await self._answers(peer):
            # The lease of a peer that has just died remains valid for a few seconds. Give the peer
            # the same short grace period as after a broken connection.
            self._liveness.lost(peer.id, loop_time())
            await asyncio.sleep(scaled(LOST_GRACE_S))
            view.online = self._membership.online()
        check_lost(view, peer)
        return await self._without_vote(peer, call)

    def _view(self, call: CommandCall) -> View:
        online = self._membership.online()
        return View(self._store, online=online, initiator=call.initiator, resolved=call.resolved)

    async def _answers(self, peer: model.Peer) -> bool:
        return peer.id == self._membership.peer_id or await self._peers.is_alive(peer)

    async def _without_vote(self, peer: model.Peer, call: CommandCall) -> Done:
        try:
            await self._keep_quorum_without(peer)
            await self._autopilot.retire(peer.id)
        except StoreError as error:
            if self._store.status().role != "leader":
                raise NotLeader(f"the leader changed: {error}") from error
            raise Refused(
                f"could not remove peer {peer.hostname} from the voters: {error}",
                hint=f"try again; if the problem persists, {REGAIN_QUORUM}",
                http=503,
            ) from error
        try:
            return await self._engine.run(call)
        finally:
            self._autopilot.stays(peer.id)

    async def _keep_quorum_without(self, peer: model.Peer) -> None:
        """Remove an offline voter first if the quorum depends on the departing peer.

        Otherwise the remaining voters could commit nothing, not even that removal. Raises
        StoreError.
        """
        voters = self._store.status().voters
        if peer.id not in voters:
            return
        others = sorted({*voters} - {peer.id, self._membership.peer_id})
        states = await asyncio.gather(*map(self._peers.state, others))
        down = [voter for voter, state in zip(others, states, strict=True) if state is None]
        if down and len(voters) == 2 * len(down) + 1 and await self._answers(peer):
            await self._autopilot.retire(down[0])
            self._autopilot.stays(down[0])

    async def _hand_over(self) -> None:
        successor = await self._autopilot.successor()
        if not successor:
            raise NotFound(
                "this peer is the leader, and no other peer can take over",
                hint="try again when another peer is online and has caught up; `gd2 cluster "
                "status` then shows the same revision on both peers",
                http=503,
            )
        await self._store.transfer_leadership(successor)
