"""The result of a round, and the totals of a run."""

from collections.abc import Sequence
from dataclasses import dataclass, field

from bench.common import records, report

WORSE, MISLED, UNREPAIRED, NEEDLESS = "worse", "misled", "unrepaired", "needless_choice"
NOT_JUDGED = "not_judged"
FAILURES = (WORSE, MISLED, UNREPAIRED, NEEDLESS, NOT_JUDGED)
REPAIRED, UNDECIDABLE, LEFT_OPEN = "repaired", "undecidable", "left_open"
CHOSEN, REPLANNED = "with_choice", "several_plans"
CRASHED, AUTOMATIC = "with_crash", "changed_unasked"
COUNTS = (REPAIRED, UNDECIDABLE, LEFT_OPEN, CHOSEN, REPLANNED, CRASHED, AUTOMATIC, *FAILURES)
SHOWN_MAX = 8
FULL_ROUNDS = 300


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


class Attempt(records.Record, frozen=True, kw_only=True):
    """A stored round."""

    arguments: str
    """The arguments that decide, with the seed and the number, what the round does."""
    number: int
    layout: str
    counts: list[str]
    complaints: dict[str, list[str]] = {}

    @property
    def run(self) -> tuple[str, int | None, str, str]:
        return self.commit, self.seed, self.glusterfs, self.arguments


def totals(attempts: Sequence[Attempt]) -> dict[str, int]:
    return {
        "rounds": len({(each.run, each.number) for each in attempts}),
        "attempts": len(attempts),
        "passed": sum(not each.complaints for each in attempts),
        **{name: sum(name in each.counts for each in attempts) for name in COUNTS},
    }


def table(attempts: Sequence[Attempt]) -> list[list[str]]:
    groups = [*sorted(records.grouped(attempts, lambda a: a.layout).items()), ("all", attempts)]
    rows = [[name, *map(str, totals(own).values())] for name, own in groups]
    return [["layout", *totals(attempts)], *rows]


def _size_of_random_run(attempts: Sequence[Attempt]) -> int:
    """Return the number of rounds. A run of one scene does not replace one with random faults."""
    if "--scene" in attempts[0].arguments:
        return 0
    return min(totals(attempts)["rounds"], FULL_ROUNDS)


def _without_repeated_scenes(runs: Sequence[Sequence[Attempt]]) -> list[Sequence[Attempt]]:
    """Keep only the first run of each scene with the same arguments."""
    kept = []
    scenes = set()
    for own in runs:
        arguments = own[0].arguments
        if arguments not in scenes:
            kept.append(own)
        if "--scene" in arguments:
            scenes.add(arguments)
    return kept


def section(attempts: Sequence[Attempt]) -> str:
    """Show the latest run of full size and any later ones, and count the earlier attempts."""
    facts = [
        *records.origin("repair", attempts),
        f"Repeat: `./dev bench repair --rounds {FULL_ROUNDS} --write-docs`.",
    ]
    parts = []
    runs = list(reversed(records.grouped(attempts, lambda each: each.run).values()))
    sizes = [_size_of_random_run(own) for own in runs]
    shown = _without_repeated_scenes(runs[: sizes.index(max(sizes)) + 1])
    for own in shown:
        title = (
            "**Commit {}, seed {}, GlusterFS {}, `{}`: {passed} of {attempts} attempts passed.**"
        )
        counts = totals(own)
        outcomes = ", ".join(f"{counts[name]} `{name}`" for name in COUNTS if counts[name])
        parts.append(f"{title.format(*own[0].run, **counts)} {outcomes}".strip())
        if failures := [
            f"Round {each.number} ({each.layout}) is `{failure}`: {records.quoted(sentences[0])}"
            for each in sorted(own, key=lambda each: each.number)
            for failure, sentences in each.complaints.items()
        ]:
            parts.append(report.bullets(list(dict.fromkeys(failures))))
    if earlier := [each for own in runs if own not in shown for each in own]:
        parts.append(
            "In earlier runs, {passed} of {attempts} attempts passed.".format(**totals(earlier))
        )
    return "\n\n".join([report.bullets(facts), *parts])
