"""The daemon of a simulated peer, which runs the real code of peers/history around the real store.

Continuity, SecondCopy, HistoryClient, Divergence and the handlers of HistoryRpc are the product's.
This module gives them what a Member would: a fixed list of members, connections over the simulated
network, a clock, and an upstream to follow.
"""

import asyncio
import contextlib
import random
from collections.abc import Callable
from inspect import iscoroutine
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from bench.simulation.store.sim import Sim
from bench.simulation.store.simworld import POOL, Peer
from gd2raft.core import model
from gd2raft.core.pool.liveness import Liveness
from gd2raft.daemon.history_rpc import HistoryRpc
from gd2raft.log_shipping.follower import Upstream
from gd2raft.peers.history.continuity import Consequences, Continuity
from gd2raft.peers.history.divergence import Divergence
from gd2raft.peers.history.elapsed import Moment
from gd2raft.peers.history.history_client import HistoryClient
from gd2raft.peers.history.second_copy import SecondCopy
from gd2raft.peers.identity import Identity
from gd2raft.rpc.errors import RpcClosed, RpcRefusal
from gd2raft.rpc.link import CLEAR
from gd2raft.rpc.service import Method
from gd2raft.store.raft.raft_store import RaftStore

FOUNDER = "a"
FOLLOW_EVERY_S = 0.1


class SimConnection:
    """A connection between two daemons. The server's handlers receive the same object."""

    link = CLEAR

    def __init__(self, client: SimDaemon, server: SimDaemon) -> None:
        self.client = client
        self.server = server
        self.peer = SimpleNamespace(peer_id=client.peer_id)

    async def call(self, method: Method[Any, Any], request: object, timeout_s: float) -> Any:
        async def serve(store: RaftStore) -> Any:
            if store is not self.server.store:
                return RpcClosed("the daemon has restarted")
            try:
                reply = self.server.handlers[method](self, request)
                return await reply if iscoroutine(reply) else reply
            except RpcRefusal as refusal:
                return RpcClosed(str(refusal))

        async with asyncio.timeout(timeout_s):
            try:
                reply = await self.client.world.call(self.peer.peer_id, self.server.peer_id, serve)
            except OSError as error:
                raise RpcClosed(str(error)) from error
        if isinstance(reply, RpcClosed):
            raise reply
        return reply

    def drop(self, why: str) -> None:
        self.server.continuity.states.forget(self)  # type: ignore[arg-type]


class SimDaemon:
    """One run of a daemon. A peer's name is also its id and its address.

    `daemons` holds the running daemons of all peers. `reopen` restarts this one after an adoption.
    """

    secret = ""

    def __init__(
        self,
        world: Sim,
        peer: Peer,
        daemons: dict[str, SimDaemon],
        directory: Path,
        reopen: Callable[[], None],
    ) -> None:
        assert peer.store is not None
        self.world = world
        self.peer_id = peer.name
        self.store = peer.store
        self._daemons = daemons
        role = "founder" if peer.name == FOUNDER else "member"
        self.identity = Identity(peer_id=peer.name, pool_id=POOL, pool_key="", role=role)
        self.liveness = Liveness(peer.name)
        self.following: SimConnection | None = None
        self._suggested = ""
        self._seen_status: tuple[object, ...] = ()
        # One object plays the pool, the member, its follower and its feed.
        self.member = self
        self.follower = self
        self.feed = self
        consequences = Consequences(
            reopen=lambda secret: reopen(),
            detached=world.fatal.append,
            changed=lambda: None,
            secret=lambda: self.secret,
        )
        self.continuity = Continuity(
            self,  # type: ignore[arg-type]
            self.store,
            HistoryClient(self, lambda: b""),  # type: ignore[arg-type]
            Divergence(directory),
            consequences,
            random.Random(world.rng.random()),
        )
        self.second_copy = SecondCopy(
            self,  # type: ignore[arg-type]
            self.store,
            sync_commit_index=peer.disk.flush,
            refuses_connections=self._refuses_connections,
            now=lambda: Moment(world.loop.now, world.loop.now, None),
        )
        self.handlers = HistoryRpc(self).handlers()  # type: ignore[arg-type]

    def start(self) -> None:
        self.continuity.open()
        self._tasks = [
            self.continuity.start(),
            self.second_copy.start(),
            self.world.loop.create_task(self._follow()),
        ]

    def kill(self) -> None:
        for task in (*self._tasks, *self.continuity._checks):
            task.cancel()

    def check(self) -> None:
        for task in self._tasks:
            if task.done():
                task.result()
        is_diverged = bool(self.continuity.divergence.peers)
        assert self.store.is_suspended or not is_diverged, f"{self.peer_id} diverged and continues"

    def on_store_change(self) -> None:
        status = self.store.status()
        seen = (status.role, status.leader, status.term, status.voters)
        if seen != self._seen_status:
            self._seen_status = seen
            self.wake()

    def wake(self) -> None:
        self.continuity.wake()
        self.second_copy.wake()

    # The members

    def view(self) -> model.View:
        return model.View(self.store)

    def members(self) -> frozenset[str]:
        return frozenset(self.world.peers)

    def is_member(self, connection: SimConnection) -> bool:
        return True

    def online(self) -> frozenset[str]:
        return self.liveness.online(self.world.loop.now)

    def missing(self) -> dict[str, str]:
        return {name: name for name in sorted(self.members() - self.online())}

    def leads(self) -> bool:
        return self.store.status().role == "leader"

    def address_of(self, peer_id: str) -> str:
        return peer_id

    async def switched(self) -> None:
        """Return at once, because a simulated peer stays in its pool."""

    # The network

    def _reaches(self, name: str) -> bool:
        return not {(self.peer_id, name), (name, self.peer_id)} & self.world.cut

    async def dial(self, address: str, *, expect_peer_id: str, timeout_s: float) -> SimConnection:
        await asyncio.sleep(self.world.latency() if self._reaches(address) else timeout_s)
        if not self._reaches(address) or address not in self._daemons:
            raise RpcClosed(f"no connection to {address}")
        return SimConnection(self, self._daemons[address])

    async def _refuses_connections(self, address: str) -> bool:
        await asyncio.sleep(self.world.latency())
        return self._reaches(address) and address not in self._daemons

    # Following, by the rules of peers/following.py and peers/followers.py

    def suggest(self, leader: Upstream) -> None:
        self._suggested = leader.peer_id

    def is_verified(self, connection: SimConnection) -> bool:
        return connection.client.following is connection

    async def _follow(self) -> None:
        while True:
            await asyncio.sleep(FOLLOW_EVERY_S)
            upstream = self._upstream()
            if upstream is not (self.following and self.following.server):
                self.following = SimConnection(self, upstream) if upstream else None
                self.wake()
            if upstream is not None:
                upstream.liveness.follows(self.peer_id, self.world.loop.now)
            if not self.store.is_voter:
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(2):  # The upstream may crash meanwhile.
                        await self._learn_from(upstream)

    def _upstream(self) -> SimDaemon | None:
        """Return a peer that has this peer's last entry, and report one that contradicts it."""
        if self.store.is_suspended or self.leads():
            return None
        upstream = self._daemons.get(self._candidate())
        if upstream is None or upstream is self or not self._reaches(upstream.peer_id):
            return None
        position = self.store.position
        status = upstream.store.status()
        is_beyond = status.role == "leader" and position.index > status.log_index
        if is_beyond or upstream.store.contradicts(position):
            self.continuity.suspect(upstream.peer_id, "the upstream lacks this peer's last entry")
            return None
        return upstream if self.store.is_voter or position.index <= status.applied else None

    def _candidate(self) -> str:
        if self.store.is_voter:
            return self.store.leader()
        if self.following is not None and self.following.server.leads():
            return self.following.server.peer_id
        suggested, self._suggested = self._suggested, ""
        return suggested or self.world.rng.choice(sorted(self.members() - {self.peer_id}))

    async def _learn_from(self, upstream: SimDaemon | None) -> None:
        world, store = self.world, self.store
        if upstream is None:
            store.note_leader("", 0, False)
            return
        status = upstream.store.status()
        store.note_leader(status.leader, status.term, status.quorum)
        entries = upstream.store.entries_after(store.position.index, 4096)
        if entries is None:
            with contextlib.suppress(ValueError):
                await world._quietly(world._feed_snapshot(upstream.store, store))
        elif entries:
            await world._quietly(world._give(store, entries))
