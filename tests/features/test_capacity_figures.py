"""The space of snapshots in thin pools, and the daily samples from which growth is computed."""

import pytest

from gd2raft.core.storage.disk_copies import Location
from gd2raft.devices.lvm_report import Volume
from gd2raft.devices.snapshots.held_space import Occupied, in_thin_pool
from gd2raft.features.capacity.history import DAY_S, Sample, extended

pytestmark = pytest.mark.fast
COPY = Location(backend="lvm", name="gd2_1", group="vg")
POOL = Volume("vg", "pool", 2000, data_percent=30.0)
BRICK = Volume("vg", "brick", 1000, "pool", data_percent=40.0, lv_kernel_major=253)
SNAPSHOT = Volume("vg", "gd2_1", 1000, "pool")


def test_a_thin_pool_is_measured_only_if_no_other_volume_uses_it() -> None:
    elsewhere = Volume("other", "brick", 1000, "pool")
    assert in_thin_pool([POOL, BRICK, SNAPSHOT, elsewhere], COPY, ["gd2_1"]) == (600, 400, 1000)
    assert in_thin_pool([POOL, SNAPSHOT], COPY, ["gd2_1"]) == Occupied(600)
    clone = Volume("vg", "clone", 1000, "pool")
    assert in_thin_pool([POOL, BRICK, SNAPSHOT, clone], COPY, ["gd2_1"]) is None
    assert in_thin_pool([], COPY, ["gd2_1"]) is None


def test_hourly_measurements_leave_a_week_of_daily_samples() -> None:
    samples = {"gone": [Sample(0.0, 1)], "hung": [Sample(0.0, 1), Sample(1e12, 2)]}
    for hour in range(10 * 24 + 1):
        samples = extended(samples, {"brick": hour, "hung": None}, hour * 3600.0)
    week = [Sample(day * DAY_S, day * 24) for day in range(3, 11)]
    assert samples == {"brick": week, "hung": [Sample(0.0, 1)]}
