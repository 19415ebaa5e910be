"""What keeps self-heal from finishing."""

import pytest
from pool_kit import Pool, peer_id
from shapes_kit import report, report_brick, report_offline, shaped, with_brick

from gd2raft.core import model
from gd2raft.core.copies import heal_blockers
from gd2raft.core.monitoring.bricks.codes import BRICK_LINKS_BROKEN
from gd2raft.core.monitoring.conditions import COPY_BEHIND

pytestmark = pytest.mark.fast
EVERY_BRICK = {"b1", "b2", "b3"}


def judged(pool: Pool, volume: model.Volume) -> tuple[list[str], bool, frozenset[str]]:
    """Return the causes, whether the first set can heal, and the bricks that take part."""
    view = pool.view()
    causes = [str(blocker.cause) for blocker in heal_blockers.of_volume(view, volume)]
    first = volume.subvols[0]
    can_heal = heal_blockers.can_heal(view, volume, first)
    return causes, can_heal, heal_blockers.taking_part(view, volume, first)


@pytest.mark.parametrize(
    ("kind", "own", "other"),
    [("replicate", "", "disperse-"), ("disperse", "disperse-", "")],
)
def test_only_the_option_of_the_volumes_type_disables_self_heal(kind, own, other):
    disabled = shaped(kind, options={f"cluster.{own}self-heal-daemon": "off"})
    assert judged(Pool(), disabled) == (["disabled"], False, set())
    enabled = shaped(kind, options={f"cluster.{other}self-heal-daemon": "off"})
    assert judged(Pool(), enabled) == ([], True, EVERY_BRICK)


@pytest.mark.parametrize(
    ("source", "percent", "blocks"), [(1, 99, True), (1, 98, False), (2, 99, False)]
)
def test_a_full_brick_blocks_only_the_heals_that_others_have_for_it(source, percent, blocks):
    pool = Pool()
    report_brick(pool, source, "HEAL_PENDING")
    report_brick(pool, 2, "BRICK_FULL", percent=percent)
    expected = (["brick-full"], False, set()) if blocks else ([], True, EVERY_BRICK)
    assert judged(pool, shaped()) == expected


@pytest.mark.parametrize(
    ("code", "reason", "cause", "can_heal"),
    [
        ("HEAL_STUCK", "stalled", "stalled", True),
        ("HEAL_STUCK", "", "orphan", False),
        ("SPLIT_BRAIN", "", "split-brain", False),
        (BRICK_LINKS_BROKEN.name, "", "broken-links", True),
    ],
)
def test_a_fault_of_some_files_leaves_the_others_to_self_heal(code, reason, cause, can_heal):
    pool = Pool()
    report_brick(pool, 1, code, reason=reason)
    assert judged(pool, shaped()) == ([cause], can_heal, EVERY_BRICK)


def test_a_blocker_of_another_set_does_not_matter():
    pool = Pool(6)
    report_brick(pool, 4, "SPLIT_BRAIN")
    assert judged(pool, shaped(sets=2)) == (["split-brain"], True, EVERY_BRICK)


def test_replicas_heal_only_together_but_fragments_can_spare_a_brick():
    pool = Pool(6)
    assert judged(pool, with_brick(shaped(), "b1", reset=True)) == ([], False, set())
    report_offline(pool, 1)
    assert judged(pool, shaped()) == ([], False, set())
    assert judged(pool, shaped("disperse", 6)) == ([], False, {"b2", "b3", "b4", "b5", "b6"})
    (blocker,) = heal_blockers.of_absent_bricks(pool.view(), shaped())
    assert (blocker.cause, blocker.brick) == ("brick-absent", "node1:/b1")
    for volume in (shaped("disperse", 6), shaped("distribute")):
        assert list(heal_blockers.of_absent_bricks(pool.view(), volume)) == []


def test_an_offline_peer_stops_the_heal_of_an_accused_replica():
    pool = Pool()
    report_offline(pool, 1)
    report(pool, peer_id(2), COPY_BEHIND, brick="b3")
    blockers = heal_blockers.of_absent_bricks(pool.view(), shaped())
    assert [blocker.cause for blocker in blockers] == ["stopped", "brick-absent"]


def test_a_set_with_both_stalled_files_and_broken_links_can_still_heal():
    pool = Pool()
    report_brick(pool, 1, "HEAL_STUCK", reason="stalled")
    report_brick(pool, 2, BRICK_LINKS_BROKEN.name)
    assert judged(pool, shaped())[1]


def test_the_advice_never_names_the_source_of_a_heal_as_the_brick_to_refill():
    pool = Pool()
    report_brick(pool, 1, "HEAL_STUCK", reason="stalled")
    for source, name in ((1, "BRICK"), (2, "node3:/b3")):
        report_brick(pool, source, "HEAL_PENDING")
        (blocker,) = heal_blockers.of_volume(pool.view(), shaped())
        assert f"reset-brick v {name} refill" in blocker.do


def test_a_full_fragment_is_explained_by_the_holes_that_self_heal_fills():
    pool = Pool()
    report_brick(pool, 1, "HEAL_PENDING")
    report_brick(pool, 2, "BRICK_FULL", percent=99)
    (blocker,) = heal_blockers.of_volume(pool.view(), shaped("disperse"))
    assert "holes" in blocker.what
