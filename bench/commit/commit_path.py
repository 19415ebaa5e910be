"""`bench commit-path`: breaks down the time of one commit, from the request to the reply.

It uses three real daemons and one client, as `bench commit` does. Each records CLOCK_MONOTONIC when
it receives a message, and around each socket write and each fdatasync. A commit's path is assembled
from these records. Each part is the median over all commits.
"""

from __future__ import annotations

import argparse
import bisect
import itertools
import json
import os
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import psutil
import uvloop

from bench.commit import commit_load, run
from bench.commit.commit_sides import Ours
from bench.common import arguments, report
from bench.rig.sides import NotDone

COMMITS = 3000
NOTES = "times.json"
PARTS = (
    ("client", "code", "encodes the request"),
    ("client", "wire", "to the leader"),
    ("leader", "code", "decodes, checks, appends"),
    ("leader", "wire", "to a follower"),
    ("follower", "code", "decodes, matches, writes"),
    ("follower", "disk", "fdatasync (the leader's is at the same time)"),
    ("follower", "code", "seals, acknowledges"),
    ("follower", "wire", "to the leader"),
    ("leader", "code", "counts, applies, answers"),
    ("leader", "wire", "to the client"),
    ("client", "code", "decodes the answer"),
)
KINDS = {"code": "our code", "wire": "TLS, write, wake-up, read", "disk": "fdatasync"}

Notes = dict[str, list[float]]


def take_notes() -> Notes:
    """Start recording timestamps in this process."""
    from gd2raft.rpc.connection import Connection

    notes: Notes = {}

    def noted(name: str, function: Callable[..., Any]) -> Callable[..., Any]:
        began, ended = notes.setdefault(name, []), notes.setdefault(f"{name} ended", [])

        def call(*given: Any) -> Any:
            began.append(time.monotonic())
            result = function(*given)
            ended.append(time.monotonic())
            return result

        return call

    for owner, attribute, name in (
        (Connection, "data_received", "read"),
        (Connection, "_write", "write"),
        (os, "fdatasync", "sync"),
    ):
        setattr(owner, attribute, noted(name, getattr(owner, attribute)))
    return notes


def way(began: float, ended: float, client: Notes, leader: Notes, follower: Notes) -> list[float]:
    """Return the seconds for each of PARTS, or none if another follower acknowledged first."""
    times = [began]
    for notes, names in (
        (client, ("write",)),
        (leader, ("read", "write")),
        (follower, ("read", "sync", "sync ended", "write")),
        (leader, ("read", "write")),
        (client, ("read",)),
    ):
        for name in names:
            at = bisect.bisect_left(notes[name], times[-1])
            if at == len(notes[name]) or notes[name][at] > ended:
                return []
            times.append(notes[name][at])
    return [after - before for before, after in itertools.pairwise([*times, ended])]


async def _commit(targets: dict[str, Any]) -> list[float]:
    """When each commit began, and the last ended."""
    target = commit_load.Ours(targets["addresses"][targets["leader"]], targets)
    await target.connect()
    times, value = [], os.urandom(commit_load.VALUE_BYTES)
    for number in range(COMMITS + 1):
        await target.commit(f"bench/{number % commit_load.KEYS}", value, commit_load.COMMIT_S)
        times.append(time.monotonic())
    target.close()
    return times


def _counters(pool: Ours) -> list[int]:
    """Count the three daemons' read and write system calls, and their wake-ups."""
    processes = [psutil.Process(pid) for pid in pool.pids]
    return [
        sum(sum(process.io_counters()[:2]) for process in processes),
        sum(process.num_ctx_switches().voluntary for process in processes),
    ]


def _measure(directory: Path) -> tuple[list[float], str]:
    """Microseconds for each of PARTS, and what was counted."""
    client = take_notes()
    with Ours(directory, [sys.executable, "-m", "bench.commit.commit_path"]) as pool:
        targets, before = pool.targets(), _counters(pool)
        times = uvloop.run(_commit(targets))
        calls, wakes = ((n - b) / COMMITS for b, n in zip(before, _counters(pool), strict=True))
    daemons = [json.loads((place / NOTES).read_text()) for place in pool.directories]
    syncs = sum(at > times[0] for notes in daemons for at in notes["sync"]) / COMMITS
    leader = daemons.pop(targets["leader"])
    ways = [
        found
        for began, ended in itertools.pairwise(times)
        for follower in daemons
        if (found := way(began, ended, client, leader, follower))
    ]
    if len(ways) < COMMITS / 2:
        raise NotDone(f"only {len(ways)} of {COMMITS} commits could be followed")
    counted = f"The three daemons together, for a commit: {calls:.1f} system calls that read or write, {syncs:.1f} fdatasyncs, {wakes:.1f} wake-ups."
    return [1e6 * statistics.median(part) for part in zip(*ways, strict=True)], counted


def _plot(parts: list[float], floor: tuple[float, float]) -> None:
    colours = {kind: f"C{number}" for number, kind in enumerate(KINDS)}
    with report.figure("commit-path", figsize=(9, 4.5)) as axes:
        starts = list(itertools.accumulate(parts, initial=0.0))
        for kind, label in KINDS.items():
            rows = [row for row, part in enumerate(PARTS) if part[1] == kind]
            bars = axes.barh(
                rows,
                [parts[r] for r in rows],
                left=[starts[r] for r in rows],
                color=colours[kind],
                label=label,
            )
            axes.bar_label(bars, [f"{parts[row]:.0f}" for row in rows], padding=3)
        sync, trip = (1000 * ms for ms in floor)
        bars = axes.barh(
            len(PARTS), [sync, trip], left=[0, sync], color=[colours["disk"], colours["wire"]]
        )
        axes.bar_label(bars, ["", f"{sync + trip:.0f}"], padding=3)
        names = [f"{who}: {what}" for who, _, what in PARTS]
        axes.set_yticks(range(len(PARTS) + 1), [*names, "floor: fdatasync and two round trips"])
        axes.invert_yaxis()
        axes.set(xlabel="microseconds since the request", xlim=(0, 1.08 * starts[-1]))
        axes.legend(loc="upper right")


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bench commit-path", description=__doc__)
    arguments.output(parser)
    options = parser.parse_args(words)
    with tempfile.TemporaryDirectory(prefix="bench-commit-") as directory:
        parts, counted = _measure(Path(directory))
        sync, trip = run.measure_floor(Path(directory))
    floor = (sync, 2 * trip)  # One round trip reaches the leader, and one reaches a follower.
    total, least = sum(parts), 1000 * sum(floor)
    rows = [
        ["", "µs"],
        *([f"{who}: {what}", f"{us:.0f}"] for (who, _, what), us in zip(PARTS, parts, strict=True)),
    ]
    facts = [
        f"One client, {COMMITS} commits over TLS. Every process records the time of each read, write and fdatasync. The plot shows medians.",
        f"The parts add up to {total:.0f} µs, {total / least:.1f} times the minimum of two round trips and one fdatasync.",
        counted,
    ]
    report.show(rows)
    print(*facts, sep="\n")
    if options.write_docs:
        _plot(parts, floor)
        report.write_section(
            "commit-path",
            "Where one commit spends its time",
            facts,
            "![The parts of a commit in time](../docs/plots/commit-path.svg)",
        )
    if options.json:
        print(json.dumps({"name": "commit-path", "parts_us": parts, "over_floor": total / least}))
    return 0


if __name__ == "__main__":  # a daemon that takes notes
    from gd2raft.main import main as run_daemon

    taken = take_notes()
    run_daemon()
    Path(sys.argv[-1]).with_name(NOTES).write_text(json.dumps(taken))
