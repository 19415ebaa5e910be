"""When the log, state or run disk fails, the daemon does what it can and health names the disk."""

import os
import re
import shutil

import pytest
from kit.machine import run_well, tmpfs
from kit.network import health_says, healthy, mounted
from kit.peer import Peer
from kit.pool import MakePool, Pool

from bench.rig.waiting import until

pytestmark = pytest.mark.real

CHANGE = {"options": {"user.a": "b"}}


def test_without_space_for_logs_the_daemon_keeps_working_and_health_names_the_disk(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1, "namespaces")
    peer, machine = pool[0], pool[0].machine
    peer.configure(logfile="gd2.log")
    with tmpfs(machine, peer.directory / "log", "size=200k") as logs:
        pool.start()
        filler = machine.seen(logs) / "filler"
        with pytest.raises(OSError, match="No space"), filler.open("wb", buffering=0) as file:
            while True:
                file.write(bytes(4096))
        for _ in range(50):  # what is left of the log's last block
            peer.get("/v1/volumes")
        pool.made("v")
        pool.online("v")
        (pool.mount("v").path / "file").write_text("written meanwhile")
        found = peer.gd2_done("--json", "health").json["findings"]
        assert [f["code"] for f in found if f["severity"] != "info"] == ["FOLDER_UNWRITABLE"]
        assert f"{logs}, is full" in found[0]["what"]
        filler.unlink()
        assert peer.gd2_done("--json", "health").json["healthy"]
        log = machine.seen(logs) / "gd2.log"
        until(lambda: "lines are missing here" in log.read_text(), "the log counts the lost lines")
        peer.kill()
    for pid in peer.brick_pids():
        peer.kill_process(pid)
    for options in ("bind", "remount,bind,ro"):
        run_well(machine, ["mount", "-o", options, logs, logs])
    peer.start().ready()
    pool.online("v")
    assert "is read-only" in peer.gd2_done("health").prose
    run_well(machine, ["umount", "-l", logs])


def findings(peer: Peer) -> dict[str, str]:
    return {
        f["code"]: f["what"] for f in peer.get("/v1/health")["findings"] if f["severity"] != "info"
    }


def test_a_lost_run_directory_and_a_read_only_state_disk_are_reported(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1, "namespaces")
    peer, machine = pool[0], pool[0].machine
    disk = (
        'mkdir "$0" && mkfs.ext4 -q "$0.img" 32M && mount -o loop,errors=remount-ro "$0.img" "$0"'
    )
    run_well(machine, ["sh", "-c", disk, peer.state])
    pool.start()
    pool.made("v", peers=[0, 0], replica=2, options={"performance.cache-size": "1PB"})
    assert "performance.cache-size" in findings(peer)["OPTIONS_UNUSABLE"]
    peer.must("DELETE", "/v1/volumes/v/options", {"all": True})

    shutil.rmtree(peer.run_directory)
    peer.get("/v1/volumes/v/heal-info")
    for pid in re.findall(r"pid (\d+)", findings(peer)["SOCKET_LOST"]):
        run_well(machine, ["kill", pid])  # as health advises
    until(lambda: not machine.gluster_processes(), "all have stopped")
    peer.gd2_done("volume", "start", "v", "force")
    until(lambda: not findings(peer), "all are started again", every=0.5)
    pool.online("v")
    peer.gd2_done("volume", "status", "v", "clients")

    brick = peer.brick_directory("v")
    peer.must("POST", "/v1/volumes/v/options", {"options": {"storage.health-check-interval": "0"}})
    run_well(machine, ["mount", "-o", "bind,ro", brick, brick])
    assert f"{brick} is read-only" in findings(peer)["FOLDER_UNWRITABLE"]
    assert f"{brick} is on a read-only" in peer.gd2_done("volume", "start", "v", "force").err
    run_well(machine, ["umount", "-l", brick])

    # ext4 counts blocks as free that not even root gets
    machine.run(
        [
            "sh",
            "-c",
            'for i in 1 2 3; do dd bs=1k if=/dev/zero >> "$0"; sync "$0"; done',
            peer.state / "filler",
        ]
    )
    assert f"{peer.state}, is full" in findings(peer)["FOLDER_UNWRITABLE"]
    machine.seen(peer.state / "filler").unlink()

    if not os.access("/sys/fs/ext4", os.W_OK):
        pytest.skip("/sys is read-only, so no error can be injected into ext4")
    error = 'echo test > /sys/fs/ext4/$(basename "$(findmnt -no SOURCE "$0")")/trigger_fs_error'
    run_well(machine, ["sh", "-c", error, peer.state])
    peer.call("POST", "/v1/volumes/v/options", CHANGE, timeout="2")
    assert peer.call("POST", "/v1/volumes/v/options", CHANGE).code == "disk-full"
    assert f"{peer.state}, is read-only" in findings(peer)["FOLDER_UNWRITABLE"]
    (pool.mount("v").path / "file").write_text("written meanwhile")


def test_a_new_secret_that_cannot_be_written_is_written_later(make_pool: MakePool) -> None:
    pool = make_pool(1, "namespaces")
    peer, machine = pool[0], pool[0].machine
    peer.configure(logfile="gd2.log")
    pool.start()
    auth, log = peer.state / "auth", machine.seen(peer.directory / "log" / "gd2.log")
    old = machine.seen(auth).read_text()
    run_well(machine, ["mount", "-o", "bind,ro", auth, auth])
    peer.gd2_done("-y", "cluster", "rekey")
    until(lambda: "cannot save the pool's new secret" in log.read_text(), "the write has failed")
    run_well(machine, ["umount", auth])
    until(lambda: machine.seen(auth).read_text() != old, "the new secret is written")
    peer.gd2_done("volume", "list")


def test_a_lone_machine_that_boots_with_a_read_only_state_disk_serves_its_volumes(
    make_pool: MakePool,
) -> None:
    a_machine_that_boots_with_a_read_only_state_disk_serves_its_volumes(
        make_pool(1, "namespaces").start()
    )


@pytest.mark.timeout(300)
def test_a_pool_recovers_from_read_only_state_disks(make_pool: MakePool) -> None:
    """The parts share one pool, and each leaves the disks writable."""
    pool = make_pool(3, "namespaces", spare=1).start().admit().form()
    a_machine_that_boots_with_a_read_only_state_disk_serves_its_volumes(pool)
    pool.mounts[0].detach()
    pool.restore()
    voters_that_cannot_elect_for_their_disks_are_named_for_that_and_not_as_offline(pool)
    pool.settled()
    a_peer_that_cannot_follow_gives_no_mount_the_old_bricks_of_a_volume(pool)


def a_machine_that_boots_with_a_read_only_state_disk_serves_its_volumes(pool: Pool) -> None:
    peer, machine = pool[0], pool[0].machine
    pool.made("v", peers=[0])
    peer.kill()
    for pid in peer.brick_pids():
        peer.kill_process(pid)
    for options in ("bind", "remount,bind,ro"):
        run_well(machine, ["mount", "-o", options, peer.state, peer.state])
    peer.start().ready()
    pool.online("v")
    (pool.mount("v").path / "file").write_text("written meanwhile")
    for asked in (peer, pool[-1]):
        health_says(asked, "FOLDER_UNWRITABLE", f"{peer.state}, is read-only")

    run_well(machine, ["mount", "-o", "remount,bind,rw", peer.state, peer.state])
    healthy(peer)
    until(
        lambda: peer.must("POST", "/v1/volumes/v/options", CHANGE), "the peer accepts changes again"
    )
    assert peer.restart().ready().volumes()["v"]["options"]["user.a"] == "b"


def voters_that_cannot_elect_for_their_disks_are_named_for_that_and_not_as_offline(
    pool: Pool,
) -> None:
    for peer in pool.peers:
        peer.kill()
    for peer in pool.peers:
        for options in ("bind", "remount,bind,ro"):
            run_well(peer.machine, ["mount", "-o", options, peer.state, peer.state])
        peer.start()

    def codes() -> list[str]:
        return [f["code"] for f in pool[0].get("/v1/health")["findings"]]

    until(lambda: codes().count("DISK_FULL") == 3, "all disks are named", every=0.5)
    assert "PEER_OFFLINE" not in codes()
    for peer in pool.peers:
        run_well(peer.machine, ["mount", "-o", "remount,bind,rw", peer.state, peer.state])
    healthy(pool[0])


def a_peer_that_cannot_follow_gives_no_mount_the_old_bricks_of_a_volume(pool: Pool) -> None:
    """Such a mount would miss the files on the new brick, and create them a second time."""
    stuck, client = pool[0], pool.spare[0]
    pool.made("v", peers=[1])
    pool.made("same", peers=[1])
    pool.settled()
    stuck.kill()
    for options in ("bind", "remount,bind,ro"):
        run_well(stuck.machine, ["mount", "-o", options, stuck.state, stuck.state])
    stuck.start().ready()
    directories = [peer.brick_directory("v") for peer in pool.peers[1:]]
    with mounted(client, f"{stuck.address}:/v") as path:
        until(
            lambda: pool[1].gd2_done("volume", "add-brick", "v", pool[2].brick("v")),
            "the volume grows",
            every=0.5,
        )
        until(
            lambda: (
                "fuse"
                in str(pool[1].gd2_done("volume", "status", "v", "clients").out).split(
                    pool[2].brick("v")
                )[1]
            ),
            "the mount has the new brick from another peer",
            every=0.5,
        )
        (path / "new").mkdir()
        assert all((directory / "new").is_dir() for directory in directories)
    target = client.directory / "second"
    target.mkdir()
    mount = ["mount", "-t", "glusterfs", f"{stuck.address}:/v", target]
    assert client.run(mount).returncode != 0
    with mounted(client, f"{stuck.address}:/same") as path:
        (path / "file").touch()
    run_well(stuck.machine, ["mount", "-o", "remount,bind,rw", stuck.state, stuck.state])
    until(lambda: client.run(mount).returncode == 0, "the peer serves the volume again", every=1)
    run_well(client, ["umount", target])
