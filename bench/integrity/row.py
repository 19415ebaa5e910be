"""Runs cells of one operation on one pool, and prints each result as a line of JSON.

Usage: python -m bench.integrity.row DIRECTORY DAEMON SEED OPERATION TYPE...
"""

import contextlib
import json
import queue
import random
import re
import sys
import threading
import time
import traceback
from collections.abc import Iterator, Sequence
from pathlib import Path

from bench.common.ending import Ended, ended_by_signals
from bench.integrity.cell import Cell, Refused, Rendezvous, WrongBytes
from bench.integrity.operations import OPERATIONS, Operation
from bench.integrity.pool import pools
from bench.integrity.results import FAILED, LIMIT, PASSED, REFUSED, Result
from bench.integrity.volume_types import ALL_TYPES

DEADLINE_S = 1500.0
REASON_MAX = 700


def run_row(
    directory: Path, daemon: str, seed: str, operation: Operation, types: Sequence[str]
) -> Iterator[Result]:
    victim = random.Random(f"{seed}/{operation.name}").randrange(2)
    rendezvous = Rendezvous(len(types))
    finished: queue.Queue[Result] = queue.Queue()

    def run(cell: Cell) -> None:
        try:
            finished.put(_run_cell(operation, cell, seed, directory))
        finally:
            rendezvous.leave()

    with pools(directory, operation.pool_sizes, operation.file_system, daemon) as made:
        for pool in made:
            pool.fast_failover = operation.has_outage
            operation.prepare(pool)
        for name in types:
            cell = Cell(ALL_TYPES[name], made, rendezvous, victim)
            threading.Thread(target=run, args=[cell], daemon=True).start()
        deadline = time.monotonic() + DEADLINE_S
        for _ in types:
            yield finished.get(timeout=max(0.0, deadline - time.monotonic()))


def _run_cell(operation: Operation, cell: Cell, seed: str, directory: Path) -> Result:
    began = time.monotonic()
    result = Result(operation.name, cell.volume, PASSED)
    try:
        sets = max(cell.kind.sets, operation.least_sets)
        cell.set_up(f"{seed}/{result.name}", sets, operation.applications, operation.adds_bricks)
        if operation.has_outage:
            cell.expect_outage()
        try:
            operation.run(cell)
        except Refused as refusal:
            result = result._replace(outcome=REFUSED, reason=str(refusal))
            cell.judge("the volume after the refusal")
        cell.require_none("the workload's own mount", cell.workload.totals().wrong_reads)
        cell.require_no_errors()
        if cell.limits_met and result.outcome == PASSED:
            reasons = [f"{reason} ({fault})" for reason, fault in cell.limits_met.items()]
            result = result._replace(outcome=LIMIT, reason=_shorten("; ".join(reasons)))
    except Exception as error:
        result = result._replace(outcome=FAILED, reason=_shorten(str(error) or repr(error)))
        lines = error.faults if isinstance(error, WrongBytes) else [traceback.format_exc()]
        (directory / f"{cell.volume}.txt").write_text("\n".join([result.reason, *lines, ""]))
        for number, pool in enumerate(cell.pools):
            with contextlib.suppress(Exception):  # The pool may be broken.
                (directory / f"{cell.volume}.bricks{number}").write_text(pool.dump(cell.volume))
    with contextlib.suppress(Exception):  # The cell may have failed before its workload existed.
        totals = cell.workload.totals()
        result = result._replace(
            steps=totals.steps, commits=totals.commits, client_errors=len(totals.errors)
        )
        cell.workload.pause()
    return result._replace(seconds=round(time.monotonic() - began, 1))


def _shorten(text: str) -> str:
    """Abbreviate the workload's very long names."""
    return re.sub("n{20,}", "nn...", text)[:REASON_MAX]


def main(directory: str, daemon: str, seed: str, operation: str, *types: str) -> None:
    with contextlib.suppress(Ended), ended_by_signals():
        rows = run_row(Path(directory), daemon, seed, OPERATIONS[operation], types)
        with contextlib.closing(rows):  # type: ignore[type-var]
            for result in rows:
                print(json.dumps(result._asdict()), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
