"""The results of `bench space` as text, as JSON and for bench/RESULTS.md.

This file must not know how they were measured.
"""

import datetime
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from bench.common import report
from bench.common.proof import show_troubles

COLUMNS = ("created", "expanded", "deleted", "no space", "failed")


class Outcome(NamedTuple):
    """The results of one run.

    `done` counts commands by (shape, one of COLUMNS). `comparisons` counts the comparisons of
    records and disks, which covered that many bricks and bytes in total. `fullest` is the largest
    allocated share of the capacity that was observed, and `looks` is the number of observations.
    `repeated` has the reasons for retries.
    """

    seed: int
    volumes: int
    peers: int
    devices: int
    clients: int
    every_s: float
    seconds: float
    kills: int
    done: Mapping[tuple[str, str], int]
    capacity: int
    comparisons: int
    compared_bytes: int
    fullest: float
    looks: int
    compared_bricks: int
    repeated: Counter[str]
    violations: Sequence[str]

    def total(self, column: str) -> int:
        return sum(times for (_, what), times in self.done.items() if what == column)


def rows(outcome: Outcome) -> list[list[str]]:
    shapes = sorted({shape for shape, _ in outcome.done})
    found = [
        ["", *COLUMNS],
        *(
            [shape, *(str(outcome.done.get((shape, column), 0)) for column in COLUMNS)]
            for shape in shapes
        ),
    ]
    return [*found, ["all", *(str(outcome.total(column)) for column in COLUMNS)]]


def verdict(outcome: Outcome) -> str:
    return (
        f"{outcome.total('created')} volumes created, {outcome.total('expanded')} enlarged, {outcome.total('deleted')} deleted, {outcome.kills} daemons killed: "
        f"{len(outcome.violations)} differences between allocation records and disks, or other violations"
    )


def show(outcome: Outcome) -> None:
    report.show(rows(outcome))
    show_troubles(outcome.repeated, outcome.violations)
    print(f"\n{full(outcome)}\n{verdict(outcome)}; seed {outcome.seed}")


def full(outcome: Outcome) -> str:
    return (
        f"At most {100 * outcome.fullest:.0f} % of the devices' space was allocated in {outcome.looks} samples of the allocation records. There were "
        f"{outcome.comparisons} comparisons with the disks, of {outcome.compared_bricks} bricks with {outcome.compared_bytes} bytes in all"
    )


def as_json(outcome: Outcome) -> dict[str, object]:
    return {
        "name": "space",
        "volumes": outcome.volumes,
        "peers": outcome.peers,
        **{column.replace(" ", "_"): outcome.total(column) for column in COLUMNS},
        "kills": outcome.kills,
        "repeated": outcome.repeated.total(),
        "capacity_bytes": outcome.capacity,
        "comparisons": outcome.comparisons,
        "compared_bytes": outcome.compared_bytes,
        "compared_bricks": outcome.compared_bricks,
        "fullest": round(outcome.fullest, 3),
        "looks": outcome.looks,
        "violations": len(outcome.violations),
        "seconds": round(outcome.seconds, 1),
        "seed": outcome.seed,
    }


def write_docs(outcome: Outcome, repeat: str) -> None:
    """Write the section of bench/RESULTS.md. `repeat` holds the arguments that repeat the run."""
    lines = [
        f"{datetime.datetime.now(datetime.UTC).date()}, commit {report.commit()}, seed {outcome.seed}; {outcome.seconds:.0f} s.",
        f"{report.machine()}; three peers in network namespaces on this one machine, {outcome.devices} devices (directories with XFS images on loop devices) of "
        f"{outcome.capacity // outcome.devices} bytes each.",
        f"{outcome.clients} clients request volumes of arbitrary sizes from all peers in turn. One, two or all daemons are killed with kill -9 about "
        f"{outcome.every_s:g} s after the previous ones have returned, and are restarted within 2 s. Some volumes are started.",
        f"**{verdict(outcome)}.**",
        "After each of four rounds and after the last deletion, the idle pool's records are compared with the image files and their sizes, the mounts and the files "
        "behind them, the kernel's loop devices, the bricks of all volumes, and the acknowledged commands. At the end every device must have its original free space.",
        f"Repeat: `./dev bench space {repeat} --write-docs`.",
    ]
    body = "\n".join(
        [
            "## Space for volumes under kill -9",
            "",
            *(f"- {line}" for line in lines),
        ]
    )
    report.submit("space", body)
