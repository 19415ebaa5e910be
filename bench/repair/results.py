"""The result of a round, and the totals of a run."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

WORSE, MISLED, UNREPAIRED, NEEDLESS = "worse", "misled", "unrepaired", "needless_choice"
NOT_JUDGED = "not_judged"
FAILURES = (WORSE, MISLED, UNREPAIRED, NEEDLESS, NOT_JUDGED)
REPAIRED, UNDECIDABLE, LEFT_OPEN = "repaired", "undecidable", "left_open"
CHOSEN, REPLANNED = "with_choice", "several_plans"
CRASHED, AUTOMATIC = "with_crash", "changed_unasked"
COUNTS = (REPAIRED, UNDECIDABLE, LEFT_OPEN, CHOSEN, REPLANNED, CRASHED, AUTOMATIC, *FAILURES)
SHOWN_MAX = 8


@dataclass
class Result:
    number: int
    layout: str
    story: list[str] = field(default_factory=list)
    """The options, the faults and the plans, in order."""
    counts: set[str] = field(default_factory=set)
    complaints: dict[str, list[str]] = field(default_factory=dict)

    def complain(self, failure: str, sentences: Sequence[str]) -> None:
        if sentences:
            self.counts.add(failure)
            self.complaints.setdefault(failure, []).extend(sentences)

    def text(self, seed: int, *, verbose: bool) -> str:
        counts = ", ".join(name for name in COUNTS if name in self.counts)
        lines = [f"round {self.number} of seed {seed}, {self.layout}: {counts}"]
        lines += self.story if verbose or self.complaints else []
        for failure, sentences in self.complaints.items():
            lines += [f"{failure.upper()}: {sentence}" for sentence in sentences[:SHOWN_MAX]]
            if len(sentences) > SHOWN_MAX:
                lines.append(f"{failure.upper()}: and {len(sentences) - SHOWN_MAX} more")
        return "\n    ".join(lines)


def totals(results: Sequence[Result]) -> dict[str, int]:
    counts = {name: sum(name in result.counts for result in results) for name in COUNTS}
    return {"rounds": len(results), **counts}


def table(results: Sequence[Result]) -> list[list[str]]:
    layouts = sorted({result.layout for result in results})
    groups = {name: [each for each in results if each.layout == name] for name in layouts}
    rows = [
        [name, *map(str, totals(own).values())]
        for name, own in (groups | {"all": list(results)}).items()
    ]
    return [["layout", *totals(results)], *rows]
