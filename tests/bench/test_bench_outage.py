"""The outage benchmark's verdict."""

import json

import pytest

from bench.outage import run
from bench.outage.pools import VOLUMES
from bench.outage.trials import Outcome


def results(*pauses_s: float) -> run.Results:
    found = run.Results("side")
    for trial in run.COMPARED:
        found.add(trial, dict(zip(VOLUMES, map(Outcome, pauses_s), strict=True)))
    return found


@pytest.mark.fast
def test_the_slowest_volume_type_decides_the_ratio() -> None:
    mine, other = results(5, 20, 5), results(50, 40, 100)
    assert run.ratios(mine, other) == {"dead_server": 0.5, "dead_client_lock": 0.5}
    assert "MISSED" in run.conclusion(mine, other, 10)


@pytest.mark.fast
@pytest.mark.parametrize(
    ("trial", "errors", "false_disconnects"),
    [(run.DEAD_SERVER, 6, 0), (run.THROTTLED, 6, 3), ("client_cut_off_12_s", 3, 0)],
)
def test_only_a_client_without_a_network_may_fail_to_write(
    trial: str, errors: int, false_disconnects: int
) -> None:
    mine = results(7, 7, 7)
    mine.add(trial, dict.fromkeys(VOLUMES, Outcome(7, ("failed",), ("wrong",), disconnects=1)))
    found = json.loads(json.dumps(run.result(mine, results(50, 50, 50), results(50, 50, 50))))
    assert (found["errors"], found["false_disconnects"]) == (errors, false_disconnects)
    assert len(set(map(len, run.table(mine, mine)))) == 1
