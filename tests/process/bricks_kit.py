"""Drives and inspects supervised bricks."""

import asyncio
import os
import signal
import socket
from collections.abc import Awaitable, Callable
from pathlib import Path

from process_kit import Rig, rig
from waiting import until

from gd2raft.process import BrickSpec, ProcessStatus, Timing

TEST_S = 100


def play(
    directory: Path,
    test: Callable[[Rig], Awaitable[None]],
    timing: Timing | None = None,
    run: Path | None = None,
) -> None:
    """Run a test with its own client port and manager, and stop all processes afterwards."""

    async def main() -> None:
        async with asyncio.timeout(TEST_S), rig(directory, timing, run) as made:
            await test(made)

    asyncio.run(main())


def status(r: Rig, brick: BrickSpec) -> ProcessStatus:
    return r.manager.status(brick.brick_path)


def killed(r: Rig, brick: BrickSpec) -> int:
    pid = status(r, brick).pid
    os.kill(pid, signal.SIGKILL)
    return pid


async def back(r: Rig, brick: BrickSpec, *, not_pid: int) -> None:
    await until(
        lambda: status(r, brick).online and status(r, brick).pid != not_pid,
        f"{brick.brick_path} is back",
    )


def can_connect(host: str, port: int) -> bool:
    with socket.socket() as sock:
        return sock.connect_ex((host, port)) == 0
