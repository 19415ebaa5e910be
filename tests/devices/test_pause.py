"""Paused processes always resume, even if the process that paused them dies or hangs."""

import asyncio
import os
import signal
import subprocess
import sys
from collections.abc import Iterator

import psutil
import pytest

from bench.rig.waiting import until
from gd2raft.devices import pause
from gd2raft.devices.pause import Pauses, is_stopped
from gd2raft.devices.run_command import ProvisionFailed

pytestmark = pytest.mark.real

DAEMON = """
import asyncio, sys
from gd2raft.devices import pause
pause.PAUSE_S = float(sys.argv[2])
async def main():
    await pause.Pauses(lambda path: int(sys.argv[1])).pause("copy", "/brick")
    print("paused", flush=True)
    await asyncio.sleep(600)
asyncio.run(main())
"""


@pytest.fixture
def brick() -> Iterator[int]:
    with subprocess.Popen(["sleep", "600"]) as process:
        yield process.pid
        process.kill()


@pytest.mark.parametrize("fault", ["daemon dies", "timer dies", "both die", "daemon hangs"])
def test_a_brick_resumes_whatever_happens_to_the_processes_that_paused_it(
    brick: int, fault: str
) -> None:
    longest_s = "2" if fault == "daemon hangs" else "600"
    words = [sys.executable, "-c", DAEMON, str(brick), longest_s]
    with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as daemon:
        try:
            assert daemon.stdout is not None and daemon.stdout.readline() == "paused\n"
            (timer,) = psutil.Process(daemon.pid).children()
            assert is_stopped(brick)
            daemon.send_signal(signal.SIGKILL if fault == "daemon dies" else signal.SIGSTOP)
            if fault in ("timer dies", "both die"):
                timer.kill()
            if fault == "both die":
                daemon.kill()
            until(lambda: not is_stopped(brick), "the brick continues")
        finally:
            daemon.kill()


def test_bricks_in_one_process_continue_when_the_last_is_released(brick: int) -> None:
    async def both() -> None:
        pauses = Pauses(lambda path: brick)
        await asyncio.gather(pauses.pause("a", "/a"), pauses.pause("b", "/b"))
        assert await pauses.release("a") > 0
        assert is_stopped(brick) and pauses.left_s("b") > 0
        await pauses.release("b")
        assert not is_stopped(brick)
        await pauses.pause("c", "/a")
        assert is_stopped(brick)
        await pauses.close()
        assert not is_stopped(brick)

    asyncio.run(both())


def test_an_interrupted_pause_is_detected(brick: int, monkeypatch: pytest.MonkeyPatch) -> None:
    pids = {"/running": brick, "/down": 0}

    async def broken() -> None:
        pauses = Pauses(pids.__getitem__)
        await pauses.pause("running", "/running")
        await pauses.pause("down", "/down")
        os.kill(brick, signal.SIGCONT)
        pids["/down"] = brick
        for key, why in (("running", "continued"), ("down", "started"), ("other", "restarted")):
            with pytest.raises(ProvisionFailed, match=why):
                pauses.left_s(key)
        await pauses.close()
        monkeypatch.setattr(pause, "PAUSE_S", 0.0)
        with pytest.raises(ProvisionFailed, match="may last only"):
            await pauses.pause("late", "/running")
        assert not is_stopped(brick)

    asyncio.run(broken())
