"""Health and alerts report the crashes that the daemon has repaired, and no deliberate stop."""

import signal
from pathlib import Path
from typing import Any

import pytest
from kit.network import healthy
from kit.peer import Peer
from kit.pool import MakePool, Pool
from kit.receivers import mail_server
from kit.repair import kill_machine

from bench.rig.waiting import pause, until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

CODE = "PROCESS_CRASHED"
QUICK = """
from gd2raft.features.alerts import rules, watch
watch.LOOK_S = rules.SETTLE_S = 1.0
"""


def crashes(peer: Peer) -> list[dict[str, Any]]:
    return [each for each in peer.get("/v1/health")["findings"] if each["code"] == CODE]


def reported(peer: Peer, words: str) -> dict[str, Any]:
    (found,) = until(
        lambda: [each for each in crashes(peer) if words in each["what"]], f"health has {words}"
    )
    return found


def brick_pid(pool: Pool) -> int:
    return pool.online("v")[pool[0].brick("v")]


def kill(peer: Peer, pid: int, number: signal.Signals) -> None:
    """GlusterFS raises its own limit, and would leave a core file in the working directory."""
    peer.machine.run(["prlimit", "--core=0", "--pid", str(pid)])
    peer.kill_process(pid, number)


def end_brick(pool: Pool, number: signal.Signals) -> None:
    pid = brick_pid(pool)
    kill(pool[0], pid, number)
    until(lambda: pid not in pool[0].brick_pids(), "the brick has exited")


def test_crashes_are_counted_across_restarts_of_the_daemon_until_they_are_acknowledged(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1)
    peer = pool[0]
    peer.altered(QUICK, after_imports=True)
    pool.start().made("v")
    with mail_server() as box:
        peer.gd2_done("alert", "add", box.url)
        end_brick(pool, signal.SIGSEGV)
        found = reported(peer, f"brick {peer.brick('v')} has crashed once")
        assert "SIGSEGV" in found["what"] and not peer.get("/v1/health")["healthy"]
        assert "signal received: 11" in Path(found["what"].rpartition(" ")[2]).read_text()
        until(lambda: any(CODE in subject for subject in box.subjects()), "the alert arrives")

    brick_pid(pool)
    peer.restart().ready()
    end_brick(pool, signal.SIGABRT)  # The daemon is not the parent of this process.
    assert "SIGABRT" in reported(peer, "2 times")["what"]

    pid = brick_pid(pool)
    peer.kill()
    kill(peer, pid, signal.SIGSEGV)
    until(lambda: not peer.brick_pids(), "the brick has crashed without a daemon")
    peer.start().ready()
    found = reported(peer, "3 times")
    peer.gd2_done(*found["command"].split()[1:])
    healthy(peer)
    assert crashes(peer) == []

    end_brick(pool, signal.SIGSEGV)
    reported(peer, "4 times")
    pool.remove("v")
    until(lambda: not crashes(peer), "the finding has gone with its brick")


def test_stops_and_reboots_are_no_crashes_but_a_service_can_crash_too(make_pool: MakePool) -> None:
    pool = make_pool(1).start()
    peer = pool[0]
    bricks = [f"{peer.brick('v')}{number}" for number in range(3)]
    peer.gd2_done("volume", "create", "v", "replica", "3", *bricks, "force")
    peer.gd2_done("volume", "start", "v")
    pid = pool.online("v")[bricks[0]]
    peer.kill_process(pid, signal.SIGTERM)
    until(lambda: pid not in peer.brick_pids(), "the brick has stopped")
    peer.gd2_done("volume", "start", "v", "force")
    pool.online("v")
    peer.gd2_done("volume", "stop", "v")
    peer.gd2_done("volume", "start", "v")
    kill_machine(peer)
    peer.start().ready()
    pool.online("v")
    healthy(peer)

    def self_heal_daemons() -> list[int]:
        processes = peer.machine.gluster_processes().items()
        return [pid for pid, argv in processes if "glustershd" in argv]

    log = peer.directory / "log/glustershd.log"
    until(lambda: "Final graph" in log.read_text().rpartition("Started running")[2], "it runs")
    (pid,) = self_heal_daemons()
    kill(peer, pid, signal.SIGSEGV)
    found = reported(peer, "shd/v on peer")
    assert crashes(peer) == [found] and found["severity"] == "warning"

    peer.kill_process(pool.online("v")[bricks[1]])
    assert reported(peer, "SIGKILL")["severity"] == "info"
    pool.remove("v")
    until(lambda: not crashes(peer), "the findings have gone with their volume", 20)


HURRIED = """
from gd2raft.observe.bricks import hung_crashes
hung_crashes.LOOK_S, hung_crashes.ANSWER_S = 0.2, 1.0
"""


def self_heal_daemon(peer: Peer, other_than: int = 0) -> int:
    def found() -> list[int]:
        processes = peer.machine.gluster_processes().items()
        return [pid for pid, argv in processes if "glustershd" in argv and pid != other_than]

    (pid,) = until(found, "the self-heal daemon runs")
    until(lambda: peer.gd2("volume", "heal", "v").code == 0, "it answers", every=0.3)
    return pid


def test_a_crash_is_reported_despite_a_quiet_log_and_a_process_that_hangs(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1)
    peer = pool[0]
    peer.altered(HURRIED, after_imports=True)
    pool.start().made("v", peers=[0] * 3, replica=3)
    pid = self_heal_daemon(peer)
    peer.gd2_done("volume", "set", "all", "cluster.daemon-log-level", "WARNING")
    pid = self_heal_daemon(peer, other_than=pid)
    kill(peer, pid, signal.SIGSEGV)
    reported(peer, "crashed once")

    pid = self_heal_daemon(peer, other_than=pid)
    with (peer.directory / "log/glustershd.log").open("a", buffering=1) as log:
        log.write("pending frames:\n")
        pause(2)  # A process that answers survives any number of looks.
        assert self_heal_daemon(peer) == pid
        reported(peer, "crashed once")
        peer.machine.run(["kill", "-STOP", str(pid)])
        log.write("frame : type(0) op(0)\n")
    assert "2 times" in reported(peer, "it hung after a crash")["what"]
    self_heal_daemon(peer, other_than=pid)
