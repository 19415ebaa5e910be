"""The stored attempts, and the verdicts and tables that follow from them."""

from collections.abc import Sequence
from typing import Any, NamedTuple

from bench.common import records, report
from bench.rig.pool import GD2RAFT, GLUSTERD

NAMES, BYTES, CALLS, LOCKS = "lost names", "wrong files", "failed calls", "double locks"
READS, MOUNTS, SPACE = "failed reads", "ended mounts", "files that keep space"
RACES, SAVES = "reads that lost a race", "undone saves"
"""Both daemons regularly have these two. As kinds of their own, they cannot hide other harm."""
COMPARED = NAMES, BYTES, CALLS, LOCKS, READS, MOUNTS, SPACE, RACES, SAVES
SPOILED = "spoiled files"
"""They were right through a mount before the daemon had settled, and wrong afterwards."""
OTHER = "other differences"
"""Surplus names and wrong attributes. They are shown, but not compared."""
SAME, BETTER, WORSE, FAILED, UNDECIDED = "same", "better", "WORSE", "FAILED", "undecided"
REPEATS, UNFINISHED_MAX = 5, 3


class Attempt(records.Record, frozen=True, kw_only=True):
    """One cell under one daemon. `commit` is that of gd2raft, also in glusterd's attempts."""

    seed: int
    fault: str
    volume_type: str
    daemon: str
    changes: int = 0
    harm: dict[str, int] = {}
    notes: list[str] = []
    unfinished: str = ""
    """The reason why the data was not judged."""

    @property
    def cell(self) -> str:
        return f"{self.fault}/{self.volume_type}"

    def line(self) -> str:
        harm = ", ".join(f"{count} {kind}" for kind, count in self.harm.items()) or "no harm"
        outcome = f"unfinished: {self.unfinished}" if self.unfinished else harm
        return f"{self.cell} under {self.daemon}: {outcome}"


def _suffers_more(one: Sequence[Attempt], other: Sequence[Attempt]) -> bool:
    """Return whether some harm occurs only in `one`, or far more of it, or far more often."""
    for kind in COMPARED:
        mine, theirs = ([each.harm.get(kind, 0) for each in side] for side in (one, other))
        allowed = 2 * sum(theirs) + 5 if any(theirs) else 0
        if sum(mine) > allowed or theirs.count(0) - mine.count(0) > REPEATS / 2:
            return True
    return False


class Cell(NamedTuple):
    name: str
    attempts: list[Attempt]

    def under(self, daemon: str) -> list[Attempt]:
        return [each for each in self.attempts if each.daemon == daemon]

    def _finished(self, daemon: str) -> list[Attempt]:
        return [each for each in self.under(daemon) if not each.unfinished]

    def _deciding(self) -> slice:
        """Select the first attempt, or the repeats if that one has raised a suspicion."""
        ours, theirs = self._finished(GD2RAFT)[:1], self._finished(GLUSTERD)[:1]
        is_suspect = ours and theirs and _suffers_more(ours, theirs)
        return slice(1, 1 + REPEATS) if is_suspect else slice(0, 1)

    def needs(self, daemon: str) -> bool:
        finished = len(self._finished(daemon))
        can_finish = len(self.under(daemon)) - finished < UNFINISHED_MAX
        return can_finish and finished < self._deciding().stop and self.verdict() != FAILED

    def verdict(self) -> str:
        ours, theirs, deciding = self._finished(GD2RAFT), self._finished(GLUSTERD), self._deciding()
        if any(SPOILED in each.harm for each in ours):
            return FAILED
        if min(len(ours), len(theirs)) < deciding.stop:
            return UNDECIDED
        if _suffers_more(ours[deciding], theirs[deciding]):
            return WORSE
        return BETTER if not deciding.start and _suffers_more(theirs[:1], ours[:1]) else SAME

    def counts(self, daemon: str) -> str:
        """Describe the harm, with one number for each attempt and `?` for an unfinished one."""
        attempts = self.under(daemon)
        kinds = [k for k in (*COMPARED, SPOILED, OTHER) if any(k in a.harm for a in attempts)]
        return "; ".join(
            " ".join([kind, *("?" if a.unfinished else str(a.harm.get(kind, 0)) for a in attempts)])
            for kind in kinds or ["harm"]
        )


class Comparison(NamedTuple):
    """The cells of one commit with one seed."""

    commit: str
    seed: int
    cells: list[Cell]

    @classmethod
    def of(
        cls, attempts: Sequence[Attempt], commit: str, seed: int, names: Sequence[str] = ()
    ) -> Comparison:
        own = [each for each in attempts if (each.commit, each.seed) == (commit, seed)]
        names = names or sorted({each.cell for each in own})
        return cls(commit, seed, [Cell(n, [a for a in own if a.cell == n]) for n in names])

    def summary(self) -> dict[str, Any]:
        """Count the cells. `worse` includes those that `failed` whatever glusterd did."""
        verdicts = {cell.name: cell.verdict() for cell in self.cells}
        count = list(verdicts.values()).count
        return {
            "cells": len(verdicts),
            "worse": count(WORSE) + count(FAILED),
            "better": count(BETTER),
            "failed": count(FAILED),
            "undecided": count(UNDECIDED),
            "attempts": sum(len(cell.attempts) for cell in self.cells),
            "seed": self.seed,
            "commit": self.commit,
            "verdicts": verdicts,
        }

    def totals(self) -> str:
        return (
            "gd2raft {commit}, seed {seed}: {cells} cells in {attempts} attempts. Worse or failed: "
            "{worse}. Better: {better}. Undecided: {undecided}."
        ).format(**self.summary())

    def table(self) -> list[list[str]]:
        verdicts = {tuple(cell.name.split("/")): cell.verdict() for cell in self.cells}
        faults, types = (list(dict.fromkeys(names)) for names in zip(*verdicts, strict=True))
        rows = [[fault, *(verdicts.get((fault, kind), "-") for kind in types)] for fault in faults]
        return [["fault", *types], *rows]

    def details(self) -> list[list[str]]:
        """Return a row for each cell in which any attempt found harm or did not finish."""
        cells = [c for c in self.cells if any(a.harm or a.unfinished for a in c.attempts)]
        return [[cell.name, cell.counts(GD2RAFT), cell.counts(GLUSTERD)] for cell in cells]


def comparisons(attempts: Sequence[Attempt]) -> list[Comparison]:
    """Group the attempts by commit and seed, with the latest run first."""
    runs = dict.fromkeys((each.commit, each.seed) for each in reversed(attempts))
    return [Comparison.of(attempts, commit, seed) for commit, seed in runs]


def _latest(attempts: Sequence[Attempt]) -> tuple[list[Comparison], list[Cell]]:
    """Separate each cell's latest run from the others. A release, such as 1.0.0, counts as older."""
    latest, earlier, seen = [], list[Cell](), set[str]()
    for run in sorted(comparisons(attempts), key=lambda run: "." in run.commit):
        earlier += [cell for cell in run.cells if cell.name in seen]
        if cells := [cell for cell in run.cells if cell.name not in seen]:
            latest.append(run._replace(cells=cells))
        seen.update(cell.name for cell in cells)
    return latest, earlier


def _count_earlier(cells: Sequence[Cell]) -> str:
    bad = [cell.name for cell in cells if cell.verdict() in (WORSE, FAILED)]
    return (
        f"Earlier commits and releases ran {len(cells)} cells in "
        f"{sum(len(cell.attempts) for cell in cells)} attempts. Worse or failed: {len(bad)}"
        + (f" ({', '.join(sorted(set(bad)))})" if bad else "")
        + f". Undecided: {sum(cell.verdict() == UNDECIDED for cell in cells)}."
    )


def section(attempts: Sequence[Attempt]) -> str:
    facts = [
        *records.origin("versus", attempts),
        "[The method](integrity/versus/README.md) explains the faults and the verdicts.",
        "Repeat: `./dev bench integrity --versus glusterd --write-docs`.",
    ]
    parts = []
    for version, own in records.grouped(attempts, lambda each: each.glusterfs).items():
        latest, earlier = _latest(own)
        for each in latest:
            parts += [f"**GlusterFS {version}, {each.totals()}**", report.markdown(each.table())]
        if earlier:
            parts.append(_count_earlier(earlier))
    return report.section("Faults under both daemons", facts, *parts)
