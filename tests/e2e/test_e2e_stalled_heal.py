"""A heal that fails for a cause that gd2raft does not watch for is reported, and can be ended."""

import os
import subprocess
from pathlib import Path

import pytest
from kit import damage, stale_copies
from kit.backups import power_off
from kit.checks import listed, make, run, settle, through_fresh_mount
from kit.pool import MakePool

from bench.rig.waiting import until
from gd2raft.brick import marks
from gd2raft.core.volumes.brick_layout import INDEX, is_entry
from gd2raft.core.volumes.volume_paths import ROOT_GFID

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

SOONER = """
from gd2raft.healing import controller
controller.INTERVAL_S, controller.JITTER_S = 1.0, 0.3
"""
WITHOUT_SELF_HEAL_DAEMON = """
import os, gd2volgen
gd2volgen.needs_shd = lambda _, exists=os.path.exists: not exists({flag!r})
"""
"""This stands for a daemon that has missed the brick's arrival. Even a disabled one reacts to it."""


def chattr(change: str, *files: Path) -> bool:
    return subprocess.run(["chattr", change, *files], check=False).returncode == 0


@pytest.mark.parametrize("layout", ["replica3", pytest.param("disperse21", marks=pytest.mark.long)])
def test_a_file_that_survives_several_passes_is_named_and_the_advice_heals_it(
    make_pool: MakePool, layout: str
) -> None:
    pool = make_pool(3)
    for peer in pool.peers:
        peer.altered(SOONER, after_imports=True)
    vandal, mount = make(pool.start().form(), layout, "v"), pool.mount("v")
    for name in ("frozen", "healable"):
        (mount.path / name).write_bytes(b"old")
    settle(vandal, mount)
    stale, pids = vandal.sets[0][2], pool.online("v")
    stale.root.rename(away := stale.root.with_name("away"))
    pool[2].kill_process(pids[stale.name])
    mount = pool.mount("v")
    for name in ("frozen", "healable"):
        with (mount.path / name).open("ab") as file:
            file.write(os.urandom(5000))
            os.fsync(file.fileno())
    original = damage.contents_of(mount.path)
    mount.detach()
    frozen = chattr("+i", away / "frozen")
    away.rename(stale.root)
    if not frozen:
        pytest.skip("the file system of the bricks has no immutable flag")
    try:
        pool[2].must("POST", "/v1/volumes/v/start", {"force-start-bricks": True})
        until(lambda: "/frozen" in str(pool[1].get("/v1/health")), "health names it", 90, every=0.5)
        for words in ("health", "volume heal v --wait", f"peer ok-to-stop {pool[0].address}"):
            ran = pool[1].gd2(*words.split())
            assert (ran.code or words == "health") and "/healable" not in ran.prose, ran.prose
            assert all(t in ran.prose for t in ("/frozen", "will not help", "gd2 volume repair v"))
        assert f"reset-brick v {stale.name} refill" in ran.prose
        assert listed(run(pool, "check", "v")) == [("immutable", "/frozen", [stale.name], True)]
        assert listed(run(pool, "repair", "v")) == []
    finally:
        chattr("-i", stale / "frozen")
    pool[1].gd2_done("volume", "heal", "v", "--wait")
    damage.assert_bricks_agree(vandal.sets, dispersed=vandal.fragments > 1)
    assert through_fresh_mount(pool, "v") == original
    until(lambda: "HEAL_STUCK" not in pool[1].gd2("health").out, "the finding ends", every=0.5)


def test_an_interrupted_write_that_cannot_be_healed_is_named(make_pool: MakePool) -> None:
    pool = make_pool(2)
    for peer in pool.peers:
        peer.altered(SOONER, after_imports=True)
    slow_to_finish = {"performance.write-behind": "off", "cluster.post-op-delay-secs": "50"}
    root = stale_copies.filled(pool.start().form(), "v", slow_to_finish, replica=2)
    files = [peer.brick_directory("v") / "frozen" for peer in pool.peers]
    command = ["dd", f"of={root}/frozen", "bs=3"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, bufsize=0) as writer:
        writer.stdin.write(b"new")
        until(lambda: all(f.exists() and f.read_text() == "new" for f in files), "it is written")
        power_off(*pool.peers)
    files[1].write_text("old")
    if not chattr("+i", *files):
        pytest.skip("the file system of the bricks has no immutable flag")
    try:
        pool.start()
        until(lambda: "/frozen" in str(pool[1].get("/v1/health")), "health names it", 90, every=0.5)
        assert "will not help" in pool[1].gd2("health").prose
    finally:
        chattr("-i", *files)
    until(lambda: pool[1].gd2("volume", "heal", "v", "--wait").code == 0, "it heals", every=1.0)
    assert files[0].read_text() == files[1].read_text()
    until(lambda: "HEAL_STUCK" not in pool[1].gd2("health").out, "the finding ends", every=0.5)


@pytest.mark.parametrize("read_only", ["off", pytest.param("on", marks=pytest.mark.long)])
def test_an_emptied_dispersed_brick_is_filled_although_a_client_heals_its_root_first(
    make_pool: MakePool, tmp_path: Path, read_only: str
) -> None:
    pool, flag = make_pool(3), tmp_path / "no-daemon"
    for peer in pool.peers:
        peer.altered(WITHOUT_SELF_HEAL_DAEMON.format(flag=str(flag)), after_imports=True)
    vandal, mount = make(pool.start().form(), "disperse21", "v"), pool.mount("v")
    (mount.path / "directory").mkdir()
    (mount.path / "directory/file").write_bytes(os.urandom(5000))
    os.setxattr(mount.path, "user.root", b"1")
    # A client stores the versions late. Without them, the empty root would look current.
    roots = [str(brick.root) for brick in vandal.sets[0]]
    until(lambda: all(all(marks.fragment_version(r)) for r in roots), "the root has its versions")
    settle(vandal, mount)
    good, _, empty = vandal.sets[0]
    flag.touch()
    pool[0].gd2_done("volume", "set", "v", "features.read-only", read_only)
    pool[0].gd2_done("volume", "reset-brick", "v", empty.name, "refill")
    pool.online("v")
    mount = pool.mount("v")

    def has_healed_attributes() -> bool:
        os.close(os.open(mount.path, os.O_DIRECTORY))
        return not any(os.getxattr(good.root, "trusted.ec.dirty")[8:])

    until(has_healed_attributes, "the client heals the root's attributes", every=0.5)
    assert not (empty / "directory").exists()
    assert (good / INDEX / ROOT_GFID).exists()
    assert "VOLUME_DEGRADED" in str(pool[1].get("/v1/health"))

    flag.unlink()
    pool[0].gd2_done("volume", "reset", "v", "features.read-only")
    pool[1].gd2_done("volume", "heal", "v", "--wait")
    damage.assert_bricks_agree(vandal.sets, dispersed=True)


def test_a_write_that_a_full_brick_could_not_list_for_self_heal_is_healed(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1).start()
    peer, disks = pool[0], [pool[0].bricks / name for name in "ab"]
    try:
        for disk in disks:
            mounting = ["mount", "--mkdir", "-t", "tmpfs", "-o", "size=8m,nr_inodes=2000", "tmpfs"]
            assert peer.machine.run([*mounting, str(disk)]).returncode == 0
        bricks = [peer.brick(f"{disk.name}/v") for disk in disks]
        peer.gd2_done("volume", "create", "v", "replica", "2", *bricks, "force")
        peer.gd2_done("volume", "set", "v", "storage.reserve", "0")
        peer.gd2_done("volume", "start", "v")
        pool.online("v")
        file, copies = pool.mount("v").path / "f", [disk / "v/f" for disk in disks]
        file.touch()
        for name in ("dirty", "v-client-1"):  # tmpfs takes room for attributes from its inodes.
            os.setxattr(copies[0], f"trusted.afr.{name}", bytes(12))
        # The first brick has room for the data but not for an index entry. The second has no room.
        fill = 'cd "$0"; mkdir a/filler; seq -f a/filler/%g 2000 | xargs touch; cat /dev/zero > b/filler'
        peer.machine.run(["sh", "-c", fill, str(peer.bricks)])
        with file.open("r+b", buffering=0) as opened:
            opened.write(b"new")
            os.fsync(opened.fileno())
        until(lambda: any(os.getxattr(copies[0], "trusted.afr.v-client-1")), "the file is marked")
        until(lambda: "100 % of its inodes" in str(peer.get("/v1/health")), "health sees the disk")
        assert not any(map(is_entry, os.listdir(disks[0] / "v" / INDEX)))
        assert copies[1].read_bytes() != b"new"

        peer.machine.run(["rm", "-r", *(str(disk / "filler") for disk in reversed(disks))])
        until(lambda: copies[1].read_bytes() == b"new", "the stale copy is healed", 90)
        peer.gd2_done("volume", "heal", "v", "--wait")
    finally:
        peer.machine.run(["umount", "-l", *map(str, disks)])


def test_the_daemon_aligns_the_times_of_fragments_that_block_a_heal(make_pool: MakePool) -> None:
    pool = make_pool(3)
    for peer in pool.peers:
        peer.altered(SOONER, after_imports=True)
    vandal, mount = make(pool.start().form(), "disperse21", "v"), pool.mount("v")
    (mount.path / "dated").write_bytes(os.urandom(5000))
    modified_ns = 1_500_000_000_123_456_789
    os.utime(mount.path / "dated", ns=(modified_ns, modified_ns))
    settle(vandal, mount)
    first, _, emptied = vandal.sets[0]
    times = os.getxattr(first / "dated", "trusted.glusterfs.mdata")
    os.setxattr(first / "dated", "trusted.glusterfs.mdata", times[:-1] + bytes([times[-1] ^ 1]))
    pool[0].gd2_done("volume", "reset-brick", "v", emptied.name, "refill")
    pool.online("v")
    pool[1].gd2_done("volume", "heal", "v", "--wait")
    damage.assert_bricks_agree(vandal.sets, dispersed=True)
    assert pool.mount("v").path.joinpath("dated").stat().st_mtime_ns == modified_ns
    until(lambda: "aligned the times" in pool[0].gd2("events", "v").prose, "an event", every=0.5)
