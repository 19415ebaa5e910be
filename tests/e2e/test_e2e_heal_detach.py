"""A shared self-heal daemon can crash if a volume is detached while its bricks are connected."""

import os
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest
from kit.pool import MakePool

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(200)]


def test_a_stopped_volume_leaves_the_self_heal_daemon_only_after_its_bricks(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3).start().form()
    log = pool[0].directory / "log/glustershd.log"

    def start(name: str) -> None:
        pool.made(name, replica=3)
        lines = [f"{name}-client-{index}: Connected, attached" for index in range(3)]
        until(lambda: log.exists() and all(map(log.read_text().count, lines)), "it has connected")

    def log_before_detach(name: str) -> str:
        pool[0].gd2_done("volume", "stop", name)
        line = f"detaching child shd/{name}"
        until(lambda: line in log.read_text(), "the volume has left")
        return log.read_text().partition(line)[0]

    for name in ("staying", "stopped", "unreached"):
        start(name)
    before = log_before_detach("stopped")
    for index in range(3):
        assert f"stopped-client-{index}: disconnected from client" in before

    # A brick whose daemon is offline keeps running, and must not keep the volume attached.
    pool[2].kill(signal.SIGTERM)
    assert "unreached-client-2: disconnected" not in log_before_detach("unreached")


def test_a_crash_in_a_detach_does_not_make_the_pool_unhealthy(make_pool: MakePool) -> None:
    pool = make_pool(2).start().form()
    peer = pool[0]
    pid_file = peer.run_directory / "shd/staying/staying-shd.pid"
    for name in ("staying", "stopped"):
        pool.made(name, replica=2)
    pid = int(pid_file.read_text())
    os.kill(pid, signal.SIGSTOP)
    with ThreadPoolExecutor(1) as threads:
        stopping = threads.submit(peer.gd2_done, "volume", "stop", "stopped")
        begun = "stopping a brick or service process' key='shd/stopped'"
        until(lambda: begun in peer.log.read_text(), "the detach has begun")
        os.kill(pid, signal.SIGSEGV)
        os.kill(pid, signal.SIGCONT)
        stopping.result()
    until(lambda: int(pid_file.read_text()) != pid, "it runs again")
    assert "crashed while it detached" in peer.log.read_text()
    assert "PROCESS_CRASHED" not in peer.gd2("health").out
