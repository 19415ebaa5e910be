"""Processes outlive the daemon: which are adopted, which are left alone, and which may sign in."""

import asyncio
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from bricks_kit import back, can_connect, killed, play, status
from process_kit import Rig
from waiting import until

from gd2raft.process import Timing
from gd2raft.process.command_line import Places, launch_of
from gd2raft.process.ports import PortRange
from gd2raft.process.spawn import find_running, spawn

pytestmark = pytest.mark.real


@pytest.fixture
def other_process() -> Iterator[subprocess.Popen[bytes]]:
    """Start a process that does not belong to the daemon."""
    null = subprocess.DEVNULL
    with subprocess.Popen(
        [sys.executable, "-c", "input()"], stdin=subprocess.PIPE, stdout=null, stderr=null
    ) as process:
        yield process
        process.kill()


def test_the_next_daemon_adopts_bricks_and_services_and_restarts_none(tmp_path: Path) -> None:
    async def test(r: Rig) -> None:
        brick = r.brick("v")
        shd = r.shd("v", [brick])
        await r.want(brick, services=(shd,))
        before, shd_pid = status(r, brick), r.manager.status("shd/v").pid
        await r.restart_manager()
        assert (status(r, brick).pid, r.manager.port_of(brick.brick_path)) == (
            before.pid,
            before.port,
        ), "known before it signs in again"
        r.signed_in.clear()
        await r.want(brick, services=(shd,))
        await until(lambda: r.signed_in, "the brick signs in again")
        assert (status(r, brick).pid, r.manager.status("shd/v").pid) == (before.pid, shd_pid)
        assert sorted(r.processes()) == sorted([before.pid, shd_pid])

    play(tmp_path, test)


def test_an_adopted_brick_is_restarted_when_killed_and_stopped_when_no_longer_desired(
    tmp_path: Path,
) -> None:
    async def test(r: Rig) -> None:
        brick = r.brick("v")
        await r.want(brick)
        await r.restart_manager()
        await r.want(brick)
        pid = killed(r, brick)
        await back(r, brick, not_pid=pid)
        await r.restart_manager()
        await r.want()
        assert await r.manager.settled([brick.brick_path], 30) == []
        assert r.processes() == []

    play(tmp_path, test)


def test_an_unknown_process_keeps_running_until_it_is_desired_or_claimed(tmp_path: Path) -> None:
    """The state directory was missing and has been recreated. The empty state must not stop bricks."""

    async def test(r: Rig) -> None:
        known, unknown = r.brick("known"), r.brick("unknown")
        await r.want(known, unknown)
        pids = sorted([status(r, known).pid, status(r, unknown).pid])
        await r.restart_manager()
        assert r.manager.keep_unknown() == pids
        await r.want()
        await r.want(known)
        assert sorted(r.processes()) == pids, "one was stopped or restarted"
        await r.want()
        await until(
            lambda: len(r.processes()) == 1,
            "the brick that is no longer desired stops",
        )
        r.manager.claim_unknown()
        await r.want()
        await until(lambda: r.processes() == [], "the other brick stops too")

    play(tmp_path, test)


def test_nothing_is_started_or_stopped_before_the_desired_state_is_known(
    tmp_path: Path,
) -> None:
    async def test(r: Rig) -> None:
        brick = r.brick("v")
        await r.want(brick)
        pid = status(r, brick).pid
        await r.restart_manager()
        await until(lambda: len(r.signed_in) >= 2, "the brick signs in again")
        assert r.processes() == [pid] and status(r, brick).online
        os.kill(pid, 9)
        await until(lambda: status(r, brick).state == "down", "the brick's exit is noticed")
        assert r.processes() == []

    play(tmp_path, test)


def test_a_brick_without_its_pid_file_is_found_and_no_second_one_is_started(tmp_path: Path) -> None:
    async def test(r: Rig) -> None:
        brick = r.brick("v")
        await r.want(brick)
        pid = status(r, brick).pid
        Path(r.manager.pid_file_of(brick.brick_path)).unlink()
        await r.restart_manager()
        await r.want(brick)
        assert status(r, brick).pid == pid and r.processes() == [pid]

    play(tmp_path, test)


def test_a_spawned_but_unregistered_brick_is_adopted_and_not_duplicated(
    tmp_path: Path,
) -> None:
    async def test(r: Rig) -> None:
        brick = r.brick("v")
        await r.manager.follow([brick], [])
        await until(r.processes, "the brick is spawned")
        await r.restart_manager()  # during the brick's start, so it may exit, continue or hang
        await r.want(brick)
        assert r.processes() == [status(r, brick).pid]

    play(tmp_path, test)


def test_a_spawn_adopts_a_running_process_even_without_a_pid_file(tmp_path: Path) -> None:
    async def test(r: Rig) -> None:
        brick = r.brick("v")
        await r.want(brick)
        pid, pid_file = status(r, brick).pid, Path(r.manager.pid_file_of(brick.brick_path))
        places = Places(str(r.run), str(r.directory / "log"), "")
        for _ in ("by its pid file", "by its command line"):
            held = await asyncio.to_thread(
                spawn, launch_of(brick, places), places, 0, (), PortRange(50000, 60000)
            )
            os.close(held.pidfd)
            assert held.adopted and held.pid == pid and r.processes() == [pid]
            assert find_running(launch_of(brick, places), other_pids={pid}) is None
            pid_file.unlink(missing_ok=True)

    play(tmp_path, test)


def test_an_adopted_brick_that_hangs_during_startup_is_replaced(tmp_path: Path) -> None:
    async def test(r: Rig) -> None:
        async def no_answer(*_: object) -> None:
            asked.set()
            await asyncio.sleep(100)

        asked, getspec, brick = asyncio.Event(), r.getspec, r.brick("v")
        r.getspec = no_answer  # type: ignore[method-assign, assignment]
        await r.manager.follow([brick], [])
        await asked.wait()
        (pid,) = r.processes()
        await r.manager.close()
        r.manager = r.new_manager()
        # Its connection stays open, so it keeps waiting, as it would after a crash of its daemon.
        await r.manager.start()
        r.getspec = getspec  # type: ignore[method-assign]
        await r.want(brick)
        assert r.processes() == [status(r, brick).pid] != [pid]

    play(tmp_path, test, Timing(adopted_s=0.3))


def test_a_pid_file_that_names_another_process_does_not_affect_that_process(
    tmp_path: Path, other_process: subprocess.Popen[bytes]
) -> None:
    async def test(r: Rig) -> None:
        brick = r.brick("v")
        await r.want(brick)
        pid_file = Path(r.manager.pid_file_of(brick.brick_path))
        await r.want()
        await r.manager.settled([brick.brick_path], 30)
        pid_file.write_text(f"{other_process.pid}\n")
        await r.restart_manager()
        assert r.manager.keys() == []
        await r.want(brick)
        assert status(r, brick).pid != other_process.pid
        await r.want()
        await r.manager.settled([brick.brick_path], 30)
        assert other_process.poll() is None

    play(tmp_path, test)


@pytest.mark.parametrize(
    "content", [b"", b"\0\xff garbage", b"-1", b"99999999999999999999", b"1\n2\n"]
)
def test_a_corrupt_pid_file_does_not_prevent_the_start(tmp_path: Path, content: bytes) -> None:
    async def test(r: Rig) -> None:
        brick = r.brick("v")
        pid_file = Path(Places(str(r.run), "", "").pid_file(brick))
        pid_file.parent.mkdir(parents=True)
        pid_file.write_bytes(content)
        await r.restart_manager()
        await r.want(brick)
        assert r.processes() == [status(r, brick).pid]

    play(tmp_path, test)


def test_only_the_process_that_serves_the_brick_may_sign_in(
    tmp_path: Path, other_process: subprocess.Popen[bytes]
) -> None:
    async def test(r: Rig) -> None:
        brick, other = r.brick("v"), r.brick("w")
        await r.want(brick, other)
        good, wrong = status(r, brick), status(r, other)
        sign_in = r.manager.signed_in
        assert sign_in(brick.brick_path, good.port, good.pid)
        assert not sign_in(brick.brick_path, good.port, other_process.pid)
        assert not sign_in(brick.brick_path, good.port + 1, good.pid)
        assert not sign_in(brick.brick_path, wrong.port, wrong.pid)
        assert not sign_in("/bricks/unheard-of", good.port, good.pid)
        assert not sign_in(brick.brick_path, good.port, 2**22 + 1)
        assert not sign_in(brick.brick_path, -1, -1)
        assert not sign_in("", 0, 0)
        assert status(r, brick) == good

    play(tmp_path, test)


def test_another_users_program_that_poses_as_a_brick_may_not_sign_in(tmp_path: Path) -> None:
    async def test(r: Rig) -> None:
        brick = r.brick("v")
        await r.want(brick)
        pid_file, port = (
            r.manager.pid_file_of(brick.brick_path),
            r.manager.port_of(brick.brick_path),
        )
        await r.want()
        await r.manager.settled([brick.brick_path], 30)
        words = [
            "glusterfsd",
            "-c",
            "read x",
            "-p",
            pid_file,
            "--brick-name",
            brick.brick_path,
            "--brick-port",
            str(port),
        ]
        null = subprocess.DEVNULL
        with subprocess.Popen(  # noqa: ASYNC220
            words, executable="/bin/sh", user=65534, stdin=subprocess.PIPE, stdout=null, stderr=null
        ) as liar:
            assert not r.manager.signed_in(brick.brick_path, port, liar.pid)
            await r.restart_manager()
            assert r.manager.keys() == []
            liar.kill()

    play(tmp_path, test)


def test_a_brick_shares_neither_session_nor_open_files_with_the_daemon(tmp_path: Path) -> None:
    async def test(r: Rig) -> None:
        brick = r.brick("v")
        with (tmp_path / "a file of the daemon").open("w") as file:
            await r.want(brick)
            pid = status(r, brick).pid
            links = {
                entry.name: str(entry.readlink()) for entry in Path(f"/proc/{pid}/fd").iterdir()
            }
        assert os.getsid(pid) == pid
        assert {links[number] for number in "012"} == {
            os.devnull
        } and file.name not in links.values()

    play(tmp_path, test)


def test_a_brick_of_another_daemon_is_neither_adopted_nor_stopped(tmp_path: Path) -> None:
    async def test(r: Rig) -> None:
        brick = r.brick("v")
        await r.want(brick)
        pid, port = status(r, brick).pid, r.manager.port_of(brick.brick_path)

        async def neighbour(n: Rig) -> None:
            assert n.manager.keys() == []
            await n.manager.follow([], [])
            assert not n.manager.signed_in(brick.brick_path, port, pid)

        await asyncio.create_task(_beside(tmp_path / "neighbour", neighbour))
        assert r.processes() == [pid] and can_connect(r.host, port)

    play(tmp_path / "mine", test)


async def _beside(directory: Path, test: object) -> None:
    from process_kit import rig

    async with rig(directory) as made:
        await test(made)  # type: ignore[operator]


def test_bricks_survive_when_the_daemon_is_killed(tmp_path: Path) -> None:
    """The brick has another parent, as after a daemon restart.

    It is adopted and watched, not reaped.
    """

    async def test(r: Rig) -> None:
        brick = r.brick("v")
        await r.want(brick)
        line = Path(f"/proc/{status(r, brick).pid}/cmdline").read_bytes().split(b"\0")[:-1]
        await r.want()
        await r.manager.settled([brick.brick_path], 30)
        code = (
            "import os,sys\nif os.fork()==0:\n os.setsid()\n os.execv(sys.argv[1],sys.argv[1:])\n"
        )
        null = subprocess.DEVNULL
        await r.manager.close()
        await asyncio.to_thread(
            subprocess.run,
            [sys.executable, "-c", code, *line],
            stdin=null,
            stdout=null,
            stderr=null,
            check=True,
        )
        r.manager = r.new_manager()
        await until(r.processes, "the orphan runs")
        await r.manager.start()
        (pid,) = r.processes()
        await r.want(brick)
        assert status(r, brick).pid == pid, "adopted"
        killed(r, brick)
        await back(r, brick, not_pid=pid)

    play(tmp_path, test, Timing(sign_in_s=30))
