"""The stored attempts of `bench moves`, their verdicts and their table."""

from collections.abc import Sequence

from bench.common import records, report
from bench.moves.files import BYTES, HARMS, LEFT, LONGEST, MISSING
from bench.moves.rows import ROWS

TIMED = "small-tree", "tree", "saves", "saves-shrink", "touches"
WAIT_MAX_S = 10
TREES = ("small-tree", "tree", "idle", "slow-disks")
SLOWDOWNS_MAX = {"tree": 1.5, "slow-disks": 1.2}
"""With default options, these rows may take this many times as long as under glusterd."""
FULL_SET_ISSUE = (
    "../docs/operate/known-issues.md#writes-to-a-sharded-volume-fail-while-one-set-is-full"
)


class Attempt(records.Record, frozen=True, kw_only=True):
    """`cell` is ROW/TYPE/MOVER. `unfinished` is the reason why the data was not judged.

    `is_careful` tells the attempts of today's default from those of release 1.2 and before, whose
    default was GlusterFS's process.
    """

    cell: str
    harm: dict[str, int] = {}
    examples: list[str] = []
    figures: dict[str, float] = {}
    unfinished: str = ""
    is_careful: bool = False

    @property
    def has_failed(self) -> bool:
        row, _, mover = self.cell.split("/")
        forbidden = () if mover == "glusterd" else ROWS[row].forbidden
        if mover == "careful" or self.is_careful:
            forbidden += (BYTES, MISSING)
        is_slow = mover != "glusterd" and row in TIMED and self.figures.get(LONGEST, 0) > WAIT_MAX_S
        return bool(self.unfinished or self.harm.keys() & forbidden or is_slow)


def _current(attempts: Sequence[Attempt]) -> dict[tuple[str, str], list[Attempt]]:
    """Return every attempt at the latest commit of each cell, by cell and version of GlusterFS."""
    cells = records.grouped(attempts, lambda each: (each.cell, each.glusterfs))
    return {
        key: [a for a in own if a.commit == own[-1].commit] for key, own in sorted(cells.items())
    }


def violations(attempts: Sequence[Attempt]) -> list[str]:
    """As in `--versus glusterd`, a cell is worse if only it has harm, or if it has far more."""

    def mean(own: Sequence[Attempt]) -> float:
        return sum(sum(each.harm.values()) for each in own) / len(own)

    found, current = [], _current(attempts)
    for (cell, version), own in current.items():
        theirs = current.get((f"{cell.rpartition('/')[0]}/glusterd", version))
        if any(each.has_failed for each in own):
            found.append(f"{cell} has failed with GlusterFS {version}")
        elif theirs and mean(own) > (2 * mean(theirs) + 5 if mean(theirs) else 0):
            found.append(f"{cell} is worse than glusterd with GlusterFS {version}")
        elif theirs and (figure := _worse_figure(cell, own, theirs)):
            found.append(f"{cell} is worse than glusterd in `{figure}` with GlusterFS {version}")
    return found


def _worse_figure(cell: str, own: Sequence[Attempt], theirs: Sequence[Attempt]) -> str:
    row, _, mover = cell.split("/")
    allowed_factors = {}
    if mover != "careful":  # That mover leaves files on purpose, and says so.
        allowed_factors[LEFT] = 1.0
    if row == "frozen-brick":
        allowed_factors[LONGEST] = 1.0
    if row in SLOWDOWNS_MAX and mover == "default":
        allowed_factors["seconds"] = SLOWDOWNS_MAX[row]
    for figure, factor in allowed_factors.items():
        our_worst = max(attempt.figures.get(figure, 0) for attempt in own)
        their_worst = max(attempt.figures.get(figure, 0) for attempt in theirs)
        if our_worst > factor * their_worst:
            return figure
    return ""


def table(attempts: Sequence[Attempt]) -> list[list[str]]:
    rows = [["cell", "GlusterFS", "passed", *HARMS, "figures"]]
    for key, own in _current(attempts).items():
        every = [each for each in attempts if (each.cell, each.glusterfs) == key]
        passed = (
            "-"
            if key[0].endswith("/glusterd")
            else f"{sum(not a.has_failed for a in every)} of {len(every)}"
        )
        counts = (
            " ".join("?" if a.unfinished else str(a.harm.get(k, 0)) for a in own) for k in HARMS
        )
        names = dict.fromkeys(name for each in own for name in each.figures)
        figures = (f"{name}: {max(a.figures.get(name, 0) for a in own):g}" for name in names)
        rows.append([*key, passed, *counts, "; ".join(figures)])
    return rows


def _overview(attempts: Sequence[Attempt]) -> list[list[str]]:
    """Return a row for each row of the benchmark, with the passes and the harm of each mover."""
    current = [each for own in _current(attempts).values() for each in own if not each.unfinished]
    movers = sorted({each.cell.split("/")[2] for each in attempts})
    rows = [["row", *movers]]
    by_row = records.grouped(attempts, lambda each: each.cell.split("/")[0])
    for name, own in sorted(by_row.items()):
        cells = []
        for mover in movers:
            every = [each for each in own if each.cell.endswith(f"/{mover}")]
            harms = [sum(each.harm.values()) for each in every if each in current]
            texts = []
            if every and mover != "glusterd":
                texts.append(f"{sum(not each.has_failed for each in every)}/{len(every)}")
            if harms:
                texts.append(f"({max(harms)})")
            cells.append(" ".join(texts) or "-")
        rows.append([name, *cells])
    return rows


def _durations(attempts: Sequence[Attempt]) -> list[str]:
    """Say how long each mover took for the trees, as the longest of its current attempts."""
    by_row: dict[str, list[str]] = {}
    for (cell, _), own in _current(attempts).items():
        row, _, mover = cell.split("/")
        seconds = max(each.figures.get("seconds", 0) for each in own)
        if row in TREES and seconds:
            by_row.setdefault(row, []).append(f"{seconds:g} s ({mover})")
    return [f"The rebalance of `{row}` took {', '.join(times)}." for row, times in by_row.items()]


def section(attempts: Sequence[Attempt]) -> str:
    facts = [
        *records.origin("moves", attempts),
        "[The method](moves/README.md) explains the rows.",
        "The table shows passes and attempts at all commits. An attempt has passed if it had none "
        "of the harms that its mover promises to prevent. "
        "Until release 1.2, whose default was GlusterFS's process, nothing was promised in "
        "`fill-fast`, `fill-images`, `open-directory`, `touches` and `working-directory`. The failures "
        "in `working-directory` date from before a job gave the mounts a new graph.",
        f"`fill-images` moves no file, and meets [a fault of GlusterFS]({FULL_SET_ISSUE}) under "
        "both daemons.",
        "In parentheses is the most harm in one attempt at a cell's latest commit. It adds up "
        "wrong files, missing and surplus names, double locks, failed calls and wrong reports.",
        *(f"{each}." for each in violations(attempts)),
        "Repeat: `./dev bench moves --write-docs`.",
    ]
    parts = [report.markdown(_overview(attempts)), report.bullets(_durations(attempts))]
    return report.section("A rebalance under both daemons", facts, *filter(None, parts))
