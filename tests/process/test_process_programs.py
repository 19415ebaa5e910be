"""Programs other than GlusterFS's own are started, adopted, restarted and stopped like services."""

import asyncio
import contextlib
import os
import signal
import subprocess
from collections.abc import AsyncIterator
from pathlib import Path

import psutil
import pytest
import structlog
from waiting import until

from gd2raft.process import ProcessManager, ProgramSpec, Timing

KEY = "example/v1"
PATIENCE_S = 20.0


def shell(script: str) -> ProgramSpec:
    return ProgramSpec(name=KEY, command=("sh", "-c", script), log_file="example.log")


def with_child(directory: Path) -> ProgramSpec:
    return shell(f"sleep 100 & echo $! > {directory}/new; mv {directory}/new {directory}/$$; wait")


async def child_of(pid: int, directory: Path) -> int:
    await until((directory / str(pid)).exists, "the program has started its child")
    return int((directory / str(pid)).read_text())


def runs(pid: int) -> bool:
    try:
        return psutil.Process(pid).status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


async def no_brick(*_: object) -> None:
    raise AssertionError("a program is not a brick")


@contextlib.asynccontextmanager
async def daemon(directory: Path, *, stop_all: bool = True) -> AsyncIterator[ProcessManager]:
    manager = ProcessManager(
        rundir=str(directory / "run"),
        logdir=str(directory / "log"),
        log=structlog.get_logger(),
        terminate=no_brick,
        on_change=lambda key: None,
        timing=Timing(grace_s=0.05, backoff_first_s=0.01),
    )
    await manager.start()
    try:
        yield manager
    finally:
        if stop_all:
            await manager.follow([], [])
            await manager.settled([KEY], PATIENCE_S)
        await manager.close()


async def started(manager: ProcessManager, spec: ProgramSpec) -> int:
    await manager.follow([], [spec])
    assert await manager.settled([KEY], PATIENCE_S) == []
    return manager.status(KEY).pid


def test_the_next_daemon_adopts_a_program_and_stops_it_with_its_children(tmp_path: Path) -> None:
    async def test() -> None:
        async with daemon(tmp_path, stop_all=False) as first:
            pid = await started(first, with_child(tmp_path))
        child = await child_of(pid, tmp_path)
        async with daemon(tmp_path) as second:
            assert await started(second, with_child(tmp_path)) == pid
        await until(lambda: not runs(pid) and not runs(child), "the whole group has exited")
        assert list((tmp_path / "run" / "programs").iterdir()) == []

    asyncio.run(test())


def test_a_killed_program_is_restarted_and_leaves_no_children(tmp_path: Path) -> None:
    async def test() -> None:
        async with daemon(tmp_path) as manager:
            pid = await started(manager, with_child(tmp_path))
            child = await child_of(pid, tmp_path)
            os.kill(pid, signal.SIGKILL)
            await until(lambda: manager.status(KEY).pid not in (0, pid), "the program runs again")
            await until(lambda: not runs(child), "the orphan has exited")

    asyncio.run(test())


def test_a_changed_command_replaces_the_process(tmp_path: Path) -> None:
    async def test() -> None:
        async with daemon(tmp_path) as manager:
            old = await started(manager, shell("exec sleep 100"))
            assert await started(manager, shell("exec sleep 101")) != old
            assert not runs(old)

    asyncio.run(test())


@pytest.mark.parametrize(
    ("command", "cause"),
    [
        (("sh", "-c", "echo one; echo no key >&2; exit 3"), "exited with code 3: no key"),
        (("no-such-program",), "no-such-program was not found in PATH"),
    ],
)
def test_a_failure_is_reported_with_its_cause(
    tmp_path: Path, command: tuple[str, ...], cause: str
) -> None:
    async def test() -> None:
        async with daemon(tmp_path) as manager:
            await manager.follow([], [ProgramSpec(name=KEY, command=command, log_file="x.log")])
            await until(lambda: cause in manager.status(KEY).last_error, "the cause is known")

    asyncio.run(test())


def test_a_process_that_reuses_the_pid_is_left_alone(tmp_path: Path) -> None:
    async def test(other: int) -> None:
        async with daemon(tmp_path) as first:
            pid = await started(first, shell("exec sleep 100"))
            (note,) = (tmp_path / "run" / "programs").iterdir()
            stale = note.read_text().replace(f'"pid":{pid},', f'"pid":{other},')
        note.write_text(stale)
        async with daemon(tmp_path) as second:
            assert second.keys() == []
            assert await started(second, shell("exec sleep 100")) != other

    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as other:
        asyncio.run(asyncio.sleep(0.05))  # start times have a resolution of 10 ms
        asyncio.run(test(other.pid))
        assert other.poll() is None
