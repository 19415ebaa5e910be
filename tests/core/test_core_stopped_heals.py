"""Which running bricks stay incomplete because self-heal waits for an absent brick."""

import pytest
from pool_kit import Pool, peer_id
from shapes_kit import brick, report, report_brick, report_offline, shaped

from gd2raft.core import model
from gd2raft.core.copies import stopped_heals
from gd2raft.core.copies.stopped_heals import StoppedHeal
from gd2raft.core.monitoring.conditions import COPY_BEHIND

pytestmark = pytest.mark.fast
OUTAGE = 100.0


def behind(pool: Pool, volume: model.Volume, *absent: str) -> list[str]:
    found = stopped_heals.find(pool.view(), volume, set(absent))
    return [each.id for heal in found for each in heal.behind]


def accuse(pool: Pool, witness: int, accused: int) -> None:
    report(pool, peer_id(witness), COPY_BEHIND, brick=f"b{accused}")


@pytest.mark.parametrize(
    ("volume", "needed"),
    [(shaped(), 3), (shaped(width=2), 2), (shaped("disperse", 6), 5), (shaped("distribute", 1), 2)],
)
def test_self_heal_needs_all_replicas_or_one_spare_fragment(volume, needed):
    assert stopped_heals.bricks_needed(volume.subvols[0]) == needed


def test_an_accused_replica_stays_behind_only_while_another_of_its_set_is_absent():
    pool = Pool(6)
    volume = shaped(sets=2)
    report_brick(pool, 4, "BRICK_FULL")
    assert behind(pool, volume, "b6") == []
    accuse(pool, 4, 5)
    (found,) = stopped_heals.find(pool.view(), volume, {"b6"})
    assert found == StoppedHeal(volume.subvols[1], [brick(6)], [brick(5)])
    assert behind(pool, volume) == behind(pool, volume, "b1") == behind(pool, volume, "b5") == []
    assert behind(pool, shaped("distribute", 6), "b6") == []


@pytest.mark.parametrize("outage", ["PEER_OFFLINE", "BRICK_OFFLINE", "DISK_FAILED"])
@pytest.mark.parametrize(("pending_since", "expected"), [(OUTAGE - 1, ["b2"]), (OUTAGE, [])])
def test_the_survivor_of_a_pair_is_behind_if_the_other_had_heals_before_its_outage(
    outage, pending_since, expected
):
    pool = Pool(2)
    report_brick(pool, 1, "HEAL_PENDING", since=pending_since)
    if outage == "PEER_OFFLINE":
        report_offline(pool, 1, OUTAGE)
    else:
        report_brick(pool, 1, outage, since=OUTAGE)
    assert behind(pool, shaped(width=2), "b1") == expected


def test_the_survivor_of_a_pair_that_has_heals_for_the_other_is_not_behind():
    pool = Pool(2)
    report_brick(pool, 2, "HEAL_PENDING", since=1.0)
    report_offline(pool, 1, OUTAGE)
    assert behind(pool, shaped(width=2), "b1") == []
    accuse(pool, 1, 2)
    assert behind(pool, shaped(width=2), "b1") == ["b2"]


def test_a_fragment_is_behind_if_enough_others_had_heals_before_the_outage():
    pool = Pool(6)
    volume = shaped("disperse", 6)
    for number in (1, 2):
        report_offline(pool, number, OUTAGE * number)
    for number in (1, 3, 4):
        report_brick(pool, number, "HEAL_PENDING", since=1.0)
    report_brick(pool, 5, "HEAL_PENDING", since=OUTAGE + 1)
    assert behind(pool, volume, "b1", "b2") == []
    report_brick(pool, 2, "HEAL_PENDING", since=1.0)
    assert behind(pool, volume, "b1", "b2") == ["b5", "b6"], "b5 lists only the later writes"
    assert behind(pool, volume, "b1") == ["b5", "b6"], "three complete bricks cannot heal"


def test_one_absent_and_one_incomplete_brick_are_within_a_redundancy_of_two():
    pool = Pool(6)
    volume = shaped("disperse", 6)
    for number in (1, 2):
        report_offline(pool, number, OUTAGE * number)
    for number in range(1, 6):
        report_brick(pool, number, "HEAL_PENDING", since=1.0)
    assert behind(pool, volume, "b1", "b2") == ["b6"]
    assert behind(pool, volume, "b1") == [], "five bricks can still heal"


@pytest.mark.parametrize(
    ("volume", "left"),
    [
        (shaped(width=2), "no complete copy is left"),
        (shaped(arbiter=True), "no complete copy is left"),
        (shaped(), "only one complete copy is left"),
        (shaped(width=4), "only 2 complete bricks are left"),
        (shaped("disperse"), "too few fragments are left"),
        (shaped("disperse", 6), "only 4 complete bricks are left"),
    ],
)
def test_the_description_says_what_is_left(volume, left):
    heal = StoppedHeal(volume.subvols[0], absent=[brick(1)], behind=[brick(2)])
    assert heal.describe(Pool(2).view()) == (
        f"the data on node2:/b2 is incomplete and cannot be healed without node1:/b1, so {left}"
    )


def test_among_three_replicas_only_an_accusation_shows_which_one_is_behind():
    pool = Pool(3)
    report_brick(pool, 1, "HEAL_PENDING", since=1.0)
    report_offline(pool, 1, OUTAGE)
    assert behind(pool, shaped(), "b1") == []
