"""The outcome of a cell, and the forms in which a run is reported."""

from __future__ import annotations

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from bench.common import report
from bench.integrity import limits
from bench.integrity.volume_types import TYPES
from bench.rig.sides import NotDone

PASSED, LIMIT, REFUSED, FAILED = "ok", "limit", "refused", "FAILED"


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
        return "\n    ".join([f"{self.outcome:8}{self.name} ({facts})", *details])


class Run(NamedTuple):
    seed: int
    results: list[Result]
    seconds: int
    against: str = ""
    incomplete: str = ""
    """Operations, with commas, whose failures are shown but counted apart."""
    glusterfs: str = ""

    @classmethod
    def load(cls, path: Path) -> Run:
        """Read the saved output of a run with --json."""
        try:
            saved = json.loads(path.read_text().splitlines()[-1])
            results = [Result(**result) for result in saved["results"]]
            return cls(**{name: saved[name] for name in cls._fields} | {"results": results})
        except (OSError, ValueError, LookupError, TypeError) as error:
            raise NotDone(f"{path} does not end with the line of --json: {error}") from None

    def names(self, outcome: str) -> list[str]:
        return [result.name for result in self.results if result.outcome == outcome]

    def failures(self) -> list[str]:
        apart = self.incomplete.split(",")
        return [name for name in self.names(FAILED) if name.partition("/")[0] not in apart]

    def summary(self) -> dict[str, Any]:
        return {
            "cells": len(self.results),
            "failed": len(self.failures()),
            "failed_incomplete": len(self.names(FAILED)) - len(self.failures()),
            "refused": len(self.names(REFUSED)),
            "limits": len(self.names(LIMIT)),
            **self._asdict(),
            "results": [result._asdict() for result in self.results],
        }

    def totals(self) -> str:
        apart = " Not counted are {failed_incomplete} failed cells of {incomplete}."
        return (
            "GlusterFS {glusterfs}, seed {seed}: {cells} cells in {seconds} s, of which {failed} failed, {refused} were "
            "refused and {limits} met a limit of GlusterFS." + (apart if self.incomplete else "")
        ).format(**self.summary())


def table(runs: Sequence[Run]) -> list[list[str]]:
    """Return one row for each operation. A cell that ran several times shows its worst outcome."""
    results = [result for run in runs for result in run.results]
    operations = list(dict.fromkeys(result.operation for result in results))
    types = [name for name in TYPES if any(result.volume_type == name for result in results)]
    order = ["-", PASSED, LIMIT, REFUSED, FAILED]

    def worst(name: str) -> str:
        return max(["-", *(r.outcome for r in results if r.name == name)], key=order.index)

    rows = [[row, *(worst(f"{row}/{column}") for column in types)] for row in operations]
    return [["operation", *types], *rows]


def limits_met(runs: Sequence[Run]) -> list[str]:
    """Return a sentence for each limit that was met, with the cells that met it."""
    excused = [result for run in runs for result in run.results if result.outcome == LIMIT]
    return [
        f"{reason.capitalize()}: {', '.join(names)}."
        for reason in limits.REASONS
        if (names := sorted({f"`{one.name}`" for one in excused if reason in one.reason}))
    ]


def write_docs(runs: Sequence[Run]) -> None:
    facts = [run.totals() for run in runs] + limits_met(runs)
    outcomes = report.markdown(table(runs))
    report.write_section("integrity", "Data integrity", facts, outcomes)
