"""The statistic: each series' mean in the last quarter of a run, over its mean in the second.

The first quarter is left out, because caches fill during it. A mean is used because the Raft log
and the log files rise and fall many times in a quarter.
"""

import statistics
from collections.abc import Sequence
from typing import NamedTuple

from bench.rig.waiting import NotDone

GROWTH_MAX = 1.1


class Sample(NamedTuple):
    at_s: float
    values: dict[str, float]
    """The value of each series. A process that is not running has no values."""


class Trend(NamedTuple):
    second: float
    last: float

    @property
    def ratio(self) -> float:
        return self.last / self.second


def trends(samples: Sequence[Sample], duration_s: float) -> dict[str, Trend]:
    """Compare the quarters of every series. Raise NotDone if a series is missing in one of them."""

    def mean(name: str, quarter: int) -> float:
        inside = (one for one in samples if 4 * one.at_s // duration_s == quarter - 1)
        if not (values := [one.values[name] for one in inside if name in one.values]):
            raise NotDone(f"there is no sample of {name} in quarter {quarter} of the run")
        return statistics.fmean(values)

    if not (names := sorted({name for sample in samples for name in sample.values})):
        raise NotDone("the run has no samples")
    return {name: Trend(mean(name, 2), mean(name, 4)) for name in names}
