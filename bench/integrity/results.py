"""The outcome of a cell, and the forms in which a run is reported."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple

import msgspec

from bench.common import records, report
from bench.integrity import limits
from bench.integrity.operations import OPERATIONS
from bench.integrity.volume_types import TYPES

PASSED, LIMIT, REFUSED, FAILED = "ok", "limit", "refused", "FAILED"
INTERRUPTED = "interrupted"
"""The benchmark was stopped before the cell ended. A resumed run tries such a cell again."""
BY_SEVERITY = (INTERRUPTED, PASSED, LIMIT, REFUSED, FAILED)


class Result(NamedTuple):
    operation: str
    volume_type: str
    outcome: str
    reason: str = ""
    seconds: float = 0.0
    steps: int = 0
    """The number of changes that the workload made and synced."""
    client_errors: int = 0
    logs: str = ""
    commits: int = 0
    """The number of commits that the applications acknowledged."""

    @property
    def name(self) -> str:
        return f"{self.operation}/{self.volume_type}"

    def line(self) -> str:
        facts = f"{self.seconds:.0f} s, {self.steps} changes, {self.commits} commits, "
        facts += f"{self.client_errors} client errors"
        details = [text for text in (self.reason, self.logs and f"logs: {self.logs}") if text]
        return "\n    ".join([f"{self.outcome:7} {self.name} ({facts})", *details])


class Attempt(records.Record, frozen=True, kw_only=True):
    """A stored result. If `against` names another daemon, `commit` is only the benchmark's."""

    against: str = ""
    operation: str
    volume_type: str
    outcome: str
    reason: str = ""
    seconds: float = 0.0
    steps: int = 0
    client_errors: int = 0
    commits: int = 0
    options: list[str] = []
    """Each volume option or group that the benchmark set, with its value."""

    @property
    def name(self) -> str:
        return f"{self.operation}/{self.volume_type}"

    @property
    def daemon(self) -> str:
        return f"{self.against}, judged by {self.commit}" if self.against else self.commit


def summary(attempts: Sequence[Attempt]) -> dict[str, Any]:
    count = [each.outcome for each in attempts].count
    return {
        "cells": len({each.name for each in attempts}),
        "attempts": len(attempts),
        "failed": count(FAILED),
        "refused": count(REFUSED),
        "limits": count(LIMIT),
        "interrupted": count(INTERRUPTED),
        "seed": attempts[-1].seed,
        "glusterfs": attempts[-1].glusterfs,
        "results": [msgspec.structs.asdict(each) for each in attempts],
    }


def totals(attempts: Sequence[Attempt]) -> str:
    return (
        "{cells} cells in {attempts} attempts, of which {failed} failed, {refused} were refused, "
        "{interrupted} were interrupted and {limits} met a limit of GlusterFS."
    ).format(**summary(attempts))


def _passes(attempts: Sequence[Attempt]) -> str:
    return f"{sum(each.outcome in (PASSED, LIMIT) for each in attempts)}/{len(attempts)}"


def _cell(row: Sequence[Attempt], volume_type: str) -> str:
    if own := [each for each in row if each.volume_type == volume_type]:
        return f"{max((each.outcome for each in own), key=BY_SEVERITY.index)} {_passes(own)}"
    operation = OPERATIONS.get(row[0].operation)
    return "not run" if operation and TYPES[volume_type] in operation.types else "-"


def table(
    attempts: Sequence[Attempt], types: Sequence[str], *, by_commit: bool = True
) -> list[list[str]]:
    """Return one row for each operation, and with `by_commit` for each of its commits."""
    groups = records.grouped(attempts, lambda a: (a.operation, a.daemon if by_commit else ""))
    rows = [
        [operation, ", ".join(records.grouped(row, lambda each: each.daemon))]
        + [_cell(row, name) for name in types]
        for (operation, _), row in groups.items()
    ]
    places = {name: place for place, name in enumerate(OPERATIONS)}
    return [["operation", "commit", *types], *sorted(rows, key=lambda row: places.get(row[0], 0))]


def _names(some: Sequence[Attempt], attempts: Sequence[Attempt]) -> str:
    """List cells, and abbreviate a whole column or row of `attempts` with an asterisk."""
    chosen = {each.name for each in some}
    others = [each for each in attempts if each.name not in chosen]

    def shortest(one: Attempt) -> str:
        if all(each.volume_type != one.volume_type for each in others):
            return f"*/{one.volume_type}"
        whole_row = all(each.operation != one.operation for each in others)
        return f"{one.operation}/*" if whole_row else one.name

    return ", ".join(sorted({f"`{shortest(each)}`" for each in some}))


def _options(attempts: Sequence[Attempt]) -> list[str]:
    return [
        f"The benchmark set `{option}` in "
        f"{_names([each for each in attempts if option in each.options], attempts)}."
        for option in sorted({option for each in attempts for option in each.options})
    ]


def _limits_met(attempts: Sequence[Attempt]) -> list[str]:
    excused = [each for each in attempts if each.outcome == LIMIT]
    return [
        f"{reason.capitalize()}: {', '.join(names)}."
        for reason in limits.REASONS
        if (names := sorted({f"`{one.name}`" for one in excused if reason in one.reason}))
    ]


def _part(title: str, stored: Sequence[Attempt]) -> list[str]:
    latest = {each.name: each.commit for each in stored}
    attempts = [each for each in stored if each.commit == latest[each.name]]
    earlier = [each for each in stored if each.commit != latest[each.name]]
    by_row = records.grouped(earlier, lambda each: each.operation)
    heading, *rows = table(attempts, list(TYPES), by_commit=False)
    rows = [[*row, _passes(by_row[row[0]]) if row[0] in by_row else "-"] for row in rows]
    seeds = ", ".join(dict.fromkeys(str(each.seed) for each in attempts))
    failures = [
        f"**{each.outcome}:** `{each.name}` with seed {each.seed}: " + records.quoted(each.reason)
        for each in attempts
        if each.outcome in (FAILED, REFUSED)
    ]
    return [
        f"**{title}: {totals(attempts)}**",
        report.markdown([[*heading, "earlier"], *rows]),
        *([f"Earlier commits ran {totals(earlier)}"] if earlier else []),
        report.bullets(
            [f"Seeds: {seeds}.", *failures, *_limits_met(attempts), *_options(attempts)]
        ),
    ]


def section(attempts: Sequence[Attempt]) -> str:
    """Show each cell at its latest commit, and count all other attempts."""
    facts = [
        *records.origin("integrity", attempts),
        "A cell shows its worst outcome, and then its passes and attempts at its latest commit. "
        "`ok` and `limit` count as passes. The last column counts the row at earlier commits.",
        "Repeat: `./dev bench integrity --write-docs`.",
    ]
    parts = []
    groups = records.grouped(attempts, lambda each: (each.glusterfs, each.against))
    for (version, against), own in sorted(groups.items()):
        if against:
            rows = ", ".join(f"`{name}`" for name in records.grouped(own, lambda a: a.operation))
            parts.append(f"Under {against} with GlusterFS {version}, {rows} ran {totals(own)}")
        else:
            parts += _part(f"GlusterFS {version}", own)
    return "\n\n".join([report.bullets(facts), *parts])
