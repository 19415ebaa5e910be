"""Root stops bricks on purpose, with the tools that GlusterFS's guides use.

Each peer has its own pid namespace, so GlusterFS's stop-all script affects only that peer.
"""

import signal
from pathlib import Path

import pytest
from kit.machine import run_well, tmpfs
from kit.network import defaults, health_says, mounted, reaches_all, replicated
from kit.peer import Peer
from kit.pool import MakePool, Pool

from bench.rig.waiting import pause, until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

STOP_ALL = "/usr/share/glusterfs/scripts/stop-all-gluster-processes.sh"
RUN = Path("/run/gluster")
RESTART_S = 1.0
"""A crashed process would have been restarted within this time."""


def started(make_pool: MakePool) -> Pool:
    pool = defaults(make_pool(3, "namespaces"), glusterdsocket="/run/glusterd.socket")
    return pool.start().form()


def test_what_root_stops_stays_down_and_what_crashes_is_restarted(make_pool: MakePool) -> None:
    pool = started(make_pool)
    pool.admit(pool[0].address)  # Otherwise its mount would depend on the password that is changed.
    peer = pool[1]
    with tmpfs(peer.machine, peer.bricks, "size=64m"):
        replicated(pool, "v", [each.address for each in pool.peers])
        pool[0].gd2_done("volume", "set", "v", "storage.reserve", "0")
        with mounted(pool[0].machine, f"{pool[0].address}:/v") as mount:
            a_terminated_brick_releases_its_disk(pool, peer, mount)
            a_detached_brick_returns_with_the_daemon(pool, peer)
            adopted_processes_are_treated_alike(pool, peer)
            the_stop_all_script_leaves_nothing_running(pool, peer)
            bricks = [each.machine.seen(each.brick_directory("v")) for each in pool.peers]
            reaches_all(mount, "last", bricks)


def a_terminated_brick_releases_its_disk(pool: Pool, peer: Peer, mount: Path) -> None:
    peer.kill_process(brick_pid(peer), signal.SIGTERM)
    stays_down(pool, peer)
    assert not brick_pid_file(peer).is_symlink()
    (mount / "meanwhile").write_text("text")
    pool[0].gd2_done("volume", "rekey", "v")  # It waits for the volume's bricks on every peer.
    run_well(peer.machine, ["mount", "-o", "remount,ro", peer.bricks])  # Fails if it is in use.
    run_well(peer.machine, ["mount", "-o", "remount,rw", peer.bricks])
    assert not peer.brick_pids()
    force_start(pool)
    crashes_and_returns(pool, peer)


def a_detached_brick_returns_with_the_daemon(pool: Pool, peer: Peer) -> None:
    arguments = peer.machine.gluster_processes()[brick_pid(peer)]
    socket = arguments[arguments.index("-S") + 1]
    peer.machine.run(["gf_attach", "-d", socket, peer.brick_directory("v")])
    stays_down(pool, peer)
    restart(pool, peer)
    assert peer.brick_pids()


def adopted_processes_are_treated_alike(pool: Pool, peer: Peer) -> None:
    restart(pool, peer)
    crashes_and_returns(pool, peer)
    restart(pool, peer)
    for pid in peer.machine.gluster_processes():
        peer.kill_process(pid, signal.SIGTERM)
    stays_down(pool, peer)
    health_says(pool[0], "SERVICE_OFFLINE", "was stopped")
    assert not peer.machine.gluster_processes()
    force_start(pool)


def the_stop_all_script_leaves_nothing_running(pool: Pool, peer: Peer) -> None:
    pool[0].gd2_done("volume", "quota", "v", "enable")
    pool[0].gd2_done("volume", "bitrot", "v", "enable")
    names = {brick_pid_file(peer).name, "v-shd.pid", "quotad.pid", "bitd.pid", "scrub.pid"}

    def pid_files_are_true() -> bool:
        found = pid_files(peer)
        assert (set(found), set(found.values())) == (names, set(peer.machine.gluster_processes()))
        return True

    until(pid_files_are_true, "every process has its pid file")
    run_well(peer.machine, ["bash", STOP_ALL], 60)
    assert (peer.machine.gluster_processes(), pid_files(peer)) == ({}, {})
    force_start(pool)
    until(pid_files_are_true, "every process is back")


@pytest.mark.long
def test_a_brick_that_terminates_itself_after_a_disk_error_is_restarted(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1).start()
    pool.made("v", options={"storage.health-check-interval": "1"})
    before = pool.online("v")
    check = pool[0].brick_directory("v") / ".glusterfs/health_check"
    until(check.exists, "the brick checks its disk")
    check.unlink()
    check.mkdir()
    (log,) = (pool[0].directory / "log/bricks").iterdir()
    until(lambda: "health-check failed" in log.read_text(), "the check has failed")
    check.rmdir()
    until(lambda: pool.online("v") != before, "the brick was restarted", 90)


def stays_down(pool: Pool, peer: Peer) -> None:
    health_says(pool[0], "BRICK_OFFLINE", "was stopped")
    pause(RESTART_S)
    assert not peer.brick_pids()


def crashes_and_returns(pool: Pool, peer: Peer) -> None:
    before = set(peer.machine.gluster_processes())
    for pid in before:
        peer.kill_process(pid, signal.SIGKILL)
    until(lambda: len(set(peer.machine.gluster_processes()) - before) == 2, "both are restarted")
    pool.online("v")


def force_start(pool: Pool) -> None:
    run_well(pool[0].machine, ["gluster", "volume", "start", "v", "force"], 60)
    assert all(brick["online"] for brick in pool.brick_status("v"))
    until(
        lambda: "was stopped" not in str(pool[0].get("/v1/health")["findings"]), "health is updated"
    )


def restart(pool: Pool, peer: Peer) -> None:
    peer.kill(signal.SIGTERM)
    peer.start().ready()
    pool.whole()
    pool.online("v")


def brick_pid_file(peer: Peer) -> Path:
    name = f"{peer.address}{str(peer.brick_directory('v')).replace('/', '-')}.pid"
    return peer.machine.seen(RUN) / "vols/v" / name


def brick_pid(peer: Peer) -> int:
    return until(lambda: pid_files(peer).get(brick_pid_file(peer).name), "it has a pid file") or 0


def pid_files(peer: Peer) -> dict[str, int]:
    """Read the pid files as GlusterFS's scripts do, and return the pids by file name."""
    read = ["find", RUN, "-name", "*.pid", "-printf", "\\n%f ", "-exec", "cat", "{}", ";"]
    lines = map(str.split, peer.machine.run(read).stdout.splitlines())
    return {words[0]: int(words[1]) for words in lines if len(words) == 2}
