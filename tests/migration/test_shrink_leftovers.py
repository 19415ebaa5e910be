"""A shrink counts what our mover cannot see or move, so that GlusterFS's process takes it."""

import os
import stat
import struct
import uuid

import pytest
from memory_volume_kit import FILE_MODE, Inode, MemoryVolume, SilentReporter
from msgspec.structs import replace

from gd2raft.brick import marks, tree
from gd2raft.brick.marks import LINK_TO
from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.migration import mover
from gd2raft.migration.brick_walk import BrickDirectory, BrickFile, walk
from gd2raft.migration.copies import LINK_MODE, Name
from gd2raft.migration.layouts import HASHES, NONE
from gd2raft.migration.local_copy import LocalCopy

TOP = BrickDirectory(b"/", ROOT_GFID)


def shrink(volume, monkeypatch, *found, leaving=0) -> SilentReporter:
    """Run the mover of the source's first brick, on which the walk finds these things."""
    monkeypatch.setattr(mover, "walk", lambda _: [(each, 0.0) for each in found])
    connection = volume.connect(leaving=leaving)
    first, *others = connection.sets[0].infos
    connection.sets[0].infos = [replace(first, path="/brick"), *others]
    reporter = SilentReporter()
    mover.Mover(connection, reporter).run()
    return reporter


def file_with_the_mode_of_a_link(volume) -> BrickFile:
    name = Name(volume.add_directory(b"d", [NONE, range(HASHES)]), b"file")
    gfid = str(uuid.UUID(int=1000))
    volume.source.put(gfid, Inode(LINK_MODE), name)
    return BrickFile(b"/d/file", name, gfid, os.stat_result((LINK_MODE, 0, 0, 2, *[0] * 6)))


@pytest.mark.root
def test_the_walk_tells_a_link_file_by_its_address_and_yields_a_directory_first(tmp_path):
    (tmp_path / "d").mkdir()
    for name in ("link", "mine"):
        (tmp_path / "d" / name).touch()
        (tmp_path / "d" / name).chmod(stat.S_ISVTX)
    for path in (tmp_path, *tmp_path.rglob("*")):
        os.setxattr(path, tree.GFID, uuid.uuid4().bytes)
    os.setxattr(tmp_path / "d/link", LINK_TO, b"v-replicate-1\0")
    paths = [found.path for found, _ in walk(str(tmp_path)) if found]
    assert paths == [b"/", b"/d", b"/d/mine"]


@pytest.mark.root
def test_the_walk_skips_the_names_of_glusterfs_only_in_the_root(tmp_path):
    (tmp_path / "d").mkdir()
    for name in (".trashcan", "d/.trashcan", "later"):
        (tmp_path / name).touch()
    for path in (tmp_path, *tmp_path.rglob("*")):
        os.setxattr(path, tree.GFID, uuid.uuid4().bytes)
    paths = [found.path for found, _ in walk(str(tmp_path))]
    assert paths == [b"/", b"/d", b"/d/.trashcan", b"/later"]


@pytest.mark.root
@pytest.mark.parametrize("name", ["grün".encode(), b"not \xff UTF-8"])
def test_a_recorded_hard_link_keeps_the_bytes_of_its_name(tmp_path, name):
    gfid = str(uuid.uuid4())
    handle = tmp_path / handle_of(gfid)
    handle.parent.mkdir(parents=True)
    handle.touch()
    os.setxattr(handle, tree.GFID2PATH + "0", ROOT_GFID.encode() + b"/" + name)
    assert LocalCopy(str(tmp_path), gfid).recorded_names() == [Name(ROOT_GFID, name)]


@pytest.mark.fast
def test_a_file_with_the_mode_1000_is_named_and_left_untouched(tmp_path, monkeypatch):
    volume = MemoryVolume(tmp_path, monkeypatch)
    file = file_with_the_mode_of_a_link(volume)
    reporter = shrink(volume, monkeypatch, file)
    assert (reporter.counts["failures"], reporter.note) == (1, "not moved: '/d/file'")
    assert set(volume.calls) == {"status"}


@pytest.mark.fast
def test_a_link_file_that_has_lost_its_address_is_no_failure(tmp_path, monkeypatch):
    volume = MemoryVolume(tmp_path, monkeypatch)
    file = file_with_the_mode_of_a_link(volume)
    volume.target.put(file.gfid, Inode(FILE_MODE, b"data"), file.name)
    assert shrink(volume, monkeypatch, file).counts["failures"] == 0
    assert volume.target.get(file.name) == Inode(FILE_MODE, b"data")


@pytest.mark.fast
@pytest.mark.parametrize(
    ("fragments", "key", "value", "failures"),
    [
        (1, marks.against("v-client-0"), struct.pack(">III", 0, 0, 1), 1),
        (1, marks.against("v-client-0"), struct.pack(">III", 0, 1, 0), 0),
        (1, marks.against("v-client-2"), struct.pack(">III", 0, 0, 1), 0),
        (1, marks.AFR_DIRTY, struct.pack(">III", 0, 0, 1), 0),
        (2, marks.EC_VERSION, struct.pack(">QQ", 1, 1), 1),
        (2, marks.EC_VERSION, struct.pack(">QQ", 0, 1), 0),
        (2, marks.EC_DIRTY, struct.pack(">QQ", 1, 1), 1),
    ],
    ids=["names", "metadata", "other brick", "busy", "version", "metadata version", "dead client"],
)
def test_a_directory_counts_as_a_failure_only_if_this_brick_has_missed_names(
    tmp_path, monkeypatch, fragments, key, value, failures
):
    volume = MemoryVolume(tmp_path, monkeypatch, width=3, fragments=fragments)
    volume.source.bricks[1].inodes[ROOT_GFID].values[key] = value
    assert shrink(volume, monkeypatch, TOP).counts["failures"] == failures
    assert shrink(volume, monkeypatch, TOP, leaving=-1).counts["skipped"] == 0


@pytest.mark.fast
def test_a_shrink_asks_for_self_heal_and_walks_a_healed_directory_again(tmp_path, monkeypatch):
    volume = MemoryVolume(tmp_path, monkeypatch)
    values = volume.source.bricks[1].inodes[ROOT_GFID].values
    values[marks.against("v-client-0")] = struct.pack(">III", 0, 0, 1)

    def heal_after_the_first_pass(_call):
        if len(volume.calls) > mover.LOOKS * len(volume.source.bricks):
            values.clear()

    volume.on_call = heal_after_the_first_pass
    reporter = shrink(volume, monkeypatch, TOP)
    assert reporter.waits_for_heal and reporter.counts["failures"] == 0
