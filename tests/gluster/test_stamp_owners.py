"""The start check reads whose directory a brick has, and which bricks that directory knows of."""

import asyncio
import os
import uuid
from pathlib import Path
from types import SimpleNamespace

import pytest
from memory_store import MemoryStore
from msgspec.structs import replace

from gd2raft import mount_table
from gd2raft.core import model
from gd2raft.core.kv import Commit, Put
from gd2raft.core.pool.feature_levels import FEATURE_LEVEL
from gd2raft.core.restored_bricks import generations
from gd2raft.core.restored_bricks.brick_lists import BrickList
from gd2raft.core.restored_bricks.generations import Memory, Stamp
from gd2raft.core.volumes.brick_layout import STAMP
from gd2raft.gluster.restored_bricks import brick_list_file, search, stamp_file
from gd2raft.gluster.restored_bricks.exchange import Exchange
from gd2raft.gluster.restored_bricks.start_check import OUTDATED, StartCheck
from gd2raft.process.specs import ProcessStatus, Refusal
from gd2raft.queries.kind import Answered

pytestmark = pytest.mark.root

VOLUME_ID = uuid.UUID(int=1)
OTHER = model.Brick(id="other", peer_id="b", path="/b", index=1)
EXPORTED_AT = 50


def stamp(brick_id: str) -> Stamp:
    return Stamp(brick=brick_id).started(f"{brick_id}-run", 0).advanced(at=1, source=False, port=0)


def brick_with(directory: Path, found: Stamp | None) -> model.Brick:
    path = directory / "brick"
    (path / STAMP).parent.mkdir(parents=True)
    (path / "file").touch()
    os.setxattr(path, "trusted.glusterfs.volume-id", VOLUME_ID.bytes)
    if found is not None:
        stamp_file.write(str(path), found)
    return model.Brick(id="own", peer_id="a", path=str(path), index=0)


def volume_of(*bricks: model.Brick) -> model.Volume:
    subvols = tuple(
        model.Subvolume(type=model.SubvolumeType.DISTRIBUTE, bricks=(brick,)) for brick in bricks
    )
    state = model.VolumeState.STARTED
    return model.Volume(
        id=str(VOLUME_ID), name="v", state=state, username="", password="", subvols=subvols
    )


def refusal_of(state: Path, brick: model.Brick, other: model.Brick = OTHER) -> str:
    """Start the brick of a distribute volume in a restored pool, and return why it is refused."""

    async def stay_silent(*_: object) -> Answered:
        return Answered(error="down")

    async def start() -> str:
        store = MemoryStore()
        cluster = model.Cluster(id="pool", feature_level=FEATURE_LEVEL, restored_at=EXPORTED_AT)
        records = {
            model.CLUSTER: cluster,
            model.volume_key("v"): volume_of(brick, other),
            model.brick_key("a", brick.path): model.BrickClaim(volume="v", brick=brick.id),
        }
        puts = tuple(Put(key, model.dump(record)) for key, record in records.items())
        await store.commit(Commit(put=puts), timeout_s=1)
        context = SimpleNamespace(
            peer_id="a",
            state_dir=state,
            view=lambda: model.View(store),
            processes=SimpleNamespace(
                status=lambda key: ProcessStatus(key=key), port_of=lambda key: 0
            ),
        )
        start_check = StartCheck(context)
        start_check.exchange = Exchange(start_check.bricks, stay_silent)
        try:
            await start_check.admit(brick.path)
        except Refusal as refusal:
            return refusal.cause
        finally:
            await start_check.bricks.close()
        return ""

    return asyncio.run(start())


def owner_on_disk(brick: model.Brick) -> str:
    return stamp_file.latest(Path(brick.path, STAMP))[1].brick


@pytest.mark.parametrize(
    "found",
    [stamp("own"), None, stamp("of-another-volume")],
    ids=["stored by 1.2.0", "taken over from glusterd", "a clone or a reused brick"],
)
def test_a_brick_starts_as_before(tmp_path: Path, found: Stamp | None) -> None:
    brick = brick_with(tmp_path, found)
    assert refusal_of(tmp_path, brick) == ""
    assert owner_on_disk(brick) == "own"


def test_a_clone_starts_from_a_snapshot_that_has_the_stamp_of_its_source(tmp_path: Path) -> None:
    brick = brick_with(tmp_path, stamp("of-another-volume"))
    stamp_file.remember(tmp_path, "own", Memory(last=stamp("own").own))
    assert refusal_of(tmp_path, generations.rewritten(brick)) == ""
    assert owner_on_disk(brick) == "own"


def test_a_restored_snapshot_starts_although_the_brick_has_run_since(tmp_path: Path) -> None:
    at_snapshot = stamp("own")
    brick = brick_with(tmp_path, at_snapshot)
    later = at_snapshot.started("later-run", 0).advanced(at=2, source=False, port=0)
    stamp_file.remember(tmp_path, "own", Memory(last=later.own))
    restored = generations.rewritten(brick)
    assert refusal_of(tmp_path, restored) == ""
    on_disk = stamp_file.latest(Path(brick.path, STAMP))[1]
    assert (on_disk.brick, on_disk.own.epoch) == ("own", restored.epoch)


def test_the_directory_of_another_brick_neither_starts_nor_loses_its_stamp(tmp_path: Path) -> None:
    brick = brick_with(tmp_path, stamp("other"))
    for record in (brick, generations.rewritten(brick), generations.emptied(brick)):
        assert refusal_of(tmp_path, record) == "it has the directory of brick b:/b"
    assert owner_on_disk(brick) == "other"


@pytest.mark.parametrize(
    ("peer_id", "at_other_place", "starts"),
    [
        ("a", stamp("own"), True),
        ("a", stamp("other"), False),
        ("a", stamp("former"), False),
        ("a", None, False),
        ("b", stamp("own"), False),
    ],
    ids=["exchanged", "a copy", "a former brick", "a missing disk", "another server"],
)
def test_only_distribute_bricks_of_one_peer_start_in_exchanged_places(
    tmp_path: Path, peer_id: str, at_other_place: Stamp | None, starts: bool
) -> None:
    brick = brick_with(tmp_path, stamp("other"))
    other = replace(
        brick_with(tmp_path / "other", at_other_place), id="other", peer_id=peer_id, index=1
    )
    assert (refusal_of(tmp_path, brick, other) == "") == starts
    assert owner_on_disk(brick) == "other"
    assert stamp_file.recall(tmp_path, "own") == Memory()
    for kind in (model.SubvolumeType.REPLICATE, model.SubvolumeType.DISPERSE):
        subvols = (model.Subvolume(type=kind, bricks=(brick, other)),)
        redundant = replace(volume_of(brick), subvols=subvols)
        assert generations.interchangeable(redundant, brick, "other") is None


def test_a_former_brick_does_not_start_in_place_of_one_that_has_run(tmp_path: Path) -> None:
    brick = brick_with(tmp_path, stamp("former"))
    stamp_file.remember(tmp_path, "own", Memory(last=stamp("own").own))
    assert refusal_of(tmp_path, brick) == "it has the directory of a former brick"


@pytest.mark.parametrize(
    ("change", "refusal"),
    [
        ({}, OUTDATED),
        ({"revision": EXPORTED_AT}, ""),
        ({"volume": "source-of-a-clone"}, ""),
        ({"pool": "pool"}, ""),
    ],
    ids=["after the export", "before the export", "of another volume", "of this pool"],
)
def test_only_a_later_list_of_other_bricks_holds_a_restored_volume(tmp_path, change, refusal):
    brick = brick_with(tmp_path, stamp("own"))
    subvols = volume_of(brick, replace(OTHER, id="successor")).subvols
    later = BrickList(
        volume=str(VOLUME_ID), pool="former", revision=EXPORTED_AT + 1, at=1, subvols=subvols
    )
    brick_list_file.update(brick.path, replace(later, **change))
    assert refusal_of(tmp_path, brick) == refusal


def test_a_moved_disk_is_found_below_its_new_mount_point(tmp_path: Path) -> None:
    found_at = brick_with(tmp_path, stamp("own")).path
    mounts = [mount_table.Mount("7:0", "/", str(tmp_path), "xfs", "/dev/loop0", "")]

    def paths(brick: model.Brick) -> list[str]:
        claim = model.BrickClaim(volume="v", brick=brick.id)
        wanted = [search.Missing(volume_of(brick), brick, claim)]
        return [directory.path for directory in asyncio.run(search.find(mounts, wanted))]

    assert paths(replace(OTHER, id="own", path="/bricks/b1/brick")) == [found_at]
    assert paths(replace(OTHER, path="/bricks/b1/brick")) == []
