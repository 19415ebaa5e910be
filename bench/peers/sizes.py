"""`bench peers --peers SMALL,...,LARGE`: runs several sizes, and compares the outer two."""

import argparse
import json
import sys
from collections.abc import Mapping
from typing import Any

from bench.common import report
from bench.peers import child_run, peers_report
from bench.rig.waiting import NotDone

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
    more += ["--all"] if options.all else []
    runs = []
    for size in sizes:
        print(f"A pool of {size} peers:", file=sys.stderr)
        try:
            run = child_run.measure(child_run.ROOT, size, options, *more)
        except NotDone as error:
            print(f"bench peers: {error}", file=sys.stderr)
            return 1
        if options.write_docs and "failed" not in run:
            peers_report.keep(run)  # A failure of a larger pool must not cost this result.
        runs.append(run)
    found = combined(runs)
    print()
    if (sizes[0], sizes[-1]) == GOAL_SIZES:
        report.show(_goals(found))
        print()
    report.show(peers_report.table(runs))
    if options.json:
        print(json.dumps(found), flush=True)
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


def _goals(found: dict[str, Any]) -> list[list[str]]:
    both = found["small"], found
    rows = [["ms", *(f"{run['peers']} peers" for run in both), "ratio", "goal"]]
    for name, ratio in found["large_over_small"].items():
        times = (report.milliseconds(run[f"{name}_ms"]) for run in both)
        goal = f"{GOALS[name]:g} {'met' if ratio <= GOALS[name] else 'MISSED'}"
        rows.append([name.replace("_", " "), *times, f"{ratio:.2f}", goal])
    return rows
