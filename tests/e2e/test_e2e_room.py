"""A copy starts only if it can fit, and the reported space is true."""

import os
import re

import pytest
from kit.disks import shell
from kit.network import health_says, healthy
from kit.peer import Peer
from kit.pool import MakePool, Pool

from bench.rig.waiting import until

pytestmark = pytest.mark.real

MIB = 1 << 20


@pytest.fixture
def single(make_pool: MakePool) -> Pool:
    return make_pool(1, "namespaces").start()


def disk(peer: Peer, name: str, mib: int, mkfs: str = "", options: str = "rw") -> str:
    """Mount a new file system, which is a tmpfs by default, and return a brick on it."""
    at = peer.bricks / name
    mount = f"mount -t tmpfs -o size={mib}m,{options} none {at}"
    if mkfs:
        mount = f"truncate -s {mib}M {at}.img; {mkfs} -q {at}.img; mount -o {options} {at}.img {at}"
    shell(peer, f"mkdir {at}; {mount}")
    return peer.brick(f"{name}/brick")


def fill(pool: Pool, words: str, files: int, size: int = MIB, length: int = 0) -> None:
    done(pool, f"create v {words} force")
    done(pool, "start v")
    mount = pool.mount("v")
    for number in range(files):
        with (mount.path / str(number)).open("wb", buffering=0) as file:
            file.write(os.urandom(size))
            file.truncate(length or size)
            os.fsync(file.fileno())
    mount.detach()


def done(pool: Pool, words: str) -> str:
    ran = pool[0].gd2_done("volume", *words.split())
    return " ".join((ran.out + ran.err).split())


def refused(pool: Pool, words: str) -> str:
    """Assert that the command and its dry run are refused, and change nothing."""
    before = pool[0].volumes()
    for more in (["--dry-run"], []):
        ran = pool[0].gd2("volume", *words.split(), *more)
        said = " ".join(ran.err.split())
        assert ran.code and "does not fit" in said, ran
    assert pool[0].volumes() == before and "add force" in said
    return said


def test_a_good_copy_is_not_given_up_for_a_small_disk_but_a_dead_one_is(
    make_pool: MakePool,
) -> None:
    pool = make_pool(2, "namespaces").start().form()
    kept, old = (disk(peer, "old", 400, "mkfs.xfs") for peer in pool.peers)
    fill(pool, f"replica 2 {kept} {old}", 240, MIB // 2)
    replace, small = f"replace-brick v {old} {{}} commit".format, disk(pool[1], "small", 60)
    assert re.search(r"about 1\d\d[.\d]* MiB.* room for 59\.4 MiB", refused(pool, replace(small)))
    stock = pool[0].gluster("volume", *replace(small).split(), "force")
    assert stock.code and "does not fit" in stock.out + stock.err
    assert "inodes" in refused(pool, replace(disk(pool[1], "few", 400, options="nr_inodes=100")))
    assert "does not fit" in done(pool, replace(small) + " force --dry-run")
    assert " fit " not in done(pool, replace(disk(pool[1], "same", 400, "mkfs.xfs")) + " --dry-run")
    packed = disk(pool[1], "packed", 60, "mkfs.btrfs --mixed", "compress")
    assert "may not fit" in done(pool, replace(packed) + " --dry-run")

    for peer in pool.peers:
        shell(peer, f"touch {peer.bricks}/old/neighbour")
    assert "may not fit" in done(pool, replace(small) + " --dry-run")
    for peer in pool.peers:
        shell(peer, f"fallocate --length 150M {peer.bricks}/old/neighbour")
    assert " fit " not in done(pool, replace(disk(pool[1], "enough", 200)) + " --dry-run")
    shell(pool[0], f"rm {pool[0].bricks}/old/neighbour")

    shell(pool[1], f"xfs_io -x -c shutdown {pool[1].bricks}/old")
    assert "does not fit" in done(pool, replace(small))


def test_an_arbiter_s_disk_takes_no_full_copy_and_its_removal_ends_the_failover(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3, "namespaces").start().form()
    first, second, arbiter = map(disk, pool.peers, "abc", (100, 100, 30), strict=False)
    fill(pool, f"replica 3 arbiter 1 group virt {first} {second} {arbiter}", 60)
    for more in (" --dry-run", ""):
        said = done(pool, f"remove-brick v replica 2 {arbiter} force{more}")
        assert "has no failover" in said and f"whenever {first} is offline" in said
    assert "room for 29." in refused(pool, f"add-brick v replica 3 {arbiter}2")
    said = done(pool, f"add-brick v replica 3 arbiter 1 {arbiter}2")
    assert " fit " not in said and "failover" not in said


def test_a_refill_counts_the_old_files_and_a_reset_only_warns(single: Pool) -> None:
    first, second = (disk(single[0], name, 100) for name in "ab")
    fill(single, f"replica 2 {first} {second}", 60)
    assert ".glusterfs/stale" in refused(single, f"reset-brick v {second} refill")
    assert "does not fit" in done(single, f"reset-brick v {second} refill force --dry-run")
    done(single, f"reset-brick v {second} start")
    assert " fit " not in done(single, f"reset-brick v {second} commit force --dry-run")
    shell(single[0], f"mount -t tmpfs -o size=30m none {single[0].bricks}/b")
    assert "does not fit" in done(single, f"reset-brick v {second} commit")


def test_a_lost_peer_is_replaced_with_a_warning_about_a_small_disk(make_pool: MakePool) -> None:
    pool = make_pool(3, "namespaces").start().form(2)
    first, second = (disk(peer, "a", 100) for peer in pool.peers[:2])
    fill(pool, f"replica 2 {first} {second}", 40)
    pool[1].kill()
    for pid in pool[1].brick_pids():
        pool[1].kill_process(pid)
    until(lambda: not all(peer["online"] for peer in pool[0].peers()), "the peer is offline")
    shell(pool[2], f"mount -t tmpfs -o size=20m none {pool[1].bricks}/a")
    ran = pool[0].gd2_done("peer", "replace", pool[1].address, pool[2].address, "force")
    assert "does not fit" in " ".join(ran.err.split())


def test_a_removal_is_refused_if_the_other_bricks_lack_room(single: Pool) -> None:
    first, second = (disk(single[0], name, 20) for name in "ab")
    fill(single, f"{first} {second}", 52, MIB // 2)
    assert "cluster.min-free-disk" in refused(single, f"remove-brick v {second} start")


@pytest.mark.long
def test_a_forced_removal_names_the_lack_of_space_and_ends_after_an_add_brick(single: Pool) -> None:
    first, second, third = map(disk, [single[0]] * 3, "abc", (100, 100, 300), strict=False)
    fill(single, f"{first} {second}", 130)
    done(single, "set v user.careful-migration off")
    assert "cluster.min-free-disk" in refused(single, f"remove-brick v {second} start")
    forced = single[0].gd2("volume", "remove-brick", "v", second, "start", "force", "--wait")
    assert "does not fit" in " ".join(forced.err.split())
    commit = single[0].gd2("volume", "remove-brick", "v", second, "commit")
    assert commit.code and "space" in commit.err
    done(single, f"remove-brick v {second} stop")
    done(single, f"add-brick v {third}")
    again = single[0].gd2("volume", "remove-brick", "v", second, "start", "--wait")
    assert " fit " not in again.out + again.err
    if again.code:
        # GlusterFS allocates a file on the full first brick before it looks for space. This is
        # the remedy that the manual gives among the rarer faults.
        commit = single[0].gd2("volume", "remove-brick", "v", second, "commit")
        assert commit.code and "space" in commit.err, (again, commit)
        done(single, f"remove-brick v {second} stop")
        done(single, f"remove-brick v {second} start --wait")
    done(single, f"remove-brick v {second} commit")
    files = single.mount("v").path.iterdir()
    assert [len(file.read_bytes()) for file in files] == [MIB] * 130


def test_the_holes_of_a_dispersed_volume_count_before_and_during_a_refill(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3, "namespaces").start().form()
    peer, bricks = pool[0], [disk(each, "a", 40) for each in pool.peers]
    fill(pool, f"disperse 3 redundancy 1 {' '.join(bricks)}", 2, length=60 * MIB)
    mount = pool.mount("v")
    os.link(mount.path / "0", mount.path / "link")
    done(pool, "heal v --wait")
    assert "would need 60 MiB, and its disk has 40 MiB" in done(pool, "check v --wait")
    health_says(peer, "REFILL_TOO_LARGE", "holes")
    os.truncate(mount.path / "1", MIB)
    done(pool, "heal v --wait")
    assert "refilled" not in done(pool, "check v --wait")
    healthy(peer)

    os.truncate(mount.path / "1", 60 * MIB)
    done(pool, "heal v --wait")
    replace = f"replace-brick v {bricks[2]} {disk(pool[2], 'b', 40)} commit"
    assert "holes" in refused(pool, replace)
    done(pool, f"{replace} force")
    health_says(peer, "HEAL_STUCK", "holes")
    until(lambda: [r["size"] for r in peer.get("/v1/refills")] == [60 * MIB], "holes are counted")


def test_a_new_disk_adds_space_although_it_has_an_older_disk_s_device_number(single: Pool) -> None:
    peer, at = single[0], single[0].bricks
    shell(
        peer,
        f"cd {at}; for d in a b; do mkdir $d; truncate -s 400M $d.img; mkfs.xfs -q $d.img; done",
    )
    one, other = (shell(peer, f"losetup -f --show {at}/{name}.img") for name in "ab")
    try:
        shell(peer, f"mount {one} {at}/a")
        fill(single, peer.brick("a/brick"), 1)
        size = peer.get("/v1/capacity")["volumes"][0]["size"]["capacity"]
        done(single, "stop v")
        peer.kill()
        shell(peer, f"umount {at}/a; dd if={one} of={other} bs=1M; mkfs.xfs -qf {one}")
        shell(peer, f"mount {other} {at}/a; mount {one} {at}/b")
    finally:
        shell(peer, f"losetup -d {one} {other}")  # This takes effect when they are unmounted.
    peer.start().ready()
    done(single, "start v")
    mount = single.mount("v")

    def sizes() -> set[int]:
        seen, shown = os.statvfs(mount.path), peer.get("/v1/capacity")["volumes"][0]["size"]
        return {seen.f_blocks * seen.f_frsize, shown["capacity"]}

    for brick in ("b/brick", "a/second"):
        done(single, f"add-brick v {peer.brick(brick)}")
        until(lambda: sizes() == {2 * size}, "each disk counts once")


def test_a_second_set_ends_the_warning_until_a_file_grows_on_the_full_one(single: Pool) -> None:
    peer = single[0]
    old, new = (disk(peer, name, 50) for name in "ab")
    fill(single, old, 46)
    health_says(peer, "BRICK_FULL", "92 % used")
    root = single.mount("v").path
    assert "no rebalance is needed" in done(single, f"add-brick v {new}")
    until(lambda: os.statvfs(root).f_bavail * os.statvfs(root).f_frsize > 40 * MIB, "df grows")
    files = {f"new{number}": os.urandom(MIB) for number in range(20)}
    for name, data in files.items():
        (root / name).write_bytes(data)
    healthy(peer)
    assert peer.get("/v1/jobs") == []

    with (root / "0").open("ab") as file:
        file.write(os.urandom(2 * MIB))
    health_says(peer, "BRICK_FULL", "96 % used")
    assert "gd2 volume rebalance v start" in peer.gd2("health").prose
    assert all((root / name).read_bytes() == data for name, data in files.items())
