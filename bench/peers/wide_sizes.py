"""`bench peers --wide --peers SMALL,LARGE`: how the costs grow with the width of a volume."""

import argparse
import json
import sys
from typing import Any

from bench.common import report
from bench.peers import child_run
from bench.peers.sizes import combined
from bench.rig.waiting import NotDone

GOAL = 1.5
RATIOS = {
    "connections": ("connections", "a peer's TCP connections"),
    "threads": ("threads", "a peer's threads"),
    "memory": ("memory_mib", "a peer's anonymous memory, MiB"),
    "idle_cpu": ("idle_peer_cpu_percent", "an idle peer, % of a core"),
    "idle_messages": ("idle_messages_per_s", "an idle daemon's messages per second"),
    **{
        name: (f"{name}_cpu_ms_per_brick", f"{name}, CPU ms per brick")
        for name in ("create", "start", "set", "health")
    },
}
"""The name of each ratio, with the key of its figure and its label."""
OTHERS = {
    "idle_cpu_percent": "an idle daemon, % of a core",
    "start_commits": "commits for the start",
    "reboot_commits": "commits for one reboot",
    "start_s": "`volume start`, s",
    "health_s": "the first health request, s",
    "status_s": "`gd2 status`, s",
    "volume_status_s": "`gd2 volume status`, s",
    "ok_to_stop_s": "`gd2 peer ok-to-stop`, s",
    "volume_page_s": "the requests of the dashboard's volume page, s",
}


def compare(sizes: list[int], options: argparse.Namespace) -> int:
    more = (
        "--wide",
        "--rest-seconds",
        str(options.rest_seconds),
        f"--timeout-multiplier={options.timeout_multiplier}",
    )
    try:
        runs = [child_run.measure(child_run.ROOT, size, options, *more) for size in sizes]
    except NotDone as error:
        print(f"bench peers: {error}", file=sys.stderr)
        return 1
    found = combined(runs, {name: key for name, (key, _) in RATIOS.items()})
    report.show(rows(found))
    if options.json:
        print(json.dumps(found), flush=True)
    if options.write_docs and "failed" not in found:
        report.write_section(
            "peers-wide",
            "A brick on every peer",
            [
                "One replica 3 volume has a brick on a tmpfs on every peer, and one mount. A peer "
                "is the median daemon with its brick and its self-heal daemon.",
                disturbances(found["small"], found),
            ],
            report.markdown(rows(found)),
            repeat=f"peers --wide --peers {','.join(map(str, sizes))}{_multiplier_flag(found)}",
        )
    return int("failed" in found)


def write_unstarted(found: dict[str, Any]) -> None:
    names = ("create", "volume_info", "set", "health", "delete")
    table = [[name.replace("_", " "), f"{found[f'{name}_s']:.3g}"] for name in names]
    report.write_section(
        "peers-widest",
        f"A volume with {found['bricks']} bricks",
        [
            f"The pool has {found['peers']} real daemons. The replica 3 volume has one brick on a "
            "peer, and is never started. The peers have no hook scripts.",
            disturbances(found),
        ],
        report.markdown([["command", "s"], *table]),
        repeat=f"peers --wide --unstarted --peers {found['peers']}{_multiplier_flag(found)}",
    )


def _multiplier_flag(found: dict[str, Any]) -> str:
    value = found["timeout_multiplier"]
    return f" --timeout-multiplier {value}" if value > 1 else ""


def disturbances(*runs: dict[str, Any]) -> str:
    losses = sum(run["unplanned_peer_losses"] for run in runs)
    return (
        f"The daemons' `timeoutmultiplier` is {runs[-1]['timeout_multiplier']}. "
        f"Unplanned elections: {runs[-1]['unplanned_elections']}. "
        f"Times that a running peer counted as offline: {losses}."
    )


def rows(found: dict[str, Any]) -> list[list[str]]:
    both = found["small"], found
    table = [["", *(f"{run['peers']} peers" for run in both), "ratio", "goal"]]
    for name, ratio in found["large_over_small"].items():
        key, label = RATIOS[name]
        goal = f"{GOAL:g} {'met' if ratio <= GOAL else 'MISSED'}"
        table.append([label, *(f"{run[key]:.3g}" for run in both), f"{ratio:.2f}", goal])
    return table + [
        [label, *(f"{run[key]:.3g}" for run in both), "", ""]
        for key, label in OTHERS.items()
        if all(key in run for run in both)
    ]
