"""Runs the trials of `user.isolate-dead-peers` on several pools at once, and reports them."""

from __future__ import annotations

import argparse
import contextlib
import json
import sys
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple, TypeVar

from bench.common import arguments as common
from bench.common import report
from bench.outage.isolation import trials
from bench.outage.isolation.site import HOSTS, WITH_OPTION, Site
from bench.outage.isolation.trials import CASES, Outcome, Outcomes
from bench.outage.isolation.workload import Call
from bench.outage.pools import PEERS, VOLUMES
from bench.rig import theirs
from bench.rig.namespaces import Rig
from bench.rig.pool import GD2RAFT, GLUSTERD

T = TypeVar("T")
R = TypeVar("R")
GOAL_S = 10.0
SETTING = (
    "Each pool has three servers and two peers without bricks, and a replica 3, an arbiter and a "
    "dispersed volume. Those two peers mount each volume again for each fault. Each writes to a locked "
    "image, and both write to one file and one directory. Data is judged after self-heal, "
    "through a new mount and on each replica."
)


class Harm(NamedTuple):
    failed_calls: int
    lost_locks: int
    wrong_data: int
    unhealed_files: int
    hung_programs: int
    old_reads: int

    @classmethod
    def of(cls, *found: Outcome) -> Harm:
        counts = [
            (len(o.failed), len(o.lost_locks), len(o.wrong), o.unhealed, len(o.hung), o.old_reads)
            for o in found
        ]
        return cls(*map(sum, zip(*counts, strict=True)))


class Report(NamedTuple):
    """One section of the results. `problems` is empty if the goal is met."""

    name: str
    title: str
    rows: list[list[str]]
    text: str
    problems: list[str]


def add_options(parser: argparse.ArgumentParser) -> None:
    group = parser.add_argument_group("the option user.isolate-dead-peers")
    add = group.add_mutually_exclusive_group().add_argument
    add("--dead-peers", action="store_true", help="let each server die, under mounts and QEMU")
    add(
        "--breaks",
        nargs="+",
        type=common.count,
        metavar="SECONDS",
        help="compare network breaks of these lengths with glusterd, for example 3 8 21 35",
    )
    group.add_argument(
        "--cases", nargs="+", choices=CASES, default=list(CASES), help="only these breaks"
    )
    group.add_argument(
        "--pools", type=common.count, default=2, help="of each side for the breaks (default: 2)"
    )


def main(options: argparse.Namespace) -> int:
    reports = [_dead_peers(options)] if options.dead_peers else _breaks(options)
    for each in reports:
        verdict = (
            f"**MISSED:** {'; '.join(each.problems)}." if each.problems else "The goal is met."
        )
        print(each.title)
        report.show(each.rows)
        print(each.text, verdict)
        if options.write_docs:
            body = f"{report.markdown(each.rows)}\n\n{each.text} {verdict}"
            facts = [SETTING, f"GlusterFS {theirs.version()}."]
            report.write_section(each.name, each.title, facts, body)
    if options.json:
        print(json.dumps({each.name: each.problems for each in reports}))
    return int(any(each.problems for each in reports))


def _on_each_side(
    sides: Sequence[str],
    jobs: Sequence[T],
    trial: Callable[[Site, T], R],
    pools: int,
    *,
    keep: bool,
) -> dict[str, dict[T, R]]:
    """Run every job once on each side. The pools of a side share its jobs."""
    found: dict[str, dict[T, R]] = {side: {} for side in sides}
    waiting = {side: iter(jobs) for side in sides}

    def work(site: Site) -> None:
        print(f"{site.label} in {site.rig.directory}", file=sys.stderr)
        site.start()
        for job in waiting[site.label]:
            found[site.label][job] = trial(site, job)

    # After an error, the rigs close first, which also stops the threads.
    with ThreadPoolExecutor(len(sides) * pools) as threads, contextlib.ExitStack() as stack:
        sites = [
            Site(side, stack.enter_context(Rig(HOSTS, keep=keep))) for side in [*sides] * pools
        ]
        list(threads.map(work, sites))
    return found


def _print(site: Site, fault: str, found: Outcomes) -> None:
    for volume, each in found.items():
        errors = Counter(
            f"{c.program.host.name} {c.program.kind} {c.error:.12}" for c in each.failed
        )
        print(
            f"{site.label}: {fault}: {volume}: {_longest_s(each.calls):.1f} s, {Harm.of(each)},",
            f"{each.disconnects} disconnects",
            *(f"\n    {count} times: {text}" for text, count in errors.items()),
            *(f"\n    {text}" for text in (*each.lost_locks, *each.wrong[:5])),
            *(f"\n    hangs: {p.host.name} {p.kind} {p.name}" for p in each.hung),
            file=sys.stderr,
        )


def _longest_s(calls: Iterable[Call]) -> float:
    return max(call.took_s for call in calls)


def _dead_peers(options: argparse.Namespace) -> Report:
    leaders = set()

    def trial(site: Site, number: int) -> Outcomes:
        if site.is_leader(site.servers[number - 1]):
            leaders.add((site.label, number))
        found = trials.dead_server(site, site.servers[number - 1])
        _print(site, f"server {number} dies", found)
        return found

    sides = (WITH_OPTION, GD2RAFT, GLUSTERD)
    found = _on_each_side(sides, range(1, PEERS + 1), trial, 1, keep=options.keep)
    heading = [f"{volume}, s" for volume in VOLUMES]
    heading += ["QEMU on a mount, s", "QEMU on libgfapi, s"]
    rows = [["dead server", "", *heading, "failed calls", "lost locks", "wrong data"]]
    problems = []
    for number in range(1, PEERS + 1):
        for side in sides:
            pauses_s = _pauses_s(found[side][number])
            harm = Harm.of(*found[side][number].values())
            victim = f"{number}, the leader" if (side, number) in leaders else str(number)
            times = (f"{each:.1f}" for each in pauses_s)
            rows.append([victim, side, *times, *map(str, harm[:3])])
            if side == WITH_OPTION and (max(pauses_s) > GOAL_S or any(harm)):
                problems.append(
                    f"without server {number}, a call took {max(pauses_s):.1f} s: {harm}"
                )
    text = (
        f"Times are the longest call. The goal with the option is at most {GOAL_S:g} s and no harm."
    )
    return Report("outage-dead-peers", "Isolating a dead server", rows, text, problems)


def _pauses_s(found: Outcomes) -> list[float]:
    """Return the longest call on each volume, and then that of each QEMU."""
    calls = [call for each in found.values() for call in each.calls]
    pauses_s = [_longest_s(each.calls) for each in found.values()]
    for name in ("qemu-mount", "qemu-libgfapi"):
        pauses_s.append(_longest_s(call for call in calls if call.program.name == name))
    return pauses_s


def _breaks(options: argparse.Namespace) -> list[Report]:
    def trial(site: Site, job: tuple[int, str]) -> Outcomes:
        seconds, case = job
        found = trials.network_break(site, CASES[case], seconds)
        _print(site, f"{case} for {seconds} s", found)
        return found

    jobs = [(seconds, case) for seconds in options.breaks for case in options.cases]
    jobs.sort(key=lambda job: -len(CASES[job[1]].breaks) * (job[0] + CASES[job[1]].gap_s))
    found = _on_each_side((WITH_OPTION, GLUSTERD), jobs, trial, options.pools, keep=options.keep)
    reports = []
    for seconds in options.breaks:
        mine = {case: found[WITH_OPTION][seconds, case] for case in options.cases}
        other = {case: found[GLUSTERD][seconds, case] for case in options.cases}
        reports.append(compare(seconds, mine, other))
    return reports


def compare(seconds: int, mine: Mapping[str, Outcomes], other: Mapping[str, Outcomes]) -> Report:
    """Compare each kind of harm on each volume. Less of one kind makes up for no other."""

    def cells(found: Outcomes) -> list[str]:
        outcomes = found.values()
        return [
            *map(str, Harm.of(*outcomes)),
            str(sum(each.disconnects for each in outcomes)),
            f"{max(_longest_s(each.calls) for each in outcomes):.0f}",
        ]

    kinds = [name.replace("_", " ") for name in Harm._fields]
    rows = [["break", *kinds, "disconnects", "longest call, s"]]
    problems = []
    for case in mine:
        pairs = zip(cells(mine[case]), cells(other[case]), strict=True)
        rows.append([case, *(" / ".join(pair) for pair in pairs)])
        for volume in mine[case]:
            harms = Harm.of(mine[case][volume]), Harm.of(other[case][volume])
            for kind, ours, glusterds in zip(kinds, *harms, strict=True):
                if ours > glusterds:
                    problems.append(f"{case}, {volume}: {ours} {kind} instead of {glusterds}")
    text = (
        "Each cell shows gd2raft with the option, and then glusterd. The goal is that none of the "
        "first six counts is higher on any volume. An old read lacks a write that another machine "
        "has completed, in a file that the reader keeps open without a lock or the page cache."
    )
    title = f"Network breaks of {seconds} s with `user.isolate-dead-peers`"
    return Report(f"outage-breaks-{seconds}", title, rows, text, problems)
