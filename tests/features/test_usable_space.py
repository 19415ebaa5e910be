"""The overview's space is what users can fill."""

import pytest
from msgspec.structs import replace
from pool_kit import Pool

from gd2raft.core.volumes.brick_facts import SizeInfo
from gd2raft.features.capacity.usable import usable_space

pytestmark = pytest.mark.fast


@pytest.mark.parametrize(
    ("layout", "free"),
    [
        ({"a": ("x", "replica"), "gluster_shared_storage": ("system", "replica")}, 400),
        ({"a": ("x", "replica"), "b": ("x", "replica")}, 400),
        ({"a": ("x", "disperse"), "b": ("x", "replica")}, 400),
        ({"a": ("x", "disperse"), "b": ("y", "replica")}, 1200),
    ],
)
def test_copies_shared_disks_and_shared_storage_add_no_space(
    layout: dict[str, tuple[str, str]], free: int
) -> None:
    pool, volumes, disks = Pool(3), [], {}
    for name, (disk, kind) in layout.items():
        volume = pool.volume(name[0], *(f"node{n}:/{name}" for n in (1, 2, 3)), **{kind: 3})
        volumes.append(replace(volume, name=name))
        disks |= {brick.id: (brick.peer_id, disk) for brick in volume.bricks()}
    sizes = dict.fromkeys(disks, SizeInfo(capacity=1000, used=590, free=410))
    assert usable_space(volumes, sizes, disks).free == free


def test_blocks_that_are_reserved_for_root_are_not_used_space() -> None:
    volume = Pool(3).volume("v", *(f"node{n}:/v" for n in (1, 2, 3)), replica=3)
    volume = replace(volume, options={"storage.reserve": "0"})
    disk = SizeInfo(capacity=1000, used=20, free=800)
    assert usable_space([volume], {brick.id: disk for brick in volume.bricks()}, {}).used == 20
