"""Collects a long run's results for its JSON object, and prints them on stderr as they arrive.

This file must not know what is measured.
"""

import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeElapsedColumn


class Findings:
    """`found` is what the JSON object has."""

    labels: Mapping[str, str] | None = None
    """The results to print as they arrive, with their descriptions. None prints all by their keys."""

    def __init__(self, **first: Any) -> None:
        self.found: dict[str, Any] = first
        self._began = time.monotonic()

    def say(self, text: str) -> None:
        print(f"[{time.monotonic() - self._began:6.1f} s] {text}", file=sys.stderr, flush=True)

    def one_by_one(self, experiments: Sequence[str]) -> Iterator[str]:
        """Yield the names in turn. On a terminal, show a progress bar below the output."""
        columns = (
            TextColumn("{task.description}"),
            BarColumn(),
            MofNCompleteColumn(),
            TimeElapsedColumn(),
        )
        console = Console(stderr=True)
        with Progress(
            *columns,
            console=console,
            disable=not console.is_terminal,
            refresh_per_second=2,
            transient=True,
        ) as bar:
            task = bar.add_task("", total=len(experiments))
            for name in experiments:
                self.say(f"experiment: {name}")
                bar.update(task, description=name)
                yield name
                bar.advance(task)

    def note(self, **numbers: Any) -> None:
        self.found |= numbers
        shown = []
        for name, value in numbers.items():
            text = f"{value:.4g}" if isinstance(value, float) else str(value)
            if self.labels is None:
                shown.append(f"{name} {text}")
            elif name in self.labels:
                shown.append(f"{self.labels[name]}: {text}")
        if shown:
            self.say("; ".join(shown))
