"""Runs a whole daemon, and prints as JSON how many lines each read executes, on and beside the loop.

It is a program of its own, because it traces the daemon. The state is that of `bench fleet` with
a zone offline. The other peers exist only as records, and their answers are made in this process.
"""

import asyncio
import http.client
import json
import os
import sys
import threading
import uuid
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from types import FrameType
from typing import Any

import msgspec
from msgspec.structs import replace

import gd2raft
from bench.fleet import routes
from bench.fleet.answers import Answers
from bench.fleet.state import Fleet, Records, zone_of
from bench.rig.daemon import PEER_PORT
from gd2raft import config
from gd2raft.beside_loop import beside_loop
from gd2raft.core import model
from gd2raft.core.plan import Change, make_commit
from gd2raft.daemon import logs
from gd2raft.daemon.controllers.restored_bricks import stray_bricks
from gd2raft.daemon.daemon import Daemon
from gd2raft.peers.membership.autopilot import Autopilot
from gd2raft.peers.membership.member import Member
from gd2raft.peers.peer_client import PeerClient
from gd2raft.rpc import methods
from gd2raft.rpc.errors import DialFailed
from gd2raft.tasks import cancel_tasks

SOURCE = os.path.dirname(gd2raft.__file__) + "/"
POLLING = (
    Autopilot.task_name,
    stray_bricks.CONTROLLER.name,
    "search for offline peers",
    "survey of the voters",
)
"""Their timers would add lines to whichever read is running. `bench fleet` measures their stalls."""
CONSTANT = ("/openapi.json", "/v1/pool-file/schema", "/v1/options")
"""These routes do not read the state, and are slow to trace."""
HEKETI = ("/db/dump", "/db/check", "/nodes", "/volumes")


class Lines:
    """Counts the executed lines of each function, and the total of the event loop's thread."""

    def __init__(self) -> None:
        self.by_function = Counter[str]()
        self.on_loop = 0

    @asynccontextmanager
    async def counting(self) -> AsyncIterator[None]:
        """Trace the event loop and the thread beside it."""
        self.by_function = Counter()
        self.on_loop = 0
        await beside_loop(sys.settrace, self._trace)
        sys.settrace(self._trace)
        yield
        sys.settrace(None)
        await beside_loop(sys.settrace, None)

    def _trace(self, frame: FrameType, event: str, argument: object) -> Any:
        code = frame.f_code
        if not code.co_filename.startswith(SOURCE):
            return None
        function = f"{code.co_filename.removeprefix(SOURCE)}:{code.co_qualname}"
        is_loop = threading.current_thread() is threading.main_thread()

        def count(frame: FrameType, event: str, argument: object) -> Any:
            if event == "line":
                self.by_function[function] += 1
                if is_loop:
                    self.on_loop += 1
            return count

        return count


class SimulatedPool:
    def __init__(self, daemon: Daemon, lines: Lines) -> None:
        self._daemon = daemon
        self._lines = lines
        self._records: Records = {}

    async def become(self, size: int) -> None:
        pool = self._daemon.pool
        hosts = [self._peer(number) for number in range(size)]
        self._fleet = fleet = Fleet(hosts, size)
        lost, answers = fleet.lost_peers(), Answers(fleet)
        online = frozenset({host.id for host in hosts} - lost | {pool.peer_id})

        async def call(_: object, peer_id: str, method: Any, query: Any, *__: Any) -> Any:
            if method is not methods.VOLUME_ASK:
                raise DialFailed("a simulated peer answers only queries")
            return answers.ask(peer_id, query)

        Member.online = lambda _: online
        PeerClient._call = call
        changes = [Change(key) for key in self._records]
        self._records = {model.peer_key(host.id): host for host in hosts}
        self._records |= fleet.records() | fleet.pending_heals(lost, 1.0)
        await self._commit(changes)
        await self._commit([Change(k, msgspec.to_builtins(r)) for k, r in self._records.items()])
        # Replies about another revision of a volume would be ignored.
        for volume in fleet.volumes:
            answers.revisions[volume.name] = pool.store.get(model.volume_key(volume.name)).modified

    def _peer(self, number: int) -> model.Peer:
        # Nothing listens at this address, which is in the network that the test has claimed.
        host = f"{self._daemon.config.peer_host.rpartition('.')[0]}.{number + 2}"
        at = (config.join_address(host, PEER_PORT),)
        return replace(
            self._daemon.pool.own_record(),
            id=str(uuid.uuid4()),
            name=host,
            hostname=host,
            own_names=(),
            zone=zone_of(number),
            addresses=at,
            client_addresses=at,
        )

    async def _commit(self, changes: list[Change]) -> None:
        store = self._daemon.pool.store
        for first in range(0, len(changes), 500):
            await store.commit(make_commit(store, (), changes[first : first + 500]), timeout_s=120)

    def _get(self, path: str) -> tuple[int, bytes]:
        own = self._daemon.config
        connection = http.client.HTTPConnection(own.client_host, own.client_port, timeout=120)
        connection.request("GET", path)
        reply = connection.getresponse()
        body = reply.read()
        connection.close()
        return reply.status, body

    async def count(self) -> dict[str, Any]:
        lines, found = self._lines, dict[str, Any]()
        document = json.loads((await asyncio.to_thread(self._get, "/openapi.json"))[1])
        paths = dict(routes.reads(document, self._fleet)) | {path: path for path in HEKETI}
        for route in (*routes.STREAMS, *routes.WATCHES, *CONSTANT):
            del paths[route]
        for route, path in paths.items():
            await asyncio.to_thread(self._get, path)  # This fills the caches of decoded records.
            await self._commit([Change("unrelated", {})])  # A cached reply is now out of date.
            async with lines.counting():
                status, _ = await asyncio.to_thread(self._get, path)
            found[route] = {
                "status": status,
                "on_loop": lines.on_loop,
                "by_function": lines.by_function,
            }
        return found


async def main(sizes: list[int], flags: list[str]) -> None:
    lines, ready = Lines(), asyncio.Event()
    daemon = Daemon(config.load(flags)[0], ready.set)
    log = logs.set_up(daemon.config.logdir, "-", "ERROR")
    async with asyncio.TaskGroup() as group:
        group.create_task(daemon.run())
        await ready.wait()
        pool, found = SimulatedPool(daemon, lines), []
        await cancel_tasks(*(task for task in asyncio.all_tasks() if task.get_name() in POLLING))
        for size in sizes:
            await pool.become(size)
            found.append(await pool.count())
        print(json.dumps(found))
        daemon.stop()
    log.drain(logs.DRAIN_S)


if __name__ == "__main__":
    asyncio.run(main([int(size) for size in sys.argv[1].split(",")], sys.argv[2:]))
