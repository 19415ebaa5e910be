"""Simulated peers that give a pool of real daemons more members than a machine can hold.

Each has a record in the real store, copied from a real peer's. Those that would follow a voter
really do so over TLS, and hold leases for all peers below them. A real daemon therefore stores,
receives and sends what it would in a pool of that size. Stand-ins apply nothing and run no steps.
"""

from __future__ import annotations

import asyncio
import threading
import uuid
from pathlib import Path

import msgspec
import uvloop

from bench.commit import commit_load
from bench.rig.as_member import dial_as
from bench.rig.ours import CLIENT_PORT, PEER_PORT
from bench.rig.sides import NotDone
from gd2raft.core import model
from gd2raft.core.kv import Commit, Operation, Put
from gd2raft.core.pool.membership import FAN_OUT
from gd2raft.log_shipping.follower import LEASE_EVERY_S
from gd2raft.peers.membership.member_list import PEERS_GUARD
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.dispatch import Handlers

AT_ONCE = 100
REAL_FOLLOWERS = 4
"""Places below each voter that are left to real learners."""
CALL_S = 60.0
FEED = (methods.FOLLOW_FRAMES, methods.FOLLOW_RUN, methods.FOLLOW_STATE)


class StandIns:
    """The simulated peers, which run in one thread.

    All present the key in the directory `state`, which belongs to the peer record `like`. `network`
    is two bytes of 127/8 whose addresses from .100.1 on are unused.
    """

    def __init__(self, like: model.Peer, state: Path, network: str) -> None:
        self.ids: list[str] = []
        self._like = like
        self._state = state
        self._network = network
        self._following: list[Connection] = []
        self._loop = uvloop.new_event_loop()
        self._loop.call_soon(self._renew_leases)
        threading.Thread(target=self._loop.run_forever, daemon=True).start()

    def close(self) -> None:
        self._loop.call_soon_threadsafe(self._loop.stop)

    def add(self, count: int, leader: str, voters: list[str]) -> None:
        """`leader`, `voters`: HOST:PORT."""
        for done in range(0, count, AT_ONCE):
            some = self._add(min(AT_ONCE, count - done), leader, voters)
            asyncio.run_coroutine_threadsafe(some, self._loop).result()

    async def _add(self, count: int, leader: str, voters: list[str]) -> None:
        first, direct = len(self.ids), len(voters) * (FAN_OUT - REAL_FOLLOWERS)
        records = [self._record(number) for number in range(first, first + count)]
        self.ids += [record.id for record in records]
        puts = [Put(model.peer_key(record.id), model.dump(record)) for record in records]
        client = commit_load.Ours(leader, {"state": self._state})
        await client.connect(CALL_S)
        await client.deliver(Operation(commit=Commit(put=(*puts, Put(PEERS_GUARD, b"1")))), CALL_S)
        client.close()
        for number in range(first, min(first + count, direct)):
            await self._follow(self.ids[number], voters[number % len(voters)])
        for number in range(max(first, direct), first + count):
            lease = methods.Lease(0, None, came=[self.ids[number]])
            self._following[number % direct].notify(methods.FOLLOW_LEASE, lease)

    def _record(self, number: int) -> model.Peer:
        host = f"{self._network}.{100 + number // 250}.{number % 250 + 1}"
        return msgspec.structs.replace(
            self._like,
            # in order and after the real ones, so that each has the place that the tree gives it
            id=f"ffff{number:04x}{str(uuid.uuid4())[8:]}",
            name=host,
            hostname=host,
            addresses=(f"{host}:{PEER_PORT}",),
            client_addresses=(f"{host}:{CLIENT_PORT}",),
        )

    async def _follow(self, peer_id: str, voter: str) -> None:
        handlers: Handlers = dict.fromkeys(FEED, lambda _connection, _message: None)
        connection = await dial_as(self._state, voter, CALL_S, peer_id, handlers)
        state = await connection.call(methods.PEER_STATE, methods.Empty(), timeout_s=CALL_S)
        request = methods.FollowRequest(state.index, state.term, True, 0, runs=True)
        reply = await connection.call(methods.FOLLOW_OPEN, request, timeout_s=CALL_S)
        if reply.verdict != "ok":
            raise NotDone(f"a simulated peer can't follow {voter}: {reply.verdict}")
        self._following.append(connection)

    def _renew_leases(self) -> None:
        for connection in self._following:
            connection.notify(methods.FOLLOW_LEASE, methods.Lease(0, None))
        self._loop.call_later(LEASE_EVERY_S, self._renew_leases)
