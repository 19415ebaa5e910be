"""One self-heal daemon serves all volumes of a peer, and bricks share processes on request."""

import os
import signal
from pathlib import Path

import pytest
from kit.old_releases import unpacked
from kit.peer import Peer
from kit.pool import MakePool, Mount, Pool
from releases import RELEASES
from searches import long_only

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]


def replicate(peer: Peer, name: str, *options: str) -> None:
    bricks = [peer.brick(f"{name}-{number}") for number in (0, 1)]
    body = {"name": name, "bricks": bricks, "replica": 2, "force": True}
    peer.must("POST", "/v1/volumes", body)
    if options:
        peer.gd2_done("volume", "set", name, *options)
    peer.must("POST", f"/v1/volumes/{name}/start")


def healers(peer: Peer) -> set[int]:
    return {pid for pid, words in peer.machine.gluster_processes().items() if "glustershd" in words}


def healer_connections(peer: Peer, volume: str) -> list[str]:
    """Return the address from which the self-heal daemon is connected to each brick."""
    status = peer.gd2("--json", "volume", "status", volume, "clients")
    bricks = status.json if status.code == 0 else []
    clients = (c for brick in bricks for c in (brick.get("details") or {}).get("client", ()))
    return [client["hostname"] for client in clients if client["name"] == "glustershd"]


def is_healed_by(peer: Peer, *volumes: str) -> int:
    """Wait until one self-heal daemon is connected to all bricks, and return its pid."""
    for volume in volumes:
        until(lambda v=volume: len(healer_connections(peer, v)) == 2, f"{volume} has a healer")  # type: ignore[misc]
    (pid,) = healers(peer)
    return pid


def replaced_brick_is_filled(peer: Peer, volume: str, mount: Mount) -> None:
    (mount.path / "file").write_text(volume)
    old, new = peer.brick(f"{volume}-1"), peer.brick(f"{volume}-new")
    peer.gd2_done("volume", "replace-brick", volume, old, new, "commit", "force")
    copy = peer.brick_directory(f"{volume}-new") / "file"
    until(lambda: copy.exists() and copy.read_text() == volume, "the new brick is healed", 60)


def test_one_self_heal_daemon_serves_all_volumes(make_pool: MakePool) -> None:
    pool = make_pool(1).start().form()
    peer = pool[0]
    for name in "a", "b", "c":
        replicate(peer, name)
    pid = is_healed_by(peer, "a", "b", "c")
    undisturbed = healer_connections(peer, "b")

    peer.gd2_done("volume", "stop", "a")  # The process was started for this volume.
    replaced_brick_is_filled(peer, "c", pool.mount("c"))
    peer.gd2_done("volume", "set", "c", "cluster.self-heal-daemon", "off")
    assert peer.gd2("volume", "heal", "b").code == 0
    peer.gd2_done("volume", "set", "c", "cluster.self-heal-daemon", "on")

    peer.restart().ready()
    peer.gd2_done("volume", "start", "a")
    assert is_healed_by(peer, "a", "b", "c") == pid
    assert healer_connections(peer, "b") == undisturbed
    assert f" {pid}" in peer.gd2_done("volume", "status", "a").out

    peer.kill_process(pid)
    until(lambda: healers(peer) - {pid}, "another self-heal daemon runs")
    is_healed_by(peer, "a", "b", "c")
    for name in "a", "b", "c":
        peer.must("POST", f"/v1/volumes/{name}/stop")
    until(lambda: not healers(peer), "the self-heal daemon exits with its last volume")


def test_a_dispersed_volume_leaves_the_self_heal_daemon_only_with_the_process(
    make_pool: MakePool,
) -> None:
    """A detach would make GlusterFS record an unfinished heal of a directory as complete."""
    peer = make_pool(1).start().form()[0]
    replicate(peer, "a")
    bricks = [peer.brick(f"d-{number}") for number in range(3)]
    peer.gd2_done("volume", "create", "d", "disperse", "3", *bricks, "force")
    peer.gd2_done("volume", "start", "d")
    for command in ("replace-brick", "d", bricks[0], peer.brick("d-new"), "commit"), ("stop", "d"):
        until(lambda: len(healer_connections(peer, "d")) == 3, "d has a healer")
        pid = is_healed_by(peer, "a")
        peer.gd2_done("volume", *command, "force")
        until(lambda pid=pid: pid not in healers(peer), "the self-heal daemon has exited")
    is_healed_by(peer, "a")
    logs = [log.read_text() for log in peer.directory.rglob("glustershd.log")]
    assert logs and not any("detaching child" in log for log in logs)
    assert not any("process failed" in log.read_text() for log in peer.directory.rglob("*.log"))


def test_an_upgrade_replaces_the_self_heal_daemons_of_each_volume(
    make_pool: MakePool, tmp_path_factory: pytest.TempPathFactory
) -> None:
    (release,) = (each for each in RELEASES if str(each) == "0.6.0")
    pool = make_pool(1)
    peer, current = pool[0], pool[0].program
    peer.program = [*unpacked(tmp_path_factory, release), *current]
    pool.start().form()
    for name in "a", "b":
        replicate(peer, name)
    until(lambda: len(healers(peer)) == 2, "each volume has a self-heal daemon")
    former, bricks = healers(peer), peer.brick_pids()
    peer.program = current
    peer.restart()
    until(lambda: not healers(peer) & former, "the former daemons are gone")
    is_healed_by(peer, "a", "b")
    assert peer.brick_pids() == bricks


def pids(pool: Pool, *volumes: str) -> set[int]:
    return {pid for volume in volumes for pid in pool.online(volume).values()}


def holds(pid: int, directory: Path) -> bool:
    return any(os.path.realpath(fd) == str(directory) for fd in Path(f"/proc/{pid}/fd").iterdir())


def writes(peer: Peer, volume: str, mount: Mount, name: str) -> None:
    """Wait until a write through the mount reaches both bricks."""

    def written() -> bool:
        try:
            (mount.path / name).unlink(missing_ok=True)
            (mount.path / name).write_text(name)
        except OSError:
            return False
        return all((peer.brick_directory(f"{volume}-{n}") / name).exists() for n in (0, 1))

    until(written, f"a write reaches the bricks of {volume}", 60, every=0.3)


def test_bricks_share_a_process_and_are_still_managed_one_by_one(make_pool: MakePool) -> None:
    pool = make_pool(1).start().form()
    peer = pool[0]
    peer.gd2_done("volume", "set", "all", "cluster.brick-multiplex", "on")
    replicate(peer, "a")
    replicate(peer, "b", "auth.allow", "127.*")
    (pid,) = pids(pool, "a", "b")
    mount = pool.mount("b")
    writes(peer, "b", mount, "first")
    # A statedump can crash the process once its first brick has left.
    a_process_has_one_log_and_one_statedump(peer, pid)
    an_attached_brick_follows_its_options(peer, mount)
    the_first_volume_can_leave(pool, pid, mount)
    a_brick_stopped_by_hand_stays_down_alone(pool, pid)
    a_brick_that_cannot_attach_fails_alone(pool, pid)
    peer.kill_process(pid, signal.SIGKILL)
    until(lambda: pids(pool, "a", "b") == peer.brick_pids() - {pid}, "all bricks are back")
    (pid,) = pids(pool, "a", "b")
    writes(peer, "b", mount, "after-the-crash")
    an_option_of_the_whole_process_moves_its_volume(pool, pid, mount)
    the_limit_and_the_options_decide_where_a_brick_goes(pool, pid)


def an_attached_brick_follows_its_options(peer: Peer, mount: Mount) -> None:
    peer.gd2_done("volume", "set", "b", "features.read-only", "on")
    until(lambda: not can_write(mount), "the attached bricks refuse writes")
    peer.gd2_done("volume", "reset", "b", "features.read-only")
    writes(peer, "b", mount, "writable-again")


def can_write(mount: Mount) -> bool:
    try:
        (mount.path / "probe").write_text("text")
    except OSError:
        return False
    return True


def the_first_volume_can_leave(pool: Pool, pid: int, mount: Mount) -> None:
    peer = pool[0]
    peer.gd2_done("volume", "stop", "a")
    assert not holds(pid, peer.brick_directory("a-0")) and holds(pid, peer.brick_directory("b-0"))
    peer.restart()
    assert pids(pool, "b") == peer.brick_pids() == {pid} and can_write(mount)
    peer.gd2_done("volume", "start", "a")
    assert pids(pool, "a") == {pid}


def a_brick_stopped_by_hand_stays_down_alone(pool: Pool, pid: int) -> None:
    peer = pool[0]
    words = peer.machine.gluster_processes()[pid]
    peer.machine.run(["gf_attach", "-d", words[words.index("-S") + 1], peer.brick_directory("a-1")])
    until(lambda: "start a force" in peer.gd2("health").prose, "health reports the stopped brick")
    assert [brick["online"] for brick in pool.brick_status("a")] == [True, False]
    peer.gd2_done("volume", "start", "a", "force")
    assert pids(pool, "a", "b") == {pid}


def a_process_has_one_log_and_one_statedump(peer: Peer, pid: int) -> None:
    """The log is named after the brick that started the process, which is either brick of `a`."""
    arguments = peer.machine.gluster_processes()[pid]
    log = Path(arguments[arguments.index("-l") + 1])
    assert log.name.endswith(("a-0.log", "a-1.log"))
    peer.gd2_done("volume", "log", "b", "rotate")
    assert [rotated.stem for rotated in log.parent.glob("*.log.*")] == [log.name]
    assert str(pid) in peer.gd2_done("volume", "statedump", "b").out
    dumps = Path("/var/run/gluster")
    for dump in until(lambda: list(dumps.glob(f"*-a-?.{pid}.dump.*")), "the dump is complete"):
        dump.unlink()


def a_brick_that_cannot_attach_fails_alone(pool: Pool, pid: int) -> None:
    peer = pool[0]
    peer.gd2_done("volume", "reset-brick", "a", peer.brick("a-1"), "start")
    assert pids(pool, "b") == {pid} and not holds(pid, peer.brick_directory("a-1"))
    peer.gd2_done("volume", "reset-brick", "a", *[peer.brick("a-1")] * 2, "commit", "force")
    assert pids(pool, "a") == {pid}

    mark = "trusted.glusterfs.volume-id"
    words = peer.machine.gluster_processes()[pid]
    directory = peer.brick_directory("a-1")
    peer.machine.run(["gf_attach", "-d", words[words.index("-S") + 1], directory])
    until(lambda: not holds(pid, directory), "the brick is detached")
    right = os.getxattr(directory, mark)
    os.setxattr(directory, mark, bytes(range(16)))
    # With its stamp, the daemon would refuse the directory before the process sees it.
    stamp = directory / ".glusterfs/gd2raft-generation"
    aside = stamp.rename(directory.parent / "stamp")
    peer.restart()
    until(lambda: "mismatching volume-id" in peer.gd2("health").prose, "health has the cause", 60)
    assert pids(pool, "b") == {pid}
    os.setxattr(directory, mark, right)
    aside.rename(stamp)
    peer.gd2_done("volume", "stop", "a")
    peer.gd2_done("volume", "start", "a")


def an_option_of_the_whole_process_moves_its_volume(pool: Pool, pid: int, mount: Mount) -> None:
    peer = pool[0]
    assert "now move to a new one" in peer.gd2_done("volume", "set", "a", "all-squash", "on").err
    until(lambda: pid not in pids(pool, "a"), "the squashed volume has its own process")
    assert pids(pool, "b") == {pid} and len(pids(pool, "a")) == 1
    writes(peer, "b", mount, "not-squashed")
    assert (peer.brick_directory("b-0") / "not-squashed").stat().st_uid == 0


def the_limit_and_the_options_decide_where_a_brick_goes(pool: Pool, pid: int) -> None:
    peer = pool[0]
    peer.gd2_done("volume", "set", "all", "cluster.max-bricks-per-process", "3")
    replicate(peer, "c")
    assert pid in pids(pool, "c") and len(pids(pool, "c")) == 2
    replicate(peer, "d", "performance.io-thread-count", "4")
    assert len(pids(pool, "d") - pids(pool, "a", "b", "c")) == 1
    before = peer.brick_pids()
    peer.gd2_done("volume", "set", "all", "cluster.brick-multiplex", "off")
    replicate(peer, "e")
    assert len(pids(pool, "e")) == 2 and peer.brick_pids() == before | pids(pool, "e")


@long_only
def test_a_brick_with_a_failing_disk_is_detached_and_returns(make_pool: MakePool) -> None:
    pool = make_pool(1).start().form()
    peer = pool[0]
    peer.gd2_done("volume", "set", "all", "cluster.brick-multiplex", "on")
    replicate(peer, "a", "storage.health-check-interval", "1")
    (pid,) = pids(pool, "a")
    check = peer.brick_directory("a-1") / ".glusterfs/health_check"
    until(check.exists, "the brick checks its disk")
    check.unlink()
    check.mkdir()
    until(lambda: not pool.brick_status("a")[1]["online"], "the brick is detached")
    check.rmdir()
    assert pid in pids(pool, "a")
