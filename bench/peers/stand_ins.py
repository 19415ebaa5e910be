"""Simulated peers that give a pool of real daemons more members than a machine can hold.

Each has a record in the real store, copied from a real peer's. Those that would follow a voter
really do so over TLS, and hold leases for all peers below them. A real daemon therefore stores,
receives and sends what it would in a pool of that size. Stand-ins apply nothing and run no steps.
They accept connections only after `serve`.
"""

import asyncio
import threading
import uuid
from collections.abc import Callable, Coroutine, Mapping
from collections.abc import Set as AbstractSet
from pathlib import Path
from typing import Any

import msgspec
import uvloop

from bench.commit import commit_load
from bench.rig.as_member import credentials, dial_as, policy_of
from bench.rig.daemon import PEER_PORT
from bench.rig.rest import CLIENT_PORT
from bench.rig.waiting import NotDone
from gd2raft.core import model
from gd2raft.core.kv import Commit, Operation, Put
from gd2raft.core.pool.membership import FAN_OUT
from gd2raft.log_shipping.follower import LEASE_EVERY_S
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.dispatch import Handlers
from gd2raft.rpc.server import RpcServer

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
        self.records: list[model.Peer] = []
        self._like = like
        self._state = state
        self._network = network
        self._following: dict[str, Connection] = {}
        self._handlers_of: Callable[[str], Handlers] = lambda _: {}
        self._servers: dict[str, RpcServer] = {}
        self._loop = uvloop.new_event_loop()
        self._loop.call_soon(self._renew_leases)
        threading.Thread(target=self._loop.run_forever, daemon=True).start()

    def close(self) -> None:
        """Free the stand-ins' addresses too, because the same process may need them again."""
        self.switch_off({record.id for record in self.records})
        self._loop.call_soon_threadsafe(self._loop.stop)

    def add(self, count: int, leader: str, voters: list[str]) -> None:
        """`leader`, `voters`: HOST:PORT."""
        for done in range(0, count, AT_ONCE):
            self._run(self._add(min(AT_ONCE, count - done), leader, voters))

    def store(self, records: Mapping[str, model.Record], leader: str) -> None:
        """Commit records with their guard keys, as the stand-ins' own daemons would."""
        self._run(self._store(records, leader))

    def serve(self, handlers_of: Callable[[str], Handlers]) -> None:
        """Let each stand-in answer calls at its own address. `handlers_of` receives its id."""
        self._run(self._serve(handlers_of))

    def switch_off(self, lost: AbstractSet[str]) -> None:
        """Disconnect these stand-ins, and let the remaining followers hold all other leases."""
        self._run(self._switch_off(lost))

    def _run(self, work: Coroutine[Any, Any, None]) -> None:
        asyncio.run_coroutine_threadsafe(work, self._loop).result()

    async def _store(self, records: Mapping[str, model.Record], leader: str) -> None:
        client = commit_load.Ours(leader, {"state": self._state})
        await client.connect(CALL_S)
        keys = list(records)
        for first in range(0, len(keys), AT_ONCE):
            some = keys[first : first + AT_ONCE]
            puts = [Put(key, model.dump(records[key])) for key in some]
            puts += [Put(guard, b"1") for guard in set(map(model.guard_of, some)) if guard]
            await client.deliver(Operation(commit=Commit(put=tuple(puts))), CALL_S)
        client.close()

    async def _serve(self, handlers_of: Callable[[str], Handlers]) -> None:
        self._handlers_of = handlers_of
        identity, tls = await credentials(self._state)
        for record in self.records:
            policy = policy_of(identity, record.id)
            server = RpcServer(
                record.hostname, PEER_PORT, policy, handlers_of(record.id), tls=lambda: tls.listener
            )
            await server.start()
            self._servers[record.id] = server

    async def _switch_off(self, lost: AbstractSet[str]) -> None:
        for peer_id in lost & self._servers.keys():
            await self._servers.pop(peer_id).close()
        for peer_id in lost & self._following.keys():
            self._following.pop(peer_id).abort("switched off")
        left = [record.id for record in self.records if record.id not in lost]
        below = [peer_id for peer_id in left if peer_id not in self._following]
        for number, connection in enumerate(self._following.values()):
            share = below[number :: len(self._following)]
            connection.notify(methods.FOLLOW_LEASE, methods.Lease(0, share))

    async def _add(self, count: int, leader: str, voters: list[str]) -> None:
        first, direct = len(self.records), len(voters) * (FAN_OUT - REAL_FOLLOWERS)
        records = [self._record(number) for number in range(first, first + count)]
        self.records += records
        await self._store({model.peer_key(record.id): record for record in records}, leader)
        for number in range(first, min(first + count, direct)):
            await self._follow(self.records[number].id, voters[number % len(voters)])
        following = list(self._following.values())
        for number in range(max(first, direct), first + count):
            lease = methods.Lease(0, None, came=[self.records[number].id])
            following[number % direct].notify(methods.FOLLOW_LEASE, lease)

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

        def ask(connection: Connection, query: methods.VolumeAsk) -> Any:
            return self._handlers_of(peer_id)[methods.VOLUME_ASK](connection, query)

        handlers = {**handlers, methods.VOLUME_ASK: ask}
        connection = await dial_as(self._state, voter, CALL_S, peer_id, handlers)
        state = await connection.call(methods.PEER_STATE, methods.Empty(), timeout_s=CALL_S)
        request = methods.FollowRequest(state.index, state.term, True, 0, runs=True)
        reply = await connection.call(methods.FOLLOW_OPEN, request, timeout_s=CALL_S)
        if reply.verdict != "ok":
            raise NotDone(f"a simulated peer can't follow {voter}: {reply.verdict}")
        self._following[peer_id] = connection

    def _renew_leases(self) -> None:
        for connection in self._following.values():
            connection.notify(methods.FOLLOW_LEASE, methods.Lease(0, None))
        self._loop.call_later(LEASE_EVERY_S, self._renew_leases)
