"""volume resize records larger bricks in one commit, and leaves the growth to their peers."""

from typing import Any

import pytest
from devices_kit import GIB, device, equipped, free, refused, sized, spaces
from msgspec.structs import replace
from pool_kit import Pool, peer_id

from gd2raft.commands.plan_effects import effects_of
from gd2raft.core import model
from gd2raft.core.storage import devices
from gd2raft.core.storage.placement import MIB

pytestmark = pytest.mark.fast


def created(pool: Pool, **shape: Any) -> Pool:
    assert pool.do("volume-create", None, **sized(**shape)).outcome == "done"
    return pool


def resize(pool: Pool, size: int) -> model.Volume:
    assert pool.do("volume-resize", None, volume="v", size=size).outcome == "done"
    devices.check(pool.view().glance)
    return pool.view().volume("v")


@pytest.mark.parametrize(
    ("shape", "size", "bricks"),
    [
        ({"replica": 3}, 5 * GIB, [5 * GIB] * 3),
        ({"disperse": 3}, 5 * GIB, [2560 * MIB] * 3),
        ({"distribute": 2}, 3 * GIB, [1536 * MIB] * 2),
        ({"replica": 2, "arbiter": 1}, 5 * GIB, [5 * GIB, 5 * GIB, 320 * MIB]),
        ({"replica": 2, "arbiter": 1, "average_file_size": 8192}, 8 * GIB, [8 * GIB, 8 * GIB, GIB]),
    ],
)
def test_each_brick_gets_the_size_that_a_new_volume_would_have(shape, size, bricks):
    volume = resize(created(equipped(), **shape), size)
    assert volume.capacity == size and [brick.size for brick in volume.bricks()] == bricks


def test_sets_of_unequal_size_keep_their_proportions():
    pool = created(equipped(), replica=3)
    pool.do("volume-expand", None, volume="v", size=GIB)
    volume = resize(pool, 6 * GIB)
    assert [subvol.bricks[0].size for subvol in volume.subvols] == [4 * GIB, 2 * GIB]
    assert free(pool) == [4, 4, 4]


def test_a_thin_pool_grows_by_the_snapshot_factor():
    pool = equipped(1, provisioner="lvm", extent=4 * MIB)
    resize(created(pool, snapshot=True, snapshot_reserve_factor=1.5), 4 * GIB)
    assert [(s.size, s.pool, s.metadata) for s in spaces(pool)] == [(4 * GIB, 6 * GIB, 32 * MIB)]


def test_the_space_is_allocated_with_the_new_size_and_the_plan_has_no_effect_on_data():
    pool = created(equipped(), replica=3)
    plan = pool.plan("volume-resize", volume="v", size=3 * GIB)
    assert not plan.before and effects_of(pool.view(), plan) == []
    assert {step.peer_id for step in plan.after[0]} == {peer_id(n) for n in (1, 2, 3)}


def test_repeating_a_resize_only_repeats_the_growth_that_is_missing():
    pool = created(equipped(), replica=3)
    resize(pool, 3 * GIB)
    for number, space in enumerate(spaces(pool)[:2], 1):
        pool.store(devices.space_key(device(number).id, space.brick), replace(space, growing=False))
    plan = pool.plan("volume-resize", volume="v", size=3 * GIB)
    assert [step.peer_id for step in plan.after[0]] == [peer_id(3)]


def test_a_brick_that_has_not_grown_is_replaced_by_one_of_the_new_size():
    pool = created(equipped(4), replica=3)
    pool.do("volume-start", None, volume="v")
    old = next(resize(pool, 3 * GIB).bricks())
    where = {"src_peerid": old.peer_id, "src_brickpath": old.path}
    assert pool.do("volume-replace-brick", None, volume="v", **where).outcome == "done"
    new = devices.space_of(pool.view(), next(pool.view().volume("v").bricks()))
    assert (new.size, new.growing) == (3 * GIB, False) and new.brick != old.id


def test_the_clone_of_a_brick_that_has_not_grown_grows_too():
    pool = created(equipped(1))
    resize(pool, 3 * GIB)
    assert pool.do("volume-clone", None, volume="v", name="w").outcome == "done"
    assert [(space.size, space.growing) for space in spaces(pool)] == [(3 * GIB, True)] * 2


def test_the_clone_of_a_snapshot_has_its_size_and_grows_only_if_it_was_taken_amid_a_resize():
    pool = created(equipped(1, size=20 * GIB))
    pool.do("volume-start", None, volume="v")
    pool.do("snapshot-create", None, volname="v", snapname="before")
    resize(pool, 3 * GIB)
    pool.do("snapshot-create", None, volname="v", snapname="amid")
    for name in ("before", "amid"):
        assert (
            pool.do("snapshot-clone", None, snapshot=name, clonename=f"{name}2").outcome == "done"
        )
    devices.check(pool.view().glance)
    clones = {s.volume: (s.size, s.pool, s.growing) for s in spaces(pool) if s.volume != "v"}
    assert clones == {"before2": (2 * GIB, 2 * GIB, False), "amid2": (3 * GIB, 3 * GIB, True)}


def test_two_bricks_on_one_device_must_fit_together_without_its_missing_space():
    pool = created(equipped(1, short=GIB), distribute=2)
    error = refused(pool, "volume-resize", volume="v", size=9 * GIB + 8192)
    assert error.code == "no-space" and "7 GiB are free" in error.message
    assert resize(pool, 9 * GIB).capacity == 9 * GIB


@pytest.mark.parametrize("size", [2 * GIB - 1, 0, -5])
def test_a_smaller_size_is_refused(size):
    assert (
        refused(created(equipped()), "volume-resize", volume="v", size=size).code == "cannot-shrink"
    )


def test_a_clone_in_the_thin_pool_of_its_source_is_refused():
    pool = created(equipped(1, provisioner="lvm"))
    pool.do("volume-clone", None, volume="v", name="w")
    assert refused(pool, "volume-resize", volume="w", size=3 * GIB).code == "shares-storage"


def test_expand_mentions_resize_only_if_that_is_possible():
    pool = created(equipped(2))
    (remark,) = pool.plan("volume-expand", volume="v", size=GIB).concerns
    assert "`gd2 volume resize v SIZE`" in remark
    assert not pool.plan("volume-expand", volume="v", size=9 * GIB).concerns
