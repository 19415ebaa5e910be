"""The mover trusts a file only if every brick of its set shows the same one."""

import contextlib
import stat
from collections.abc import Iterator

import pytest
from memory_volume_kit import FILE_MODE, Inode, MemoryVolume
from msgspec.structs import replace

from gd2raft.brick import marks
from gd2raft.brick.marks import LINK_TO
from gd2raft.core.copies.entries import MOVING
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.migration import copies, link_files
from gd2raft.migration.connection import Postponed
from gd2raft.migration.copies import LINK_MODE, Copies, Name, Unhealed
from gd2raft.sunrpc.brick_access import Lock
from gd2raft.sunrpc.brick_files import Status

pytestmark = pytest.mark.fast

NAME = Name(ROOT_GFID, b"file")
FILE = Inode(FILE_MODE, b"data", (12, 34))
SOUND = Status("gfid", FILE_MODE, 12, 34, 4, 1, 0, 0, 0, {})


@pytest.fixture
def volume(tmp_path, monkeypatch) -> MemoryVolume:
    return MemoryVolume(tmp_path, monkeypatch, width=3)


def on_source(volume: MemoryVolume, gfid: str) -> Copies:
    return Copies(volume.connect().sets[0], gfid, contextlib.ExitStack())


def test_a_difference_on_one_brick_needs_healing(volume):
    file = on_source(volume, "gfid")
    assert file.require_healthy([SOUND] * 3) == [SOUND] * 3
    differences = {
        "gfid": "other",
        "mode": LINK_MODE,
        "uid": 0,
        "gid": 0,
        "size": 0,
        "names": 2,
        "values": {marks.EC_VERSION: b"\1"},
    }
    odd_ones = [SOUND._replace(**{field: value}) for field, value in differences.items()]
    corrupted = SOUND._replace(values={"trusted.bit-rot.bad-file": b"1"})
    for odd_one in (*odd_ones, corrupted, None):
        with pytest.raises(Unhealed):
            file.require_healthy([SOUND, SOUND, odd_one])
    with pytest.raises(Postponed, match="renamed or deleted"):
        file.require_healthy([SOUND._replace(gfid="other"), None, None])


def test_an_arbiter_may_lack_the_data_and_nothing_else(volume):
    file = on_source(volume, "gfid")
    file.set.infos[2] = replace(file.set.infos[2], is_arbiter=True)
    empty = SOUND._replace(size=0)
    assert file.require_healthy([SOUND, SOUND, empty])
    for statuses in ([SOUND, empty, empty], [SOUND, SOUND, empty._replace(uid=0)]):
        with pytest.raises(Unhealed):
            file.require_healthy(statuses)


def test_a_name_counts_only_if_it_stands_for_the_file_on_every_brick(volume):
    file = on_source(volume, volume.add_file(FILE, NAME))
    assert file.has(NAME) and not on_source(volume, ROOT_GFID).has(NAME)
    names = volume.bricks[2].names
    names[Name(ROOT_GFID, b"renamed")] = names.pop(NAME)
    assert not file.has(NAME) and file.healthy()
    with pytest.raises(Unhealed):
        file.healthy(NAME)


def test_a_users_setgid_and_sticky_bits_are_no_flags_without_an_address():
    address = {LINK_TO: b"v-set-01\0"}
    assert copies.is_flagged(SOUND._replace(mode=FILE_MODE | MOVING, values=address))
    assert not copies.is_flagged(SOUND._replace(mode=FILE_MODE | MOVING))
    assert not copies.is_flagged(SOUND._replace(mode=FILE_MODE | stat.S_ISVTX, values=address))


def test_a_dispersed_file_has_the_size_that_it_records_and_one_lock(tmp_path, monkeypatch):
    volume = MemoryVolume(tmp_path, monkeypatch, width=3, fragments=2)
    file = on_source(volume, volume.add_file(FILE, NAME))
    assert copies.file_size(file.healthy()[0]) == len(FILE.data)
    assert {lock for _, lock in file.file_locks()} == {Lock(volume.source.name, file.gfid)}


def test_a_deletion_that_hangs_ends_the_worker(volume, monkeypatch):
    @contextlib.contextmanager
    def killed_after(seconds: int) -> Iterator[None]:
        volume.calls.append(f"alarm in {seconds}")
        yield
        volume.calls.append("alarm off")

    monkeypatch.setattr(copies, "killed_after", killed_after)
    on_source(volume, volume.add_file(FILE, NAME)).unlink(NAME)
    assert volume.calls == [f"alarm in {copies.UNLINK_S}", "unlink", "alarm off"]


def test_a_link_file_is_removed_from_the_bricks_that_have_it_unless_its_name_is_busy(
    volume, monkeypatch
):
    monkeypatch.setattr(link_files, "LOCK_S", 0)
    gfid = volume.add_file(FILE, NAME)
    volume.target.bricks[0].remove(NAME)
    connection = volume.connect()
    rename = Lock(link_files.RENAME_DOMAIN, *NAME)
    creation = Lock(volume.target.name, *NAME)
    for each, lock in ((volume.source, rename), (volume.target, rename), (volume.target, creation)):
        each.bricks[1].held_by_clients = {lock}
        with pytest.raises(Postponed):
            link_files.remove(connection, connection.sets[1], connection.sets[0], NAME)
        each.bricks[1].held_by_clients = set()
    link_files.remove(connection, connection.sets[1], connection.sets[0], NAME)
    assert not volume.target.inodes(gfid)


def test_an_empty_file_is_no_link_file_without_both_the_mode_and_the_address(volume):
    gfid = volume.add_file(FILE, NAME)
    connection = volume.connect()
    for fields in ({"mode": FILE_MODE}, {"mode": LINK_MODE, "values": {}}):
        volume.target.change(gfid, **fields)
        link_files.remove(connection, connection.sets[1], connection.sets[0], NAME, copy_of=gfid)
        assert len(volume.target.inodes(gfid)) == 3
