"""`bench soak`: its statistic shows a leak, and its result fails for the right reasons."""

import json
from collections.abc import Callable
from pathlib import Path

import msgspec
import pytest

from bench.integrity.cell import WrongBytes
from bench.integrity.changes import Changes
from bench.integrity.tree import read_tree
from bench.integrity.volume_types import TYPES
from bench.rig.waiting import NotDone
from bench.soak import run
from bench.soak.growth import Sample, Trend, trends
from bench.soak.journal import Journal
from bench.soak.results import Result

pytestmark = pytest.mark.fast

FLAT = Result(
    minutes=90,
    seed=7,
    commit="abc",
    machine="2 cores",
    verified=True,
    differences=[],
    limits={},
    changes=100,
    client_errors=0,
    done={"reboot": 3},
    failed={},
    restarted=[],
    trends={"peer1 disk MiB": Trend(10, 9), "peer2 daemon threads": Trend(10, 11)},
)


@pytest.mark.parametrize(
    ("value_at", "ratio"),
    [
        pytest.param(lambda at: 100 + at, 449.5 / 249.5, id="a leak"),
        pytest.param(lambda at: min(at, 100), 1, id="a cache that fills in the first quarter"),
        pytest.param(lambda at: 10 + at % 20, 1, id="a log that is compacted"),
        pytest.param(lambda at: 10 if at < 400 else 99, 1, id="samples after the end"),
    ],
)
def test_growth_compares_the_last_quarter_with_the_second(
    value_at: Callable[[int], float], ratio: float
) -> None:
    samples = [Sample(at, {"memory": value_at(at)}) for at in range(420)]
    assert trends(samples, 400)["memory"].ratio == pytest.approx(ratio)


def test_a_process_that_is_down_does_not_count_as_zero() -> None:
    samples = [Sample(at, {} if 110 < at < 150 else {"memory": 5}) for at in range(400)]
    assert trends(samples, 400) == {"memory": Trend(5, 5)}


def test_a_series_that_ends_early_is_not_dropped() -> None:
    samples = [Sample(at, {"keys": 1} | ({"memory": 5} if at < 300 else {})) for at in range(400)]
    with pytest.raises(NotDone, match="no sample of memory in quarter 4"):
        trends(samples, 400)


@pytest.mark.parametrize(
    ("change", "code", "lost", "growth"),
    [
        ({}, 0, 0, 1.1),
        ({"trends": FLAT.trends | {"peer1 store keys": Trend(100, 111)}}, 1, 0, 1.11),
        ({"differences": ["'a' is missing"]}, 1, 1, 1.1),
        ({"verified": False}, 1, 0, 1.1),
    ],
)
def test_a_run_passes_only_if_it_was_verified_lost_nothing_and_did_not_grow(
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    change: dict[str, object],
    code: int,
    lost: int,
    growth: float,
) -> None:
    msgspec.structs.replace(FLAT, **change).save(tmp_path / "result.json")
    assert run.main(["--render", str(tmp_path / "result.json"), "--json"]) == code
    summary = json.loads(capsys.readouterr().out.splitlines()[-1])
    assert (summary["lost"], summary["growth"]) == (lost, growth)


def test_a_run_continues_after_a_failure_and_remembers_wrong_data() -> None:
    journal = Journal()
    for error in (NotDone("too slow"), WrongBytes("a mount", ["'a' is missing"])):
        with journal.attempt("verdict"):
            raise error
    assert (journal.failed, journal.differences) == ({"verdict": 2}, {"'a' is missing"})


def test_pruning_keeps_the_workload_small(tmp_path: Path) -> None:
    changes = Changes(str(tmp_path), "mixed", "seed", TYPES["replica3"])
    plans = [changes.populate, *([changes.mixed] * 100 + [changes.prune]) * 10]
    for step in (step for plan in plans for step in plan()):
        if step.effect.name == "NAMES" or step.what.startswith("create"):
            step.perform()
        changes.tree = step.after
    assert read_tree(str(tmp_path))[0].keys() == changes.tree.keys()
    assert len(changes.tree) < 80
