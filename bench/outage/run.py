"""`./dev bench outage`: measure how long clients wait when a server, a client or a disk fails.

Each side has one pool with a replica 3, an arbiter and a dispersed volume. Both daemons run with the
default timeouts, and a third side is gd2raft with `group fast-failover`. A dead
machine's packets are dropped. The sides run at the same time, because they mostly wait for timers.
On the third side, one disk is then frozen, and later throttled under heavy writes.
"""

import argparse
import contextlib
import itertools
import json
import statistics
import sys
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor

from bench.common import arguments as common
from bench.common import report
from bench.outage import faults, trials
from bench.outage.load import HEAVY, LIGHT
from bench.outage.pools import (
    HOSTS,
    VOLUMES,
    FastFailoverPool,
    Gd2raftPool,
    GlusterdPool,
    OutagePool,
)
from bench.outage.trials import Outcome, Outcomes
from bench.rig import namespaces, ours, theirs
from bench.rig.namespaces import Rig, RigError
from bench.rig.waiting import NotDone

GOAL = 0.2
COMPARED = DEAD_SERVER, DEAD_CLIENT = "dead_server", "dead_client_lock"
FROZEN, THROTTLED = "frozen_disk_after_command", "throttled_disk"
BREAKS_S, SUSPENDED_S = (3, 12), 20
ERRORS_SHOWN = 3


class Results:
    """One side's outcomes, by trial and round."""

    def __init__(self, label: str) -> None:
        self.label = label
        self.trials = defaultdict[str, list[Outcomes]](list)
        self.hang_reported_s = 0.0

    def add(self, trial: str, found: Outcomes) -> None:
        self.trials[trial].append(found)
        pauses = ", ".join(f"{volume} {each.pause_s:.1f} s" for volume, each in found.items())
        errors = [line for each in found.values() for line in (*each.wrong, *each.failed)]
        print(f"{self.label}: {trial}: {pauses}", *errors[:ERRORS_SHOWN], sep="\n", file=sys.stderr)

    def of(self, *names: str) -> list[Outcome]:
        return [o for name in names for found in self.trials.get(name, ()) for o in found.values()]

    def median_s(self, trial: str, volume: str) -> float:
        return statistics.median(found[volume].pause_s for found in self.trials[trial])

    @property
    def errors(self) -> int:
        """Count wrong bytes anywhere, and failed writes of a client that kept its network."""
        connected = [name for name in self.trials if not name.startswith("client_cut_off")]
        failed = sum(len(each.failed) for each in self.of(*connected))
        return failed + sum(len(each.wrong) for each in self.of(*self.trials))

    @property
    def false_disconnects(self) -> int:
        return sum(each.disconnects for each in self.of(THROTTLED))


def main(arguments: list[str]) -> int:
    options = _parser().parse_args(arguments)
    if reason := namespaces.why_not() or ours.why_not() or theirs.why_not():
        raise NotDone(reason)
    try:
        mine, default, other = measure(options)
    except RigError as error:
        raise NotDone(str(error)) from error
    rows, text = table(mine, default, other), conclusion(mine, other, options.minutes)
    report.show(rows)
    print(text)
    if options.write_docs:
        facts = [" ".join(__doc__.split("\n\n")[1].split())]
        report.write_section("outage", "Outages", facts, f"{report.markdown(rows)}\n\n{text}")
    if options.json:
        print(json.dumps(result(mine, default, other)))
    return int(bool(mine.errors or default.errors or mine.false_disconnects))


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="bench outage", description=__doc__)
    common.output(parser)
    parser.add_argument(
        "--rounds", type=common.count, default=3, help="dead servers and clients (default: 3)"
    )
    parser.add_argument(
        "--minutes", type=common.positive, default=10.0, help="on the throttled disk (default: 10)"
    )
    parser.add_argument(
        "--risks", action="store_true", help="also interrupt a client's network and suspend bricks"
    )
    parser.add_argument("--keep", action="store_true", help="keep the directories with all logs")
    return parser


def measure(options: argparse.Namespace) -> tuple[Results, Results, Results]:
    # After an error, the rigs close first, which also stops the threads.
    with ThreadPoolExecutor(2) as threads, contextlib.ExitStack() as stack:
        rigs = [stack.enter_context(Rig(HOSTS, keep=options.keep)) for _ in range(3)]
        default = threads.submit(_on_either_side, Gd2raftPool(rigs[2]), options)
        other = threads.submit(_on_either_side, GlusterdPool(rigs[1]), options)
        mine = _on_either_side(pool := FastFailoverPool(rigs[0]), options)
        mine.hang_reported_s, released = trials.frozen_disk(pool, pool.peers[1])
        mine.add(FROZEN, released)
        mine.add(THROTTLED, trials.throttled_disk(pool, pool.peers[1], options.minutes * 60))
        return mine, default.result(), other.result()


def _on_either_side(pool: OutagePool, options: argparse.Namespace) -> Results:
    print(f"{pool.label} in {pool.rig.directory}", file=sys.stderr)
    results = Results(pool.label)
    faults.add_disk(pool.hosts[1])
    pool.form()
    pool.serve()
    for victim in itertools.islice(itertools.cycle(pool.peers), options.rounds):
        results.add(DEAD_SERVER, trials.dead_server(pool, victim))
        results.add(DEAD_CLIENT, trials.dead_client_lock(pool))
    if options.risks:
        for seconds in BREAKS_S:
            results.add(f"client_cut_off_{seconds}_s", trials.client_cut_off(pool, seconds))
        for name, shape in (("light", LIGHT), ("heavy", HEAVY)):
            found = trials.suspended_bricks(pool, shape, SUSPENDED_S)
            results.add(f"bricks_suspended_{SUSPENDED_S}_s_{name}_load", found)
    return results


def ratios(mine: Results, other: Results) -> dict[str, float]:
    """Compare the medians of each volume type, and return the worst ratio of each trial."""
    return {t: max(mine.median_s(t, v) / other.median_s(t, v) for v in VOLUMES) for t in COMPARED}


def table(mine: Results, *others: Results) -> list[list[str]]:
    def pause(side: Results, trial: str, volume: str) -> str:
        values = [found[volume].pause_s for found in side.trials[trial]]
        spread = f" ({min(values):.1f} - {max(values):.1f})" if values[1:] else ""
        return f"{side.median_s(trial, volume):.1f}{spread}"

    def row(side: Results, trial: str) -> list[str]:
        counts = [(len(o.failed), len(o.wrong), o.disconnects, o.lock_lost) for o in side.of(trial)]
        sums = ["" if trial == DEAD_CLIENT else str(sum(c)) for c in zip(*counts, strict=True)]
        if not trial.startswith("client_cut_off"):
            sums[-1] = ""
        pauses = [pause(side, trial, volume) for volume in VOLUMES]
        return [trial.replace("_", " "), side.label, *pauses, *sums]

    counted = ["failed writes", "wrong blocks", "disconnects", "lost locks"]
    rows = [row(side, t) for t in mine.trials for side in (mine, *others) if t in side.trials]
    return [["", "", *(f"{volume}, s" for volume in VOLUMES), *counted], *rows]


def conclusion(mine: Results, other: Results, minutes: float) -> str:
    found = ratios(mine, other)
    written_mib = sum(each.written_bytes for each in mine.of(THROTTLED)) >> 20
    return (
        "Times are the longest wait of a client, as the median and range of the rounds. The worst "
        f"ratio of fast-failover to glusterd is {found[DEAD_SERVER]:.2f} for a dead server and "
        f"{found[DEAD_CLIENT]:.2f} for a dead client's lock (goal: at most {GOAL:g}, "
        f"{'met' if max(found.values()) <= GOAL else 'MISSED'}). Health reported the frozen disk "
        f"after {mine.hang_reported_s:.0f} s. In {minutes:g} minutes with one disk throttled to "
        f"{trials.THROTTLE_BYTES_PER_S >> 20} MiB/s, {HEAVY.files * len(VOLUMES)} writers wrote "
        f"{written_mib} MiB with {mine.false_disconnects} false disconnects."
    )


def result(mine: Results, default: Results, other: Results) -> dict[str, object]:
    return {
        "errors": mine.errors + default.errors,
        "their_errors": other.errors,
        "false_disconnects": mine.false_disconnects,
        "ours_over_theirs": ratios(mine, other),
        "hang_reported_s": mine.hang_reported_s,
        "pause_s": {
            name: {trial: {v: side.median_s(trial, v) for v in VOLUMES} for trial in side.trials}
            for name, side in (("ours", mine), ("ours_by_default", default), ("theirs", other))
        },
    }
