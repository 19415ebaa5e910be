"""The tables of `bench commands --processes`: one for each comparison, with the worst ratio first."""

from collections.abc import Sequence
from typing import NamedTuple

from bench.commands.process_orders import CHANGES, INFO, READS, SET, Typed
from bench.commands.processes import CLICK, CURL, GD2, GLUSTER, GLUSTERD, SIZES, name_of, sizes_of
from bench.common import report
from bench.common.report import Comparison, Samples

STOCK_READS = tuple(typed for typed in READS if typed.is_stock)
WORST_SHOWN = 5
"""The manual shows this many rows of each table, and those of `volume info V` and `volume set`."""


class Contest(NamedTuple):
    """Two interfaces, the commands that both have, and the highest ratios that we aim at."""

    ours: str
    theirs: str
    commands: Sequence[Typed]
    goals: dict[Typed, float] = {}

    @property
    def title(self) -> str:
        return f"{self.ours} against {self.theirs}"

    def compared(self, samples: Samples) -> Comparison:
        named = {name_of(typed, size): typed for typed in self.commands for size in sizes_of(typed)}
        order = sorted(named, key=lambda name: -samples.ratio(name, self.ours, self.theirs))
        goals = {name: self.goals[typed] for name, typed in named.items() if typed in self.goals}
        return Comparison(samples, (self.ours, self.theirs), order, goals)


CONTESTS = (
    Contest(GD2, CLICK, READS, dict.fromkeys(READS, 1.5)),
    Contest(
        GLUSTER, GLUSTERD, (*STOCK_READS, *CHANGES), dict.fromkeys(STOCK_READS, 1.2) | {SET: 0.5}
    ),
    Contest(GD2, GLUSTERD, (*STOCK_READS, *CHANGES)),
    Contest(CURL, GLUSTERD, [typed for typed in (*STOCK_READS, *CHANGES) if typed.rest]),
    Contest(CURL, GD2, [typed for typed in READS if typed.rest and not typed.is_stock]),
)


def show(samples: Samples) -> None:
    for contest in CONTESTS:
        print(f"\n{contest.title}; in brackets are the volumes in the pool, and the bricks of V")
        report.show(contest.compared(samples).table())


def write_docs(samples: Samples, glusterd: str, setting: Sequence[str]) -> None:
    headline = {name_of(typed, SIZES[0]) for typed in (INFO, SET)}
    parts = []
    for contest in CONTESTS:
        compared = contest.compared(samples)
        heading, *rows = compared.table()
        shown = rows[:WORST_SHOWN] + [row for row in rows[WORST_SHOWN:] if row[0] in headline]
        summary = f"**{contest.title}**, with {len(rows)} rows in all."
        if goals := compared.goals:
            met = sum(compared.ratio(name) <= goal for name, goal in goals.items())
            summary += f" The goal is met in {met} of {len(goals)}."
        parts += [summary, report.markdown([heading, *shown])]
    facts = [
        *setting,
        "A time runs from the start of a process to its exit, as a shell on the first peer sees it. "
        "`gd2` uses the API's socket, and curl uses HTTPS with an API token.",
        f"The column glusterd is the stock `gluster` under {glusterd}, which runs its package's hook "
        "scripts. The column gluster is the same program under gd2raft.",
        "Geo-replication is not installed. Where it is, every `gluster` first starts gsyncd, which takes several times as long as a read.",
        "The numbers in brackets are the volumes in the pool, and the bricks of the started volume V.",
        f"Each table has the {WORST_SHOWN} worst ratios, followed by one common read and one common "
        "change. The benchmark's own output has all rows.",
    ]
    title = "Whole processes, against glusterd"
    report.write_section("commands-processes", title, facts, "\n\n".join(parts))


def result(samples: Samples) -> dict[str, object]:
    """Return the object of --json, with the ratios of the medians for each comparison."""
    ratios = {}
    for contest in CONTESTS:
        compared = contest.compared(samples)
        ratios[contest.title] = {n: round(compared.ratio(n), 4) for n in compared.operations}
    return {"name": "commands-processes", "ratios": ratios}
