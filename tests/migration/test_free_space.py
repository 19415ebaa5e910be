"""A rebalance weighs the free space of two sets as GlusterFS's process does."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from memory_volume_kit import FILE_MODE, Inode, MemoryVolume, SilentReporter
from msgspec.structs import replace

from gd2raft.core.volumes.jobs import How
from gd2raft.migration import mover
from gd2raft.migration.brick_walk import BrickFile
from gd2raft.migration.copies import Name
from gd2raft.migration.layouts import HASHES, NONE

pytestmark = pytest.mark.fast

GIB = 1 << 30


@pytest.mark.parametrize(("source_free_gib", "moves"), [(20, True), (60, False)])
def test_a_large_file_moves_unless_its_new_set_gets_fuller_than_the_old_one_is(
    tmp_path, monkeypatch, source_free_gib, moves
):
    volume = MemoryVolume(tmp_path, monkeypatch)
    for brick in volume.bricks:
        brick.total_bytes = 100 * GIB
    for brick in volume.source.bricks:
        brick.used_bytes = (100 - source_free_gib) * GIB
    for brick in volume.target.bricks:
        brick.used_bytes = 10 * GIB
    name = Name(volume.add_directory(b"d", [NONE, range(HASHES)]), b"image")
    gfid = volume.add_file(Inode(FILE_MODE, b"data"), name)
    status = SimpleNamespace(st_mode=FILE_MODE, st_nlink=2, st_ctime=0, st_blocks=40 * GIB // 512)
    file = BrickFile(b"/d/image", name, gfid, status)
    monkeypatch.setattr(mover, "walk", lambda _: [(file, 0.0)])
    connection = volume.connect(how=How.PLAIN)
    connection.sets[0].infos = [replace(info, path="/brick") for info in connection.sets[0].infos]
    mover.Mover(connection, SilentReporter()).run()
    assert (volume.source.get(name) is None) == moves
