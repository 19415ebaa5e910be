"""An automatic check starts at once after a crash, and otherwise keeps out of the way."""

from typing import Any

import pytest
from msgspec.structs import replace
from pool_kit import Pool

from gd2raft.core import model
from gd2raft.core.copies.check_results import CheckProgress
from gd2raft.core.monitoring import conditions
from gd2raft.core.volumes import jobs
from gd2raft.features.check import monitoring
from gd2raft.features.check.due_checks import (
    DECIDE_S,
    after,
    disturbed,
    is_disturbed,
    start_time,
    urgent_cause,
)
from gd2raft.features.check.records import DUE, FILLING, RUNS, Due, Filling, Run
from gd2raft.observe.bricks.brick_disk import LOCK_S

pytestmark = pytest.mark.fast

HOUR, NOW = 3600.0, 1_000_000.0
OUTAGE = Due(volume="v", id="due", cause="outage", since=NOW)
CRASH = replace(OUTAGE, cause="crash", crashed=("peer",))
PROGRESS = CheckProgress(started=NOW - HOUR, ended=NOW)
RUN = Run(volume="v", id="r", peer_id="p", layout="", progress=PROGRESS, cause="outage", due="due")


def test_a_large_volume_is_read_again_after_a_crash_but_not_after_the_next_reboot() -> None:
    interrupted = replace(RUN, due="earlier", stopping="a brick is offline")
    assert start_time(OUTAGE, interrupted, NOW, urgent=False) == NOW + 24 * HOUR
    assert start_time(CRASH, interrupted, NOW, urgent=True) == NOW


def test_the_check_after_a_former_brick_stays_due_until_health_can_notice_a_heal() -> None:
    due: Due | None = replace(CRASH, missed_since=NOW - HOUR)
    now = NOW
    while due is not None:
        run = replace(RUN, cause="crash", healing=16, progress=replace(PROGRESS, ended=now))
        due = after(due, run)
        if due is not None:
            now = start_time(due, run, NOW, urgent=True)
    assert now - NOW > LOCK_S
    assert start_time(CRASH, replace(RUN, healing=16), NOW, urgent=True) == NOW


@pytest.mark.parametrize(("shape", "due"), [({"replica": 3}, []), ({"disperse": 3}, ["outage"])])
def test_a_heal_with_all_bricks_online_needs_a_check_only_if_it_is_dispersed(
    shape: dict[str, int], due: list[str]
) -> None:
    pool = Pool(3)
    brick = next(iter(pool.volume("v", *(f"node{n}:/b/1" for n in (1, 2, 3)), **shape).bricks()))
    pending = conditions.Condition(code="HEAL_PENDING", name=brick.path, volume="v", brick=brick.id)
    pool.store(conditions.key_of(brick.peer_id), conditions.Conditions(found=(pending,)))
    assert is_disturbed(pool.view(), pool.view().volume("v")) == bool(due)
    assert not list(disturbed(model.View(pool.state))), "only a refill touches every file"
    pool.store(FILLING + "v", Filling(volume="v", bricks=(2,)))
    assert [cause for _, cause in disturbed(model.View(pool.state))] == due
    pool.store(DUE + "v", CRASH)
    assert not is_disturbed(pool.view(), pool.view().volume("v"))
    assert not list(disturbed(model.View(pool.state)))


@pytest.mark.parametrize(("failures", "cause"), [(0, ""), (1, "2 failed moves")])
def test_the_check_after_a_rebalance_is_urgent_if_a_move_has_failed(
    failures: int, cause: str
) -> None:
    pool = Pool(2)
    pool.volume("v", "node1:/b/1", "node2:/b/1")
    pool.do("volume-start", volume="v")
    pool.do("rebalance-start", volume="v")
    volume, due = pool.view().volume("v"), replace(OUTAGE, cause="rebalance")
    for peer in volume.peer_ids():
        assert not urgent_cause(pool.view(), volume, due)
        ended = jobs.Progress(status=jobs.Status.COMPLETED, failures=failures)
        pool.store(jobs.result_key(volume.job, peer), ended)
    assert urgent_cause(pool.view(), volume, due) == cause
    assert not urgent_cause(pool.view(), volume, OUTAGE)


def test_an_administrator_has_time_to_read_a_plan() -> None:
    own = replace(RUN, cause="", progress=replace(PROGRESS, counts={"missing": 1}))
    assert start_time(CRASH, own, NOW, urgent=True) == NOW + DECIDE_S


@pytest.mark.parametrize("flaw", [{"due": "earlier"}, {"stopping": "why"}, {"absent": ("b",)}])
def test_only_a_complete_check_that_began_after_the_crash_counts(flaw: dict[str, Any]) -> None:
    assert after(CRASH, replace(RUN, **flaw)) == CRASH
    assert after(CRASH, RUN) is after(CRASH, replace(RUN, cause="")) is None


def test_a_check_that_met_unhealed_files_is_repeated_twice() -> None:
    left = [after(replace(CRASH, rounds=n), replace(RUN, healing=1)) for n in range(3)]
    assert [due and due.rounds for due in left] == [1, 2, None]


def test_health_reports_what_the_check_after_a_crash_could_not_examine() -> None:
    pool = Pool(1)
    run = replace(RUN, cause="crash", crashed=("peer",))
    pool.store(RUNS + "v", run)
    assert not list(monitoring._missed(pool.view()))
    pool.store(RUNS + "v", replace(run, progress=PROGRESS.with_gap("/f was not examined")))
    (finding,) = monitoring._missed(pool.view())
    assert finding.what.endswith("was incomplete: /f was not examined")


def test_an_outage_during_a_check_leaves_only_its_own_files_to_be_checked() -> None:
    left = after(replace(CRASH, pending=("before", "during")), replace(RUN, noted=1))
    assert (left.limited, left.pending, left.crashed) == (True, ("during",), ())
    assert after(replace(CRASH, pending=("before",)), replace(RUN, noted=1)) is None
