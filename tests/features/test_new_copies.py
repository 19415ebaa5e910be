"""Nothing relies on a new brick before it has been compared, and an upgrade looks for old harm."""

import pytest
from evacuation_kit import Fleet
from msgspec.structs import replace
from pool_kit import Pool

from gd2raft.conversions import after_upgrade
from gd2raft.core import model, plan
from gd2raft.core.copies import new_copies, removal
from gd2raft.core.copies.heal_sources import Marks
from gd2raft.core.pool import feature_levels
from gd2raft.core.volumes import jobs, second_set
from gd2raft.core.volumes.volume_paths import ROOT_GFID, SHARDS_GFID
from gd2raft.daemon.registry import registry
from gd2raft.features.check import (
    due_checks,
    first_heals,
    new_brick_comparison,
    records,
    rest,
)
from gd2raft.features.check.new_brick_walk import Stretch

pytestmark = pytest.mark.fast


def current(peers: int) -> Fleet:
    """Return a pool whose daemons report this release."""
    fleet = Fleet(peers)
    steps = (*registry().steps, *feature_levels.marks("1.4.0"))
    for number in range(1, peers + 1):
        fleet.edit_peer(number, steps=steps)
    return fleet


def compare(fleet: Fleet, brick: model.Brick, **fields: object) -> None:
    passed = replace(new_copies.comparison_of(fleet.view(), "v", brick), walked=True, **fields)
    fleet.pool.store(new_copies.COMPARISONS + "v", new_copies.Comparisons(bricks=(passed,)))


@pytest.fixture
def healed() -> Fleet:
    """Both peers of a replica 2 volume are drained. The first successor has no marks against it."""
    fleet = current(4)
    fleet.create("v", (1, 2), replica=2)
    fleet.drain(1, 2)
    fleet.rounds()
    fleet.stale.clear()
    fleet.rounds()
    return fleet


def new_and_old(fleet: Fleet) -> tuple[model.Brick, model.Brick]:
    (new,) = new_copies.uncompared(fleet.view(), fleet.volume())
    (old,) = (brick for brick in fleet.volume().bricks() if brick != new)
    return new, old


def test_a_drain_frees_and_moves_nothing_before_the_comparison_has_passed(healed):
    new, _ = new_and_old(healed)
    (kept,) = healed.kept()
    for unfinished in ({"disputed": (ROOT_GFID,)}, {"epoch": new.epoch + 1}):
        compare(healed, new, **unfinished)
        healed.rounds()
        assert (healed.moved, healed.kept()) == (["v"], [kept])
        assert not first_heals.is_healed(healed.view(), healed.volume())
    compare(healed, new)
    healed.rounds()
    assert healed.moved == ["v", "v"] and kept not in healed.kept()


def test_a_dead_brick_moves_without_the_comparison(healed):
    _, old = new_and_old(healed)
    healed.switch_off(int(old.peer_id[:8]))
    healed.drain(int(old.peer_id[:8]))
    healed.rounds()
    assert healed.moved == ["v", "v"]


def test_a_command_needs_the_comparison_only_to_give_up_the_last_compared_brick(healed):
    new, old = new_and_old(healed)

    def behind(leaving: model.Brick, marks: Marks = Marks(online=True), **options: str):
        volume = replace(healed.volume(), options=options)
        found = {new.id: Marks(online=True), old.id: Marks(online=True), leaving.id: marks}
        need = removal.need_for(
            healed.view(), volume, volume.subvols[0], [leaving.id], (found, found)
        )
        assert need.awaits_comparison
        return need.behind

    assert behind(old) == [new]
    assert behind(old, **{new_copies.AWAIT_COMPARISON: "of"}) == [new]
    assert behind(old, **{new_copies.AWAIT_COMPARISON: "off"}) == []
    assert behind(old, Marks(lost=True)) == []
    assert behind(new) == []


def test_many_disputes_become_a_check_of_the_whole_volume():
    begun = new_copies.Comparison(brick="b", peer_id="p", epoch=0)
    few = new_brick_comparison.advanced(begun, Stretch("/m", 7, 0, True, {"g"}))
    assert (few.after, few.files, few.walked, few.disputed) == ("/m", 7, False, ("g",))
    many = new_brick_comparison.advanced(few, Stretch("", 3, 0, True, set(map(str, range(200)))))
    assert (many.files, many.walked, many.disputed) == (10, True, (ROOT_GFID,))
    assert not many.has_passed


def test_the_check_of_disputes_gives_way_to_an_administrator(healed):
    healed.pool.do("volume-check", volume="v", for_new_brick=True)
    assert rest.report(healed.view(), "v").cause == "refill"
    healed.pool.do("volume-check", volume="v", deep=True)
    run = records.run_of(healed.view(), "v")
    assert run.progress.deep and not run.is_unasked


def test_the_check_of_disputes_does_not_get_between_a_check_and_its_repair(healed):
    healed.pool.do("volume-check", volume="v")
    run = records.run_of(healed.view(), "v")
    wait = new_brick_comparison.reason_to_wait
    assert wait(run, "", 0.0) == "another check is running"
    ended = replace(run, progress=replace(run.progress, ended=100.0, counts={"contents": 1}))
    assert wait(ended, "", 101.0)
    assert not wait(ended, "", 100.0 + due_checks.DECIDE_S)
    assert not wait(ended, ended.id, 101.0)
    assert not wait(replace(ended, cause="crash"), "", 100.0)


def test_the_result_of_a_check_of_disputes_stays_until_its_comparison_has_looked(healed):
    healed.pool.do("volume-check", volume="v", for_new_brick=True)
    run = records.run_of(healed.view(), "v")
    ended = replace(run, progress=replace(run.progress, ended=100.0, counts={"size": 1}))
    looked_at = 100.0 + 2 * new_brick_comparison.LOOK_S
    crash = records.Due(volume="v", id="due", cause="crash", since=0.0, crashed=("peer",))
    assert looked_at < due_checks.start_time(crash, ended, 0.0, urgent=True) <= 110.0
    assert "another brick" in new_brick_comparison.reason_to_wait(ended, "", looked_at)
    assert not new_brick_comparison.reason_to_wait(ended, "", 110.0)


def pool_at(level: int, raised_from: int = 0) -> Pool:
    pool = Pool(3)
    cluster = model.Cluster(id="pool", feature_level=level, raised_from=raised_from)
    pool.store(model.CLUSTER, cluster)
    return pool


@pytest.mark.parametrize(
    ("bricks", "more", "spreading"),
    [
        (["node1:/a"], {}, True),
        (["node1:/a", "node2:/a"], {}, False),
        (["node1:/a"], {"replica": 2}, False),
    ],
)
def test_only_a_second_set_makes_clients_list_from_the_old_one(bricks, more, spreading):
    pool = Pool(3)
    pool.volume("v", *bricks)
    pool.do("volume-start", volume="v")
    assert pool.do("volume-expand", volume="v", bricks=["node3:/b"], **more).outcome == "done"
    volume = pool.view().volume("v")
    served = jobs.for_clients(pool.view(), volume).options
    assert ("cluster.readdir-optimize" in served) == spreading
    late = [b.path for b in volume.bricks() if second_set.answers_last(volume, b.peer_id, b.path)]
    assert late == (["/b"] if spreading else [])


@pytest.mark.parametrize(("level", "raised_from"), [(11, 10), (11, 0), (10, 9)])
def test_an_upgrade_checks_each_sharded_or_grown_volume_once(level, raised_from):
    pool = pool_at(level, raised_from)
    pool.volume("plain", "node1:/p", "node2:/p", replica=2)
    pool.volume("sharded", "node1:/s", "node2:/s", replica=2, options={"features.shard": "on"})
    wide = [f"wide-{number}" for number in range(after_upgrade.VOLUMES_AT_ONCE + 1)]
    for name in wide:
        pool.volume(name, f"node1:/{name}", f"node2:/{name}")
    commits = 0
    while changes := after_upgrade.next_changes(pool.view(), 5.0):
        pool.commit(plan.make_commit(pool.state, (), tuple(changes)))
        commits += 1
    due = {each.volume: each.pending for each in records.all_due(pool.view()) if each.limited}
    if (level, raised_from) == (11, 10):
        assert due == {"sharded": (SHARDS_GFID,), **dict.fromkeys(wide, (ROOT_GFID,))}
        assert commits == 2
    else:
        assert (due, commits) == ({}, 0)
