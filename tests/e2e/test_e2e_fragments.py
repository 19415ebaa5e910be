"""The fragments of a dispersed volume survive a power cut, and renames during a second outage."""

import os
import signal
import struct
from functools import partial
from pathlib import Path

import pytest
from kit import stale_copies as copies
from kit.backups import findings, power_off, set_option
from kit.crashes import is_settled
from kit.pool import MakePool
from kit.signatures import SIGNATURE, signed_copy

from bench.integrity import disks
from bench.integrity.cell import DAMAGED, Cell, Rendezvous
from bench.integrity.pool import PEERS, Pool, pools
from bench.integrity.volume_types import TYPES
from bench.rig import machine
from bench.rig.mounts import connected_bricks
from bench.rig.waiting import until
from gd2raft.brick import bitrot, heal_index, marks
from gd2raft.brick.tree import gfid_of
from gd2raft.core.copies.entries import RANGE_BYTES
from gd2raft.core.volumes.brick_layout import HELD, INDEX, handle_of, is_entry
from gd2raft.durable_files import create_durably
from gd2raft.gluster.fragments import on_disk

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]


class Overwritten:
    """A volume whose first brick has not stored the latest bytes of any file but "sound"."""

    def __init__(self, pool: Pool) -> None:
        pool.create(kind := TYPES["disperse21"], sets=1)
        self.pool, self.volume = pool, kind.name
        self.cell = Cell(kind, [pool], Rendezvous(1), victim=0)
        pool.gluster("volume", "set", self.volume, "disperse.background-heals", "0")
        pool.gluster("volume", "heal", self.volume, "disable")
        pool.clients.until_connected(mount := pool.fresh_mount(self.volume))
        root, sizes = pool.client.path(mount), [600] * 6 + [3 * RANGE_BYTES]
        places = map(pool.locate, pool.bricks_of(self.volume))
        self.brick, _, self._survivor = (pool.hosts[at].path(path) for at, path in places)
        self.wanted = {f"f{number}": os.urandom(size) for number, size in enumerate(sizes)}
        self.lost = list(self.wanted)
        self.wanted["sound"] = os.urandom(3 * RANGE_BYTES)
        for name, content in self.wanted.items():
            (root / name).write_bytes(content[:-500] + bytes(500) if name in self.lost else content)
        until(self._is_unmarked, "no mark is left")
        pool.write_back([0], disks.BRICKS)
        self._overwrite(root, self.lost[3:])
        create_durably(self.brick.with_name("other"), b"This commits the file system's log.")
        self._overwrite(root, self.lost[:3])  # Without wsync, these lose their change times too.
        self._fragments = {name: (self.brick / name).read_bytes() for name in self.wanted}
        pool.clients.unmount(mount)

    def _overwrite(self, root: Path, names: list[str]) -> None:
        for name in names:
            with (root / name).open("r+b") as file:
                file.write(self.wanted[name])
        until(self._is_unmarked, "no mark is left")

    def _is_unmarked(self) -> bool:
        return not any(map(is_entry, os.listdir(self.brick / INDEX)))

    def cut_power(self, *peers: int) -> None:
        self.pool.cut_power(peers)
        for peer in peers:
            self.pool.reset_connections(peer)

    def boot(self, *peers: int) -> Path:
        self.pool.boot(peers)
        self.pool.clients.until_connected(mount := self.pool.fresh_mount(self.volume))
        return self.pool.client.path(mount)

    def stale(self) -> list[str]:
        return [n for n, data in self._fragments.items() if (self.brick / n).read_bytes() != data]

    def outdated(self) -> list[str]:
        own, other, version = self.brick, self._survivor, marks.fragment_version
        return [n for n in self.wanted if version(f"{own}/{n}")[0] != version(f"{other}/{n}")[0]]


def test_only_the_stale_fragments_of_a_crashed_brick_are_outdated_before_it_serves(
    tmp_path: Path,
) -> None:
    with pools(tmp_path, [PEERS], disks.XFS_WITHOUT_WSYNC) as (pool,):
        files = Overwritten(pool)
        for _ in range(2):  # The second cut must not undo the marks.
            files.cut_power(0)
            root = files.boot(0)
            assert files.outdated() == files.stale() == files.lost
            assert [n for n, data in files.wanted.items() if (root / n).read_bytes() != data] == []
        assert pool.gd2("peer", "ok-to-stop", pool.hosts[1].name, check=False).returncode

        pool.gluster("volume", "heal", files.volume, "enable")
        until(lambda: not pool.problems(files.volume), "the volume is healthy", 120, every=1)
        assert files.outdated() == files.stale() == []


def test_no_fragment_is_outdated_on_the_word_of_a_brick_that_crashed_too(tmp_path: Path) -> None:
    with pools(tmp_path, [PEERS], disks.XFS) as (pool,):
        files = Overwritten(pool)
        files.cut_power(0, 1)
        pool.power_up([1])
        until(lambda: online(pool, files.volume) == 2, "the second brick serves again", 60, every=1)
        files.boot(0)
        assert (files.outdated(), files.stale()) == ([], files.lost)
        pool.gluster("volume", "heal", files.volume, "enable")
        assert DAMAGED in {finding.code for finding in files.cell.settle(until=DAMAGED)}


def undo_renames_during_a_refill(pool: Pool, owner: int):
    """Return the volume's name, each file's bytes, the crashed brick and the new one."""
    pool.create(kind := TYPES["disperse21"], sets=1)
    pool.stop_spinning(name := kind.name)
    pool.gluster("volume", "set", name, "disperse.background-heals", "0")
    pool.clients.until_connected(mount := pool.fresh_mount(name))
    root, wanted = pool.client.path(mount), {n: os.urandom(5000) for n in range(12)}
    directories = [f"{side}{number}" for number in wanted for side in ("old", "new")]
    for directory in directories:
        (root / directory).mkdir()
    for number, content in wanted.items():
        (root / f"old{number}/file").write_bytes(content)
        os.chown(root / f"old{number}/file", owner, owner)
    pool.gluster("volume", "heal", name, "disable")
    change = pool.bricks_of(name)[1], *pool.new_bricks(name, range(1, 2), "new")
    pool.gluster("volume", "replace-brick", name, *change, "commit", "force")
    pool.clients.unmount(mount)
    pool.clients.until_connected(mount := pool.fresh_mount(name))
    root = pool.client.path(mount)
    crashed, new, _ = (pool.hosts[at].path(p) for at, p in map(pool.locate, pool.bricks_of(name)))
    for directory in ("", *directories):
        until(partial(os.getxattr, root / directory, "trusted.ec.heal"), "its names are healed")
    assert [file.stat().st_size for file in new.glob("old*/file")] == [0] * len(wanted)
    before = marks.fragment_version(last := str(new / directories[-1]))
    machine.kill(pool.hosts[0], pool.daemon_pids(pool.hosts[0]))  # It would sync the disk.
    pool.write_back([0], disks.BRICKS)
    for number in wanted:
        (root / f"old{number}/file").rename(root / f"new{number}/file")
    until(lambda: marks.fragment_version(last) != before, "the client has stored the versions")
    pool.clients.unmount(mount)
    pool.cut_power([0])
    pool.reset_connections(0)
    pool.boot([0])
    assert {marks.fragment_dirty(str(new / each)) for each in directories} == {(0, 0)}

    pool.gluster("volume", "heal", name, "enable")
    return name, wanted, crashed, new


def test_unhealed_files_whose_renames_a_crash_undid_are_healed_before_their_directories(
    tmp_path: Path,
) -> None:
    with pools(tmp_path, [PEERS], disks.XFS_WITHOUT_WSYNC) as (pool,):
        name, wanted, crashed, _ = undo_renames_during_a_refill(pool, owner=0)
        until(lambda: not list(crashed.glob("old*/file")), "the directories are healed", 90)
        until(
            lambda: {f.code for f in pool.problems(name)} <= {DAMAGED},
            "it is checked",
            120,
            every=1,
        )
        pool.gd2("volume", "repair", name, "--wait")  # The check can precede the marks.
        pool.clients.until_connected(mount := pool.fresh_mount(name))
        root = pool.client.path(mount)
        assert {number: (root / f"new{number}/file").read_bytes() for number in wanted} == wanted


@pytest.mark.long
def test_fragments_whose_owner_cannot_be_healed_are_kept_and_the_known_remedy_works(tmp_path):
    with pools(tmp_path, [PEERS], disks.XFS_WITHOUT_WSYNC) as (pool,):
        name, wanted, crashed, new = undo_renames_during_a_refill(pool, owner=1000)

        def has_data() -> bool:
            # The daemon starts no pass after its check has found the damage, but GlusterFS does.
            pool.gluster("volume", "heal", name, check=False)
            return all(file.stat().st_size for file in new.glob("new*/file"))

        until(has_data, "data is healed", 90, every=3)
        until(lambda: DAMAGED in {f.code for f in pool.problems(name)}, "checked", 120, every=1)
        assert [file.stat().st_uid for file in crashed.glob("old*/file")] == [1000] * len(wanted)

        pool.gd2("volume", "repair", name, "--wait", check=False)  # It leaves the old names.
        pool.clients.until_connected(mount := pool.fresh_mount(name))
        for number in wanted:
            file = pool.client.path(mount) / f"new{number}/file"
            (copy := file.with_name("copy")).write_bytes(file.read_bytes())
            os.chown(copy, 1000, 1000)
            copy.rename(file)
        pool.gd2("volume", "reset-brick", name, pool.bricks_of(name)[0], "refill", "accept-loss")
        until(lambda: {f.code for f in pool.problems(name)} <= {DAMAGED}, "healed", 90, every=1)
        pool.gd2("volume", "check", name, "--deep", "--wait")
        pool.clients.until_connected(mount := pool.fresh_mount(name))
        for number, content in wanted.items():
            file = pool.client.path(mount) / f"new{number}/file"
            assert (file.read_bytes(), file.stat().st_uid) == (content, 1000)


def rot(fragment: Path) -> None:
    """Corrupt a fragment, and mark it as the scrubber would."""
    with fragment.open("r+b") as file:
        file.write(b"rot")
    os.setxattr(fragment, bitrot.BAD_FILE, b"1\0")


def test_neither_a_corrupted_nor_a_sparse_file_outdates_a_sound_fragment(tmp_path: Path) -> None:
    with pools(tmp_path, [PEERS], disks.XFS) as (pool,):
        pool.create(kind := TYPES["disperse21"], sets=1)
        pool.gluster("volume", "bitrot", kind.name, "enable")
        pool.clients.until_connected(mount := pool.fresh_mount(kind.name))
        bricks = [pool.hosts[at].path(p) for at, p in map(pool.locate, pool.bricks_of(kind.name))]
        wanted = os.urandom(4 << 20)
        for name in ("rotten", "sparse"):
            (pool.client.path(mount) / name).write_bytes(wanted)
        os.truncate(pool.client.path(mount) / "sparse", 16 << 40)
        until(lambda: all(map(is_settled, bricks)), "no mark is left")
        pool.clients.unmount(mount)
        pool.gluster("volume", "stop", kind.name)  # A brick caches whether a file is bad.
        rot(bricks[0] / "rotten")
        pool.gluster("volume", "start", kind.name)
        pool.write_back([1], disks.BRICKS)
        pool.cut_power([1])
        pool.reset_connections(1)
        pool.boot([1])

        def is_checked() -> bool:
            codes = {finding.code for finding in pool.problems(kind.name)}
            return codes == {DAMAGED, "REFILL_TOO_LARGE"}

        until(is_checked, "the automatic check has found the corrupted fragment", 150, every=2)
        pool.clients.until_connected(mount := pool.fresh_mount(kind.name))
        for name in ("rotten", "sparse"):
            with (pool.client.path(mount) / name).open("rb") as file:
                assert file.read(len(wanted)) == wanted
        assert 512 * (bricks[1] / "sparse").stat().st_blocks < 2 * len(wanted)


def online(pool: Pool, volume: str) -> int:
    return sum(brick["online"] for brick in pool.rest("GET", f"/v1/volumes/{volume}/bricks") or ())


@pytest.mark.parametrize(
    "fault", [pytest.param("lost", marks=pytest.mark.long), "rotten", "unsigned"]
)
def test_a_sound_fragment_that_was_outdated_can_replace_another(
    make_pool: MakePool, fault: str
) -> None:
    pool = make_pool(3).start().form()
    no_heal = {"cluster.disperse-self-heal-daemon": "disable", "disperse.background-heals": "0"}
    root = copies.filled(pool, "v", no_heal, disperse=3)
    pool[0].gd2_done("volume", "bitrot", "v", "enable")
    (root / "large").write_bytes(wanted := os.urandom(50_000))
    bricks = [peer.brick_directory("v") for peer in pool.peers]
    until(lambda: all(map(is_settled, bricks)), "no mark is left")
    on_disk.outdate(str(bricks[0]), [gfid := gfid_of(os.fsencode(bricks[0] / "large"))])
    rot(bricks[2] / "large")
    for name in ("large", handle_of(gfid)) if fault == "lost" else ():
        (bricks[2] / name).unlink()
    for command in ("stop", "start"):  # A brick caches whether a file is bad.
        pool[0].gd2_done("volume", command, "v")
    set_option(pool[0], "v", "cluster.disperse-self-heal-daemon", "enable")

    if fault == "unsigned":  # The corrupted fragment is then compared once the others are aligned.
        os.removexattr(signed_copy({pool[at]: bricks[at] / "large" for at in (0, 1)}), SIGNATURE)
    pool[0].gd2("volume", "check", "v", "--deep", "--wait")
    sources = "--source", ",".join(f"{pool[at].address}:{bricks[at]}" for at in (0, 1))
    pool[0].gd2_done("-y", "volume", "repair", "v", "/large", *sources, "--wait")
    assert (pool.mount("v").path / "large").read_bytes() == wanted


def test_a_delayed_version_and_the_marks_of_special_files_are_healed(make_pool: MakePool) -> None:
    pool = make_pool(3).start().form()
    options = {
        "disperse.other-eager-lock-timeout": "60",
        "performance.enable-least-priority": "off",
    }
    root = copies.filled(pool, "v", options, disperse=3)
    bricks = [peer.brick_directory("v") for peer in pool.peers]
    (root / "dir/quiet").mkdir()
    (root / "other").mkdir()
    (root / "dir/quiet/name").symlink_to("target")
    with pytest.raises(OSError, match="No data"):  # A lock whose last use is a read leaves no mark.
        os.getxattr(root / "dir/quiet", "user.absent")
    power_off(pool[1])
    os.mkfifo(root / "other/pipe")
    for brick in (bricks[0], bricks[2]):  # The repair of 1.0.0 left such a mark.
        link = os.fsencode(brick / "dir/quiet/name")
        os.setxattr(link, marks.EC_DIRTY, struct.pack(">qq", 1, 0), follow_symlinks=False)
        heal_index.add(str(brick), gfid_of(link))
    os.listdir(pool.mount("v").path / "dir/quiet")  # The first client has to unlock it.
    quiet = [str(brick / "dir/quiet") for brick in bricks]
    until(lambda: len(set(map(marks.fragment_version, quiet))) == 2, "one version is behind")
    assert set(map(marks.fragment_dirty, quiet)) == {(0, 0)}

    pool[1].start().ready()
    until(lambda: "stale fragment" in str(pool[0].get("/v1/events")), "the directory is marked", 60)
    until(lambda: all(map(is_settled, bricks)), "no mark is left", 90)
    assert len(set(map(marks.fragment_version, quiet))) == 1
    assert (bricks[1] / "other/pipe").is_fifo()


def acl_for(user: int) -> bytes:
    entries = [(1, 7, -1), (2, 6, user), (4, 0, -1), (16, 6, -1), (32, 0, -1)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)


def test_files_with_acls_are_healed_from_fragments_on_xfs_and_btrfs(tmp_path: Path) -> None:
    acls = {"file": "system.posix_acl_access", "directory": "system.posix_acl_default"}
    with pools(tmp_path, [PEERS], disks.XFS) as (pool,):
        pool.hosts[0].run(["mkdir", "/var/btrfs"])
        disks.Disk(pool.hosts[0], "/var/btrfs", disks.BTRFS).create()
        bricks = [f"{pool.hosts[0].name}:/var/btrfs/v", pool.brick("v", 1), pool.brick("v", 2)]
        pool.gd2("volume", "create", "v", "disperse", "3", *bricks, "accept-power-cut")
        pool.gd2("volume", "start", "v")
        pool.clients.until_connected(mount := pool.fresh_mount("v"))
        root = pool.client.path(mount)
        (root / "file").write_text("contents")
        (root / "directory").mkdir()
        for path, name in acls.items():
            os.setxattr(root / path, name, acl_for(3000))
        pool.clients.unmount(mount)

        pool.gd2("volume", "replace-brick", "v", bricks[2], pool.brick("new", 2), "commit")
        new = pool.hosts[2].path(f"{disks.BRICKS}/new")
        until(lambda: (new / "file").exists(), "self-heal has begun", 60)
        until(lambda: not pool.problems("v"), "the new brick is filled", 120, every=1)
        for path, name in acls.items():
            assert os.getxattr(new / path, name) == acl_for(3000)
        pool.cut_power([1])
        pool.reset_connections(1)
        root = pool.client.path(pool.fresh_mount("v"))
        assert (root / "file").read_text() == "contents"


def hold(brick: Path) -> None:
    """Link the unhealed files as 1.1.0 did before it started a brick."""
    (brick / HELD).mkdir()
    for gfid in filter(is_entry, os.listdir(brick / INDEX)):
        if (handle := brick / handle_of(gfid)).is_file():
            (brick / HELD / gfid).hardlink_to(handle)


def test_saves_and_deletions_work_under_a_quota_after_a_reboot_while_a_peer_is_dead(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3, "namespaces").start().form()
    copies.filled(pool, "v", disperse=3)
    brick = pool[1].brick_directory("v")
    pool[0].gd2_done("volume", "quota", "v", "enable")
    power_off(pool[2])
    root = pool.mount("v").path
    for name in "abcd":
        (root / name).write_text("old")
    handles = [brick / handle_of(gfid_of(os.fsencode(brick / name))) for name in "abcd"]
    until(lambda: marks.fragment_version(str(brick / "d"))[0], "the client has stored the versions")
    os.listdir(pool.mount("v").path)  # The first client has to unlock it.
    pool[1].kill(signal.SIGTERM)
    power_off(pool[1])
    hold(brick)
    assert any((brick / HELD).iterdir())
    pool[1].start().ready()
    until(lambda: not any((brick / HELD).iterdir()), "the holds have been released", 60)

    root = pool.mount("v").path
    for saved, deleted in ("ab", "cd"):
        (root / "draft").write_text(saved)
        (root / "draft").rename(root / saved)
        (root / deleted).unlink()
    assert copies.files(pool.mount("v").path) == copies.OLD | {"a": "a", "c": "c"}
    assert not any(handle.exists() for handle in handles)


def test_the_holds_of_1_1_0_last_until_renamed_fragments_have_their_new_names(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3).start().form()
    no_heal = {"cluster.disperse-self-heal-daemon": "disable", "disperse.background-heals": "0"}
    root = copies.filled(pool, "v", no_heal, disperse=3)
    first, second, directory = pool[1], pool[2], root / "dir"
    wanted = {f"f{number}": os.urandom(5000) for number in range(12)}

    (root / "new").mkdir()
    power_off(first)
    until(lambda: connected_bricks(root) == 2, "the client has lost the first brick")
    for name, content in {**wanted, "gone": b"x"}.items():
        (directory / name).write_bytes(content)
    first.start().ready()
    until(lambda: connected_bricks(root) == 3, "the first brick has returned")
    os.getxattr(directory, "trusted.ec.heal")
    assert (first.brick_directory("v") / "dir/f0").stat().st_size == 0

    power_off(second)
    until(lambda: connected_bricks(root) == 2, "the client has lost the second brick")
    brick = second.brick_directory("v")
    gone = brick / handle_of(gfid_of(os.fsencode(brick / "dir/gone")))
    for name in wanted:
        (directory / name).rename(root / "new" / name)
    (directory / "gone").unlink()
    hold(brick)
    second.start().ready()
    until(lambda: connected_bricks(root) == 3, "the second brick has returned")
    os.getxattr(directory, "trusted.ec.heal")
    assert not (brick / "dir/f0").exists()
    set_option(pool[0], "v", "cluster.disperse-self-heal-daemon", "enable")

    until(lambda: not any((brick / HELD).glob("*")), "the holds have been released", 120)
    until(lambda: all(f["severity"] == "info" for f in findings(pool[0]).values()), "healthy", 120)
    fresh = pool.mount("v").path / "new"
    assert {name: (fresh / name).read_bytes() for name in wanted} == wanted
    assert {file.stat().st_nlink for file in (brick / "new").iterdir()} == {2}
    assert not gone.exists()
