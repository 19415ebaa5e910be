"""Which copies a change of a volume starts, and whether they fit."""

from typing import Any

import pytest
from pool_kit import Pool, peer_id
from shapes_kit import brick, replaced, shaped, shrinking, with_brick

from gd2raft.core import model
from gd2raft.core.volumes import free_space
from gd2raft.core.volumes.free_space import Bounds, Shortage, Transfer, Usage

pytestmark = pytest.mark.fast
VIEW = Pool(8).view()
RESERVE = 10
MIN_FREE = 100


def disk(free: int = 1000, size: tuple[int, int] = (0, 0), **fields: Any) -> Usage:
    """By default, self-heal leaves 10 of its 1000 bytes free, and a migration 100."""
    return Usage(**{"disk": "sda", "capacity": 1000, "free": free, "size": Bounds(*size)} | fields)


def shortages(before: model.Volume, after: model.Volume, **usages: Usage) -> list[Shortage]:
    transfers = free_space.merge_by_file_system(list(free_space.transfers(before, after)), usages)
    found = (free_space.shortage(VIEW, after, transfer, usages) for transfer in transfers)
    return list(filter(None, found))


def outcome(before: model.Volume, after: model.Volume, **usages: Usage) -> str:
    if not (found := shortages(before, after, **usages)):
        return "fits"
    if "unknown" in found[0].text:
        assert not found[0].is_certain
        return "unknown"
    assert ("does not fit" if found[0].is_certain else "may not fit") in found[0].text
    return "too large" if found[0].is_certain else "doubtful"


def test_a_replacement_copies_from_the_set_including_the_old_brick():
    (found,) = free_space.transfers(shaped(sets=2), replaced(shaped(sets=2)))
    assert found == Transfer(((brick(1), brick(2), brick(3)),), ((brick(7, index=2),),), brick(3))


def test_an_emptied_brick_and_a_new_replica_copy_from_the_others():
    emptied = with_brick(shaped(), "b3", epoch=1, device="d")
    sources = ((brick(1), brick(2)),)
    target = brick(3, epoch=1, device="d")
    assert list(free_space.transfers(shaped(), emptied)) == [
        Transfer(sources, ((target,),), brick(3))
    ]
    assert list(free_space.transfers(shaped(width=2), shaped())) == [
        Transfer(sources, ((brick(3),),))
    ]


def test_other_changes_copy_nothing():
    distributed = shaped("distribute", 3)
    leaving = shrinking(distributed, 3)
    for before, after in (
        (shaped(), shaped(sets=2)),
        (distributed, replaced(distributed)),
        (leaving, leaving),
    ):
        assert list(free_space.transfers(before, after)) == []


@pytest.mark.parametrize(
    ("free", "expected"), [(299, "too large"), (300, "doubtful"), (399, "doubtful"), (400, "fits")]
)
def test_a_copy_is_too_large_only_if_even_its_lower_bound_exceeds_the_space(free, expected):
    usages = {"b1": disk(size=(300, 400)), "b2": disk(size=(5, 5)), "b7": disk(free + RESERVE)}
    assert outcome(shaped(), replaced(shaped()), **usages) == expected


@pytest.mark.parametrize(
    ("value", "kept"), [("1", 10), ("5%", 50), ("200", 200), ("1KB", 1024), ("100", 100), ("x", 0)]
)
def test_a_reserve_is_a_percentage_or_a_size(value, kept):
    assert free_space.reserved(1000, value) == kept


def test_the_volumes_own_reserve_applies():
    after = replaced(shaped(options={"storage.reserve": "50"}))
    assert outcome(shaped(), after, b1=disk(size=(501, 501)), b7=disk()) == "too large"
    assert outcome(shaped(), after, b1=disk(size=(500, 500)), b7=disk()) == "fits"
    assert outcome(shaped(), after, b1=disk(size=(1, 1)), b7=disk(0)) == "too large"
    assert outcome(shaped(), after, b1=disk(), b7=disk(0)) == "fits"


def test_a_file_system_that_compresses_is_never_certain_to_be_too_small():
    usages = {"b1": disk(size=(900, 900)), "b7": disk(20, compresses=True)}
    assert outcome(shaped(), replaced(shaped()), **usages) == "doubtful"


def test_holes_count_for_self_heal_but_not_for_a_migration():
    sparse = disk(size=(1, 1), lengths=Bounds(995, 995))
    dispersed = shaped("disperse")
    (found,) = shortages(dispersed, replaced(dispersed), b1=sparse, b7=disk())
    assert found.is_certain and found.text.endswith(free_space.HOLES)
    assert "on brick node7:/b7" in found.text
    (found,) = shortages(dispersed, replaced(dispersed), b1=disk(size=(995, 995)), b7=disk())
    assert free_space.HOLES not in found.text
    two_sets = shaped("disperse", sets=2)
    assert outcome(two_sets, shrinking(two_sets, 1, 2, 3), b1=sparse, b4=disk()) == "fits"


@pytest.mark.parametrize(
    ("free", "expected"), [(29, "too large"), (30, "doubtful"), (40, "fits"), (None, "fits")]
)
def test_an_arbiter_needs_inodes_but_no_space(free, expected):
    volume = shaped(arbiter=True)
    source = disk(size=(900, 900), inodes=Bounds(30, 40))
    assert outcome(volume, replaced(volume), b1=source, b7=disk(0, inodes_free=free)) == expected


def test_a_certain_lack_of_inodes_outweighs_a_doubt_about_bytes():
    usages = {"b1": disk(size=(0, 999), inodes=Bounds(5, 5)), "b7": disk(inodes_free=4)}
    (found,) = shortages(shaped(), replaced(shaped()), **usages)
    assert found.is_certain and "about 5 inodes, and there is room for 4" in found.text


def test_a_silent_target_or_a_set_without_a_data_brick_makes_the_outcome_unknown():
    volume = shaped(arbiter=True)
    after = replaced(volume, old=1)
    (found,) = shortages(volume, after, b1=disk(), b2=disk(), b3=disk())
    assert found.text.endswith(": node7:/b7 did not answer") and not found.is_certain
    assert outcome(volume, after, b3=disk(), b7=disk()) == "unknown"
    assert outcome(volume, after, b1=disk(), b7=disk()) == "fits"


@pytest.mark.parametrize(("name", "expected"), [("sda", "too large"), ("sdb", "fits")])
def test_copies_to_one_file_system_add_up(name, expected):
    before = shaped(width=2, sets=2)
    after = replaced(replaced(before, 1, 7), 3, 8, peer_id=peer_id(7))
    half = disk(size=(500, 500))
    assert outcome(before, after, b2=half, b4=half, b7=disk(), b8=disk(disk=name)) == expected


def test_equally_named_disks_of_different_peers_are_different_file_systems():
    before = shaped(width=2, sets=2)
    after = replaced(replaced(before, 1, 7), 3, 8)
    half = disk(size=(500, 500))
    assert outcome(before, after, b2=half, b4=half, b7=disk(), b8=disk()) == "fits"
    assert len(shortages(before, after, b2=half, b4=half)) == 2


@pytest.mark.parametrize(("size", "expected"), [(500, "fits"), (501, "too large")])
def test_a_migration_may_fill_the_fullest_brick_of_each_remaining_set(size, expected):
    before = shaped(width=2, sets=3)
    remaining = {"b3": disk(200 + MIN_FREE), "b4": disk(), "b5": disk(), "b6": disk(300 + MIN_FREE)}
    assert (
        outcome(before, shrinking(before, 1, 2), b1=disk(size=(size, size)), **remaining)
        == expected
    )


def test_a_migration_counts_a_shared_file_system_once():
    before = with_brick(shaped("distribute", 3), "b3", peer_id=peer_id(2))
    (found,) = shortages(
        before, shrinking(before, 1), b1=disk(size=(901, 901)), b2=disk(), b3=disk()
    )
    assert found.is_certain and "on the remaining bricks" in found.text
    assert found.text.endswith("a migration leaves cluster.min-free-disk free")


def test_a_migration_within_a_file_system_needs_no_space():
    before = with_brick(shaped("distribute", 2), "b2", peer_id=peer_id(1))
    full = disk(0, size=(900, 900))
    assert outcome(before, shrinking(before, 1), b1=full, b2=full) == "fits"


def test_a_migration_is_never_certain_to_lack_inodes():
    before = shaped("distribute", 2)
    usages = {"b1": disk(inodes=Bounds(9, 9)), "b2": disk(inodes_free=1)}
    assert outcome(before, shrinking(before, 1), **usages) == "doubtful"


def test_a_brick_that_is_placed_by_size_has_all_of_that_size_free():
    after = replaced(shaped(), device="placed-by-size", size=1000)
    (found,) = free_space.transfers(shaped(), after)
    assert found.targets[0][0].id == "b7"
    assert {k: u.free for k, u in free_space.of_unmade_bricks(shaped(), after).items()} == {
        "b7": 1000
    }
