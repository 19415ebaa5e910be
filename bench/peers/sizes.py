"""`bench peers --peers SMALL,LARGE`: how much longer operations take in the larger pool."""

from __future__ import annotations

import argparse
import json
import sys
from collections.abc import Mapping
from typing import Any

from bench.common import report
from bench.peers import child_run, peers_report
from bench.rig.sides import NotDone

GOAL_SIZES = (10, 1000)
GOALS = {
    "join": 2.5,
    "set": 2.5,
    "create": 1.5,
    "start": 1.5,
    "stop": 1.5,
    "delete": 1.5,
    "cluster_status": 3.0,
}
TIMES = {name: f"{name}_ms" for name in GOALS}


def compare(sizes: list[int], options: argparse.Namespace) -> int:
    more = ["--behind", str(options.behind), "--per-process", str(options.per_process)]
    more += ["--only", options.only] if options.only is not None else []
    more += ["--skip", options.skip] if options.skip else []
    try:
        runs = [child_run.measure(child_run.ROOT, size, options, *more) for size in sizes]
    except NotDone as error:
        print(f"bench peers: {error}", file=sys.stderr)
        return 1
    found = combined(runs)
    report.show(_rows(found))
    if options.json:
        print(json.dumps(found), flush=True)
    if options.write_docs and "failed" not in found:
        for run in runs:
            peers_report.keep(run)
    return int("failed" in found)


def combined(runs: list[dict[str, Any]], keys: Mapping[str, str] = TIMES) -> dict[str, Any]:
    """Return the results of the largest pool, with its ratios to the smallest."""
    small, large = runs[0], runs[-1]
    return {
        **large,
        **next(({"failed": run["failed"]} for run in runs if "failed" in run), {}),
        "small": small,
        "unplanned_elections": sum(run.get("unplanned_elections", 0) for run in runs),
        "large_over_small": {
            name: large[key] / small[key]
            for name, key in keys.items()
            if small.get(key) and key in large
        },
    }


def _rows(found: dict[str, Any]) -> list[list[str]]:
    both = found["small"], found
    rows = [["ms", *(f"{run['peers']} peers" for run in both), "ratio", "goal"]]
    for name, ratio in found["large_over_small"].items():
        times = (report.milliseconds(run[f"{name}_ms"]) for run in both)
        goal = f"{GOALS[name]:g} {'met' if ratio <= GOALS[name] else 'MISSED'}"
        rows.append([name.replace("_", " "), *times, f"{ratio:.2f}", goal])
    has_goals = tuple(run["peers"] for run in both) == GOAL_SIZES
    return rows if has_goals else [row[:-1] for row in rows]
