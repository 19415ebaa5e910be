"""The results of `bench life` as text, as JSON and for bench/RESULTS.md.

This file must not know how they were measured.
"""

from __future__ import annotations

import datetime
from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from bench.common import report
from bench.common.proof import show_troubles
from bench.life.files import Found


class Phase(NamedTuple):
    """Counts of one phase: killed daemons, retried commands, moved files and acknowledged files."""

    name: str
    seconds: float
    kills: int
    commands: int
    repeated: int
    moved: int
    written: int


class Outcome(NamedTuple):
    """The results of one run.

    `files` counts the initial files, and `acknowledged` all files. `repeated` has the reasons for
    retries, and `violations` has messages.

    `informed` counts those of `clients` that used the replacement while its peer was still dead.
    This is not guaranteed: a GlusterFS 10.3 client tries its list of daemons once and stays with
    the last, which may be the dead peer's.
    """

    seed: int
    files: int
    every_s: float
    phases: Sequence[Phase]
    acknowledged: int
    repeated: Counter[str]
    found: Found
    errors: Sequence[str]
    violations: Sequence[str]
    informed: int
    clients: int

    @property
    def kills(self) -> int:
        return sum(phase.kills for phase in self.phases)


def rows(outcome: Outcome) -> list[list[str]]:
    found = [
        [
            "phase",
            "seconds",
            "daemons killed",
            "commands",
            "asked again",
            "files moved",
            "files written",
        ]
    ]
    for phase in outcome.phases:
        counts = (phase.kills, phase.commands, phase.repeated, phase.moved, phase.written)
        found.append([phase.name, f"{phase.seconds:.1f}", *map(str, counts)])
    sums = [sum(column) for column in zip(*(phase[1:] for phase in outcome.phases), strict=True)]
    return [*found, ["all", f"{sums[0]:.1f}", *(str(int(count)) for count in sums[1:])]]


def verdict(outcome: Outcome) -> str:
    found = outcome.found
    return (
        f"{outcome.acknowledged} files acknowledged: {len(found.wrong)} with a wrong checksum, {len(found.missing)} missing, "
        f"{len(found.unlisted)} not listed, {len(outcome.errors)} errors of clients, {len(outcome.violations)} violations in all"
    )


def informed(outcome: Outcome) -> str:
    return f"{outcome.informed} of {outcome.clients} clients knew of the replaced brick before its dead peer was back"


def show(outcome: Outcome) -> None:
    report.show(rows(outcome))
    show_troubles(outcome.repeated, outcome.violations)
    print(f"\n{informed(outcome)}")
    print(f"{verdict(outcome)}; seed {outcome.seed}")


def as_json(outcome: Outcome) -> dict[str, object]:
    return {
        "name": "life",
        "files": outcome.acknowledged,
        "kills": outcome.kills,
        "repeated": outcome.repeated.total(),
        "moved": sum(phase.moved for phase in outcome.phases),
        "wrong": len(outcome.found.wrong),
        "missing": len(outcome.found.missing),
        "errors": len(outcome.errors),
        "violations": len(outcome.violations),
        "seconds": round(sum(phase.seconds for phase in outcome.phases), 1),
        "seed": outcome.seed,
    }


def write_docs(outcome: Outcome, repeat: str) -> None:
    """Write the section of bench/RESULTS.md. `repeat` holds the arguments that repeat the run."""
    lines = [
        f"{datetime.datetime.now(datetime.UTC).date()}, commit {report.commit()}, seed {outcome.seed}.",
        f"{report.machine()}; five peers in network namespaces on this one machine, all bricks on one disk.",
        "Two mounted clients keep creating, writing, fsyncing and closing files on a replica 3 volume. One, two or all daemons are killed with kill -9 "
        f"about {outcome.every_s:g} s after the previous ones have returned, and are restarted within 2 s.",
        f"**{verdict(outcome)}**, checked through a fresh mount and on the disk of every brick.",
        f"{informed(outcome)}. A GlusterFS 10.3 client goes through its list of daemons only once and stays with the last, which may be the dead peer.",
        "A command that got no answer, or failed because a peer had just died, was repeated until it succeeded.",
        f"Repeat: `./dev bench life {repeat} --write-docs`.",
    ]
    body = "\n".join(
        [
            "## A volume's life cycle under kill -9",
            "",
            *(f"- {line}" for line in lines),
            "",
            report.markdown(rows(outcome)),
        ]
    )
    report.replace_section(report.PAGE, "life", body)
