"""Times `gd2 diff` with a short and a ten times longer pool file, which shows whether it is linear."""

import json
import statistics
import time
from collections.abc import Mapping
from typing import Any

from bench.fleet import load
from bench.fleet.pool import VOTERS, FleetPool
from bench.fleet.state import BRICK_BYTES, REPLICAS

NEW, EXISTING = "new volumes", "volumes that match the file"
REPEATS, RATIO_MAX = 3, 12
ENOUGH_S = 5.0


def measure(pool: FleetPool, kind: str) -> dict[int, float]:
    """Return the median time by the number of volumes. The longer file has one for each peer."""
    leader = pool.leader()
    file = pool.crowd.directory / "pool.yaml"
    entries = _new_volumes if kind == NEW else _existing_volumes
    found = {}
    for count in (pool.size // 10, pool.size):
        file.write_text(json.dumps({"volumes": entries(pool, count)}))
        times: list[float] = []
        while len(times) < REPEATS and sum(times) < ENOUGH_S:
            began = time.monotonic()
            load.run_gd2(pool, leader, ["diff", "-f", str(file)])
            times.append(time.monotonic() - began)
        found[count] = round(statistics.median(times), 3)
    return found


def _new_volumes(pool: FleetPool, count: int) -> dict[str, Any]:
    crowd = pool.crowd
    volumes = {}
    for name in (f"new{number}" for number in range(count)):
        bricks = [f"{crowd.address(n)}:{crowd.place(n)}/{name}" for n in range(VOTERS)]
        volumes[name] = {"replica": VOTERS, "bricks": bricks, "force": True, "state": "started"}
    return volumes


def _existing_volumes(pool: FleetPool, count: int) -> dict[str, Any]:
    entry = {"replica": REPLICAS, "size": str(BRICK_BYTES), "state": "started"}
    return {volume.name: entry for volume in pool.fleet.volumes[:count]}


def table(by_kind: Mapping[str, Mapping[int, float]]) -> list[list[str]]:
    counts = [f"{count:,} volumes, s" for count in by_kind[NEW]]
    rows: list[list[str]] = [["`gd2 diff`", *counts, "ratio", "goal"]]
    for kind, times in by_kind.items():
        few_s, many_s = times.values()
        ratio = many_s / few_s
        verdict = f"{RATIO_MAX} {'met' if ratio <= RATIO_MAX else 'MISSED'}"
        rows.append([kind, f"{few_s:.2f}", f"{many_s:.2f}", f"{ratio:.1f}", verdict])
    return rows
