"""The outcome of a cell, and the forms in which a run is reported."""

from collections import Counter
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import msgspec

from bench.common import records, report
from bench.integrity import limits
from bench.integrity.operations import OPERATIONS
from bench.integrity.volume_types import ALL_TYPES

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
    return "not run" if operation and ALL_TYPES[volume_type] in operation.types else "-"


def table(attempts: Sequence[Attempt], types: Sequence[str]) -> list[list[str]]:
    """Return one row for each operation and commit."""
    groups = records.grouped(attempts, lambda a: (a.operation, a.daemon))
    rows = [
        [operation, ", ".join(records.grouped(row, lambda each: each.daemon))]
        + [_cell(row, name) for name in types]
        for (operation, _), row in groups.items()
    ]
    places = {name: place for place, name in enumerate(OPERATIONS)}
    return [["operation", "commit", *types], *sorted(rows, key=lambda row: places.get(row[0], 0))]


def _is_current(attempts: Sequence[Attempt]) -> Callable[[Attempt], bool]:
    """Return a test for whether an attempt ran at the latest commit of its cell."""
    latest = {(each.name, each.glusterfs): each.commit for each in attempts}
    return lambda each: each.commit == latest[each.name, each.glusterfs]


def _overview(current: Sequence[Attempt], earlier: Sequence[Attempt]) -> list[list[str]]:
    """Return one row for each operation, with its passes under each version of GlusterFS."""
    versions = sorted({each.glusterfs for each in current})
    places = {name: place for place, name in enumerate(OPERATIONS)}
    operations = sorted({each.operation for each in current}, key=lambda n: (places.get(n, 0), n))
    rows = [["operation", *(f"GlusterFS {version}" for version in versions), "earlier commits"]]
    for operation in operations:
        own = [each for each in current if each.operation == operation]
        groups = [[each for each in own if each.glusterfs == version] for version in versions]
        groups.append([each for each in earlier if each.operation == operation])
        rows.append([operation, *(_passes(group) if group else "-" for group in groups)])
    return rows


def _notes(current: Sequence[Attempt]) -> list[str]:
    """Name each failure, and count the limits that were met and the options that were set."""
    notes = [
        f"**{each.outcome}:** `{each.name}` with GlusterFS {each.glusterfs}, commit {each.commit} "
        f"and seed {each.seed}: {records.quoted(each.reason)}"
        for each in current
        if each.outcome in (FAILED, REFUSED)
    ]
    excused = [each for each in current if each.outcome == LIMIT]
    for reason in limits.REASONS:
        if count := sum(reason in each.reason for each in excused):
            notes.append(f"{reason.capitalize()} ({count} of the attempts).")
    options = Counter(option for each in current for option in each.options)
    if options:
        counted = (f"`{option}` in {count}" for option, count in sorted(options.items()))
        notes.append(f"Of the {len(current)} attempts, the benchmark set {', '.join(counted)}.")
    return notes


def section(attempts: Sequence[Attempt]) -> str:
    """Count the attempts at each cell's latest commit, and apart from them all others."""
    facts = [
        *records.origin("integrity", attempts),
        "[The method](integrity/README.md) explains the operations and the "
        "outcomes. The table shows passes and attempts on up to eight volume types. A cell that "
        "met only a limit of GlusterFS counts as a pass.",
        "Repeat: `./dev bench integrity --write-docs`.",
    ]
    ours = [each for each in attempts if not each.against]
    is_current = _is_current(ours)
    current = [each for each in ours if is_current(each)]
    earlier = [each for each in ours if not is_current(each)]
    parts = [f"**The latest commits ran {totals(current)}**"] if current else []
    parts += [report.markdown(_overview(current, earlier)), report.bullets(_notes(current))]
    if earlier:
        parts.append(f"Earlier commits ran {totals(earlier)}")
    theirs = [each for each in attempts if each.against]
    for against, own in records.grouped(theirs, lambda each: each.against).items():
        rows = ", ".join(f"`{name}`" for name in records.grouped(own, lambda a: a.operation))
        parts.append(f"Under {against}, {rows} ran {totals(own)}")
    return "\n\n".join([report.bullets(facts), *filter(None, parts)])
