"""The outcome of a cell, and the forms in which a run is reported."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple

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

    @property
    def name(self) -> str:
        return f"{self.operation}/{self.volume_type}"

    def line(self) -> str:
        facts = f"{self.seconds:.0f} s, {self.steps} changes, {self.client_errors} client errors"
        details = [text for text in (self.reason, self.logs and f"logs: {self.logs}") if text]
        return "\n    ".join([f"{self.outcome:8}{self.name} ({facts})", *details])


def summary(results: Sequence[Result], seed: int) -> dict[str, Any]:
    outcomes = [result.outcome for result in results]
    return {
        "cells": len(results),
        "failed": outcomes.count(FAILED),
        "refused": outcomes.count(REFUSED),
        "limits": outcomes.count(LIMIT),
        "seed": seed,
        "results": [result._asdict() for result in results],
    }


def table(results: Sequence[Result]) -> list[list[str]]:
    """Return one row for each operation. A cell that ran several times shows its worst outcome."""
    operations = list(dict.fromkeys(result.operation for result in results))
    types = list(dict.fromkeys(result.volume_type for result in results))
    order = ["-", PASSED, LIMIT, REFUSED, FAILED]

    def worst(name: str) -> str:
        return max(["-", *(r.outcome for r in results if r.name == name)], key=order.index)

    rows = [[row, *(worst(f"{row}/{column}") for column in types)] for row in operations]
    return [["operation", *types], *rows]
