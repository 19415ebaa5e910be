"""`bench files`: compare what an application gets from glusterd's defaults and from gd2raft's.

One client mounts a volume of each side, and the sides take turns in every round. `default` is a new
replica 3 volume, and `read_mostly` also has that group. `dispersed` is a new volume of 2 + 1 bricks.
Our mounts have the options of `gd2 volume mount-line`, and each ratio is to glusterd's volume of the
same type.
"""

import argparse
import contextlib
import shutil
import statistics
import sys
from collections import defaultdict
from dataclasses import dataclass, field
from pathlib import Path

from bench.common import arguments, report
from bench.common.proof import proved
from bench.files import database, workloads
from bench.files.pools import OurPool, mounted
from bench.files.workloads import WORKLOADS, Client, Cost, Size
from bench.outage.pools import HOSTS, GlusterdPool
from bench.rig import namespaces, ours, theirs
from bench.rig.namespaces import Rig

THEIRS, DEFAULT, READ_MOSTLY = "glusterd", "default", "read_mostly"
THEIRS_DISPERSED, DISPERSED = "glusterd_dispersed", "dispersed"
SIDES = THEIRS, DEFAULT, READ_MOSTLY, THEIRS_DISPERSED, DISPERSED
OURS = {DEFAULT: THEIRS, READ_MOSTLY: THEIRS, DISPERSED: THEIRS_DISPERSED}
"""Each of our sides, with the side of glusterd that it is compared with."""
SHAPES = {THEIRS: ("replica", "3"), THEIRS_DISPERSED: ("disperse", "3", "redundancy", "1")}
GOAL = 0.2
SLOWDOWN_MAX = 2.0


@dataclass
class Outcome:
    """`costs` has one entry for each round, by side and workload."""

    file_system: str
    costs: dict[tuple[str, str], list[Cost]] = field(default_factory=lambda: defaultdict(list))
    violations: list[str] = field(default_factory=list)

    def seconds(self, side: str, work: str) -> list[float]:
        return [cost.seconds for cost in self.costs[side, work]]

    def packets(self, side: str, work: str) -> int:
        return round(statistics.median(cost.packets for cost in self.costs[side, work]))

    def ratio(self, side: str, work: str) -> float:
        mine, other = (statistics.median(self.seconds(each, work)) for each in (side, OURS[side]))
        return mine / other

    def table(self) -> list[list[str]]:
        rows = [["", *(f"{s}, ms" for s in SIDES), *(f"{s}, ratio" for s in OURS), "packets"]]
        for work in WORKLOADS:
            times = (_spread(self.seconds(side, work)) for side in SIDES)
            ratios = (f"{self.ratio(side, work):.2f}" for side in OURS)
            packets = " / ".join(str(self.packets(side, work)) for side in SIDES)
            rows.append([work, *times, *ratios, packets])
        return rows

    def conclusion(self) -> str:
        ratio = self.ratio(READ_MOSTLY, "reread")
        slow = [
            f"`{work}` on `{side}`"
            for side in (DEFAULT, DISPERSED)
            for work in WORKLOADS
            if self.ratio(side, work) > SLOWDOWN_MAX
        ]
        return (
            "Times are the median and range of the rounds, and packets are those that the client "
            f"sent. With the group, the ratio for `reread` is {ratio:.2f} (goal: at most {GOAL:g}, "
            f"{'met' if ratio <= GOAL else 'MISSED'}). With default settings, these take over "
            f"{SLOWDOWN_MAX:g} times as long as under glusterd: {', '.join(slow) or 'none'}."
        )

    def as_json(self) -> dict[str, object]:
        return {
            "ours_over_theirs": {s: {w: self.ratio(s, w) for w in WORKLOADS} for s in OURS},
            "seconds": {s: {w: self.seconds(s, w) for w in WORKLOADS} for s in SIDES},
            "packets": {s: {w: self.packets(s, w) for w in WORKLOADS} for s in SIDES},
            "violations": self.violations,
        }


def _spread(seconds: list[float]) -> str:
    figures = (report.milliseconds(1000 * pick(seconds)) for pick in (statistics.median, min, max))
    return "{} ({} - {})".format(*figures)


def _clients(our_rig: Rig, their_rig: Rig, size: Size) -> dict[str, Client]:
    mine = OurPool(our_rig, {side: SHAPES[other] for side, other in OURS.items()})
    clients = {}
    for pool in (GlusterdPool(their_rig, SHAPES), mine):
        pool.form()
        pool.client.count_sent()
        for side in pool.volumes:
            if side == READ_MOSTLY:
                mine.apply_group(side)
            needed = mine.mount_options(side) if side in OURS else "defaults"
            pool.manage("volume", "start", side)
            own = mounted(pool, pool.client, side, needed)
            other = mounted(pool, pool.other_client, side, needed)
            clients[side] = Client(pool.client, own, other, size)
    return clients


def measure(directory: Path, rounds: int, size: Size) -> Outcome:
    outcome = Outcome(report.file_system(directory))
    with contextlib.ExitStack() as stack:
        rigs = [stack.enter_context(Rig(HOSTS, directory=directory, keep=True)) for _ in range(2)]
        clients = _clients(rigs[0], rigs[1], size)
        for number in range(rounds):
            print(f"round {number + 1}", file=sys.stderr)
            turns = SIDES[number % len(SIDES) :] + SIDES[: number % len(SIDES)]
            for client in clients.values():
                client.begin_round(number)
            for name in workloads.ORDER:
                for side in turns:
                    outcome.costs[side, name].append(WORKLOADS[name](clients[side]))
    outcome.violations = [f"{s} read wrong data: {n}" for s in SIDES for n in clients[s].wrong]
    return outcome


def _show(outcome: Outcome) -> None:
    report.show(outcome.table())
    print(outcome.conclusion(), *outcome.violations, sep="\n")


def _write_docs(outcome: Outcome, rounds: int, size: Size) -> None:
    facts = [
        " ".join(__doc__.split("\n\n")[1].split()),
        f"GlusterFS {theirs.version()}, {rounds} rounds, bricks on {outcome.file_system}. There "
        f"are {size.files} small files of 4 KiB, and the large file has {size.large_mib} MiB.",
        *(f"`{name}`: {work.__doc__}" for name, work in WORKLOADS.items()),
    ]
    body = f"{report.markdown(outcome.table())}\n\n{outcome.conclusion()}"
    report.write_section("files", "File operations", facts, body)


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bench files", description=__doc__)
    parser.add_argument("--rounds", type=arguments.count, default=5, help="(default: 5)")
    parser.add_argument("--small", action="store_true", help="use few files, to try the benchmark")
    parser.add_argument(
        "--folder",
        dest="directory",
        type=arguments.directory,
        default=Path("/dev/shm"),
        help="where the bricks go (default: %(default)s)",
    )
    parser.add_argument("--keep", action="store_true", help="keep the bricks and logs")
    parser.set_defaults(seed=0)
    arguments.output(parser)
    options = parser.parse_args(words)
    size = workloads.SMALL if options.small else workloads.FULL
    no_fio = None if shutil.which("fio") else "fio is not installed"
    no_pgbench = None if database.programs() else "PostgreSQL is not installed"
    return proved(
        "files",
        options,
        f"{options.rounds} rounds",
        lambda directory: measure(directory, options.rounds, size),
        cannot=namespaces.why_not() or ours.why_not() or theirs.why_not() or no_fio or no_pgbench,
        show=_show,
        write_docs=lambda outcome: _write_docs(outcome, options.rounds, size),
        as_json=Outcome.as_json,
    )
