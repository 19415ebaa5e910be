"""Runs a whole daemon, and prints as JSON how much work each command causes as its pool grows.

It is a program of its own, because it traces every thread and moves the clock. Work is counted for
the function that does it, from the request until FOLLOW_UP_S later on the daemon's clock.
"""

import asyncio
import functools
import http.client
import json
import os
import socket
import sys
import threading
import time
import uuid
from collections import Counter
from collections.abc import Callable, Iterable
from pathlib import Path
from types import CodeType, FrameType
from typing import Any

import msgspec
from msgspec.structs import replace

import gd2raft
from bench.rig.rest import request
from gd2raft import config
from gd2raft.core import kv, model
from gd2raft.core.plan import Change, make_commit
from gd2raft.daemon import logs
from gd2raft.daemon.controllers import runner
from gd2raft.daemon.daemon import Daemon
from gd2raft.peers.membership.autopilot import Autopilot
from gd2raft.tasks import cancel_tasks

FEW, MANY, ROUNDS = 10, 1000, 3
FOLLOW_UP_S, STEP_S = 2.5, 0.25
SOURCE = os.path.dirname(gd2raft.__file__) + "/"
READERS = tuple(SOURCE + name for name in ("store/", "core/kv", "core/model", "core/plan"))
POLLING = (Autopilot.task_name, "search for offline peers", "survey of the voters")
"""These tasks visit the offline peers every few seconds, with or without a command."""
DISK_CALLS = ("stat", "lstat", "statvfs", "readlink", "access")
"""Python raises no audit event for these."""


class Meter:
    def __init__(self) -> None:
        self.counts = Counter[str]()
        self.skipped_s = 0.0
        self.is_on = False
        self._line_counter = functools.cache(self._new_line_counter)
        monotonic = time.monotonic
        time.monotonic = lambda: monotonic() + self.skipped_s
        self._wrap(kv.KeyValueState, "get", lambda *_: self._add("records"))
        self._wrap(kv.KeyValueState, "list", lambda found, *_: self._add("records", len(found)))
        self._wrap(runner._Loop, "_delay_after", self._reconciled)
        for name in DISK_CALLS:
            self._wrap(os, name, lambda *_: self._add("disk calls"))
        sys.addaudithook(self._audit)
        threading.settrace(self.trace)

    def _wrap(self, owner: object, name: str, count: Callable[..., None]) -> None:
        real = getattr(owner, name)

        def counted(*arguments: Any, **more: Any) -> Any:
            result = ()
            try:
                return (result := real(*arguments, **more))
            finally:
                count(result, *arguments)

        setattr(owner, name, counted)

    def _reconciled(self, result: object, loop: Any, call: object) -> None:
        self.counts[f"reconcile calls of {loop.task_name}"] += 1

    def _audit(self, event: str, arguments: object) -> None:
        if event != "object.__getattr__" and (event == "open" or event.startswith("os.")):
            self._add("disk calls")

    def _add(self, kind: str, amount: int = 1) -> None:
        frame: FrameType | None = sys._getframe() if self.is_on else None
        while frame is not None:
            file = frame.f_code.co_filename
            if file.startswith(SOURCE) and not file.startswith(READERS):
                self.counts[f"{kind} of {_function(frame.f_code)}"] += amount
                return
            frame = frame.f_back

    def trace(self, frame: FrameType, event: str, argument: object) -> Any:
        """Count executed lines, which reveal a loop over something that is cached."""
        if not self.is_on:
            return None
        code = frame.f_code  # Each access raises an audit event, so it must not happen per line.
        return self._line_counter(code.co_filename, code.co_qualname)

    def _new_line_counter(self, file: str, function: str) -> Any:
        key = f"lines of {file.removeprefix(SOURCE)}:{function}"

        def count(frame: FrameType, event: str, argument: object) -> Any:
            if event == "line":
                self.counts[key] += 1
            return count

        return count if file.startswith(SOURCE) else None

    async def skip(self, seconds: float) -> None:
        """Move the clock in steps, and let the event loop run out of work after each."""
        loop: Any = asyncio.get_running_loop()
        for _ in range(int(seconds / STEP_S)):
            self.skipped_s += STEP_S
            await asyncio.sleep(0.002)
            while loop._ready:  # noqa: ASYNC110
                await asyncio.sleep(0)


def _function(code: CodeType) -> str:
    return f"{code.co_filename.removeprefix(SOURCE)}:{code.co_qualname}"


class GrowingPool:
    def __init__(self, daemon: Daemon, meter: Meter, directory: Path) -> None:
        self._daemon, self._meter, self._directory = daemon, meter, directory
        self._store = daemon.pool.store
        self._closed_port = socket.socket()  # The added peers are offline, at a port that we own.
        self._closed_port.bind(("127.0.0.1", 0))

    def _ask(self, method: str, path: str, body: Any = None) -> None:
        own = self._daemon.config
        connection = http.client.HTTPConnection(own.client_host, own.client_port, timeout=120)
        request(connection, (own.state / "auth").read_text().strip(), method, path, body, "daemon")
        connection.close()

    def _requests(self, name: str) -> dict[str, tuple[Any, ...]]:
        bricks = [f"{self._daemon.pool.peer_id}:{self._directory}/bricks/{name}-{n}" for n in "ab"]
        volume = {"name": name, "replica": 2, "bricks": bricks, "force": True}
        options = {"options": {"performance.cache-size": "48MB"}}
        return {
            "create": ("POST", "/v1/volumes", volume),
            "set": ("POST", f"/v1/volumes/{name}/options", options),
            "delete": ("DELETE", f"/v1/volumes/{name}"),
        }

    async def create_template(self) -> None:
        (self._directory / "bricks").mkdir()
        await asyncio.to_thread(self._ask, *self._requests("template")["create"])

    async def add_volumes(self, numbers: Iterable[int]) -> None:
        """Copy all records of the first volume, including those that features have added."""
        volume = self._daemon.pool.view().volume("template")
        records = {k: json.loads(i.value) for k, i in self._store.list("") if "template" in k}
        copies = {}
        for number in numbers:
            text = json.dumps(records).replace("template", f"copy{number}")
            for owner in (volume, *volume.bricks()):
                text = text.replace(owner.id, str(uuid.uuid4()))
            copies |= json.loads(text)
        await self._put(copies)

    async def add_peers(self, numbers: Iterable[int]) -> None:
        own, at = (
            self._daemon.pool.own_record(),
            (config.join_address(*self._closed_port.getsockname()),),
        )
        peers = (
            replace(own, id=str(uuid.uuid4()), name=f"peer{n}", addresses=at, client_addresses=at)
            for n in numbers
        )
        await self._put({model.peer_key(peer.id): msgspec.to_builtins(peer) for peer in peers})

    async def _put(self, records: dict[str, Any]) -> None:
        changes = [Change(key, value) for key, value in records.items()]
        for first in range(0, len(changes), 500):
            commit = make_commit(self._store, (), changes[first : first + 500])
            await self._store.commit(commit, timeout_s=120)

    async def count(self) -> dict[str, Counter[str]]:
        """Return the least work of several rounds, which leaves out unrelated periodic work."""
        meter, least = self._meter, dict[str, Counter[str]]()
        await meter.skip(4 * FOLLOW_UP_S)
        sys.settrace(meter.trace)
        meter.is_on = True
        for _ in range(ROUNDS):
            for command, asked in self._requests(f"v{uuid.uuid4().hex[:8]}").items():
                meter.counts = Counter()
                await asyncio.to_thread(self._ask, *asked)
                await meter.skip(FOLLOW_UP_S)
                counts = meter.counts.copy()
                least[command] = least.get(command, counts) & counts
        meter.is_on = False
        sys.settrace(None)
        return least


async def main(directory: Path, flags: list[str]) -> None:
    meter, ready = Meter(), asyncio.Event()
    daemon = Daemon(config.load(flags)[0], ready.set)
    logs.set_up(daemon.config.logdir, "-", "ERROR")
    async with asyncio.TaskGroup() as group:
        group.create_task(daemon.run())
        await ready.wait()
        pool, found = GrowingPool(daemon, meter, directory), {}
        await pool.create_template()
        await cancel_tasks(*(t for t in asyncio.all_tasks() if t.get_name() in POLLING))
        await pool.add_volumes(range(1, FEW))
        await pool.add_peers(range(1, FEW))
        found["few"] = await pool.count()
        await pool.add_volumes(range(FEW, MANY))
        await pool.add_peers(range(FEW, MANY))
        found["many"] = await pool.count()
        print(json.dumps(found))
        daemon.stop()


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1]), sys.argv[2:]))
