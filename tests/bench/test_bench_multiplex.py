"""The benchmark of many started volumes compares like with like."""

from pathlib import Path

import pytest
from searches import long_only

from bench.resources.multiplex import Boot, measure, ratios, table
from bench.rig.namespaces import why_not


@pytest.mark.fast
def test_medians_are_compared_with_their_goals() -> None:
    results = {
        (24, "multiplexed", "glusterd"): [
            Boot(9.0, 200, 2),
            Boot(10.0, 200, 2),
            Boot(30.0, 200, 2),
        ],
        (24, "multiplexed", "gd2raft"): [Boot(4.0, 280, 2)],
    }
    assert ratios(results) == {"memory_multiplexed_24": 1.4, "boot_multiplexed_24": 0.4}
    assert [row[3:] for row in table(results)[1:]] == [
        ["200", "280", "1.40", "1.3, missed"],
        ["10.0 (9.0 to 30.0)", "4.0", "0.40", "0.5, met"],
    ]


@pytest.mark.real
@pytest.mark.timeout(300)
@pytest.mark.skipif(why_not() is not None, reason=str(why_not()))
@long_only
def test_both_sides_boot_in_both_modes(tmp_path: Path) -> None:
    *_, results = measure(2, 1, tmp_path)
    found = {key[1:]: boots[0].brick_processes for key, boots in results.items()}
    assert found == {
        (mode, side): processes
        for mode, processes in (("separate", 6), ("multiplexed", 1))
        for side in ("glusterd", "gd2raft")
    }
