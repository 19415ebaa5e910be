"""Runs inside a test's daemon, and answers the requests of controllers.py on a Unix socket."""

import asyncio
import sys
from pathlib import Path

from gd2raft.daemon.controllers import runner

POLL_S = 0.01

working: set[str] = set()
servers: list[asyncio.Task] = []
usual_start = runner.ControllerRunner.start
usual_reconcile = runner._Loop._reconcile


def start(self: runner.ControllerRunner) -> None:
    """A daemon builds new controllers whenever it joins or leaves a pool."""
    usual_start(self)
    path = Path(sys.argv[-1]).with_name("controllers")
    server = asyncio.start_unix_server(lambda *streams: answer(self._loops, *streams), path)
    servers.append(asyncio.create_task(server))


async def reconcile(self: runner._Loop) -> float | None:
    working.add(self.task_name)
    try:
        return await usual_reconcile(self)
    finally:
        working.discard(self.task_name)


def is_working(loop: runner._Loop) -> bool:
    has_keys = isinstance(loop, runner._KeyedLoop) and bool(loop._keys._queue._tasks)
    return has_keys or loop.task_name in working


async def answer(
    loops: dict[str, runner._Loop], reader: asyncio.StreamReader, writer: asyncio.StreamWriter
) -> None:
    name = (await reader.readline()).decode().strip()
    if name in loops:
        await run_pass(loops[name])
        writer.write(b"done")
    else:
        writer.write(f"the controllers are {sorted(loops)}".encode())
    writer.close()


async def run_pass(loop: runner._Loop) -> None:
    loop.wake()
    while loop.due.is_set() or is_working(loop):  # noqa: ASYNC110
        await asyncio.sleep(POLL_S)


runner.ControllerRunner.start = start
runner._Loop._reconcile = reconcile
