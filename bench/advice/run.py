"""Loses or misplaces hardware, and types only what health and the refusals print.

A cell is named SCENE/FAULT/SERVERS/SPARE. It passes if the pool becomes healthy, and a new mount
reads every file and snapshot. It is harmful if health says "healthy" while a new mount on any peer
reads a wrong byte, or if a reverted brick is refilled needlessly. A run with stored attempts continues with the missing cells.
"""

import argparse
import fnmatch
import json
import shutil
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

from bench.advice import cells, faults
from bench.advice.cells import CELLS, DEAD_END, HARMFUL, NOT_JUDGED, PASSED, Cell
from bench.common import arguments, records, report
from bench.rig import namespaces
from bench.rig.daemon import PROGRAMS
from bench.rig.waiting import NotDone

COMMANDS_MAX = 3
"""After one fault and with a spare, this many commands that change something must be enough."""


class Attempt(records.Record, frozen=True, kw_only=True):
    cell: str
    verdict: str
    why: str = ""
    commands: list[str] = []


def summary(attempts: Sequence[Attempt]) -> dict[str, int]:
    """Count the cells. Every attempt at a cell's latest commit counts against that cell."""
    latest = {each.cell: each.commit for each in attempts}
    current = [each for each in attempts if each.commit == latest[each.cell]]
    limited = {str(c) for c in CELLS if c.fault in faults.SINGLE and c.spare != faults.NONE}
    names = {"dead_ends": DEAD_END, "harmful": HARMFUL, "not_judged": NOT_JUDGED}
    return {
        "cells": len(latest),
        **{k: len({a.cell for a in current if a.verdict == v}) for k, v in names.items()},
        "commands_max": max((len(a.commands) for a in current if a.cell in limited), default=0),
        "attempts": len(attempts),
    }


def _rows(attempts: Sequence[Attempt]) -> list[list[str]]:
    rows = [["cell", "result", "commands", "commit", "earlier attempts"]]
    for cell, (*earlier, last) in sorted(records.grouped(attempts, lambda a: a.cell).items()):
        before = ", ".join(f"{each.verdict} at {each.commit}" for each in earlier)
        rows.append([cell, last.verdict, str(len(last.commands)), last.commit, before])
    return rows


def _rows_by_fault(attempts: Sequence[Attempt]) -> list[list[str]]:
    rows = [["fault", "cells passed at the last attempt", "attempts passed"]]
    for fault, own in sorted(records.grouped(attempts, lambda a: a.cell.split("/")[1]).items()):
        latest = {each.cell: each for each in own}.values()
        cells_passed = sum(each.verdict == PASSED for each in latest)
        passed = sum(each.verdict == PASSED for each in own)
        rows.append([fault, f"{cells_passed}/{len(latest)}", f"{passed}/{len(own)}"])
    return rows


def section(attempts: Sequence[Attempt]) -> str:
    return report.section(
        "Following the advice after a loss of hardware",
        [*records.origin("advice", attempts), "`./dev bench advice --write-docs`"],
        "A cell is one fault in one kind of pool. It passes if the printed commands make the pool "
        "healthy, and a new mount reads every file and snapshot.",
        report.markdown(_rows_by_fault(attempts)),
    )


def _attempt(cell: Cell, commit: str, programs: Path) -> Attempt:
    began, directory = records.now(), Path(tempfile.mkdtemp(prefix="gd2-advice-"))
    verdict, why, commands = cells.judge(cell, directory, programs)
    if verdict == PASSED:
        shutil.rmtree(directory)
    print(f"{cell}: {verdict}", *([why, f"(logs in {directory})"] if why else []), file=sys.stderr)
    return Attempt(
        commit=commit,
        began=began,
        machine=report.machine(),
        cell=str(cell),
        verdict=verdict,
        why=records.portable(why),
        commands=[records.portable(command) for command in commands],
    )


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bench advice", description=__doc__)
    add = parser.add_argument
    add("cells", nargs="*", default=["*"], help="names or patterns, such as 'sized/*'")
    add("--json", action="store_true", help="print the counts as JSON")
    add("--again", action="store_true", help="also run the cells that have an attempt")
    add("--programs", type=arguments.directory, metavar="DIR", help="judge the gd2raft in DIR")
    records.add_options(parser)
    options = parser.parse_args(words)
    if unknown := [each for each in options.cells if not fnmatch.filter(map(str, CELLS), each)]:
        parser.error(f"no cell matches {unknown[0]}; there are: {', '.join(map(str, CELLS))}")
    if options.programs and options.write_docs:
        parser.error("only this checkout's results are published; use --records with --programs")
    if not options.render and (reason := namespaces.why_not()):
        raise NotDone(reason)
    log, commit = records.Log("advice", Attempt, options), str(options.programs or report.commit())
    done = {each.cell for each in log.attempts if each.commit == commit and not options.again}
    for cell in () if options.render else CELLS:
        if str(cell) not in done and any(fnmatch.fnmatch(str(cell), p) for p in options.cells):
            log.add(_attempt(cell, commit, (options.programs or PROGRAMS).absolute()))
    counts = summary(log.attempts)
    print(json.dumps(counts)) if options.json else report.show(_rows(log.attempts))
    failed = counts["dead_ends"] + counts["harmful"] + counts["not_judged"]
    return int(bool(failed) or counts["commands_max"] > COMMANDS_MAX)
