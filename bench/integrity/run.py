"""`./dev bench integrity`: choose the cells, run their rows in parallel, and report."""

from __future__ import annotations

import argparse
import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bench import debian
from bench.common import arguments, report
from bench.georep.sites import GLUSTERD
from bench.integrity import results
from bench.integrity.operations import OPERATIONS
from bench.integrity.results import FAILED, REFUSED, Result, Run
from bench.integrity.versus import run as versus
from bench.integrity.volume_types import TYPES
from bench.peers.against import environment_of
from bench.rig import namespaces, theirs
from bench.rig.sides import NotDone

CELLS = [f"{row.name}/{kind.name}" for row in OPERATIONS.values() for kind in row.types]
JOBS = max(1, min(4, (os.cpu_count() or 2) // 2))
"""One row keeps two cores busy. With less, its daemons starve and its deadlines pass."""
PACKAGES = ("acl", "btrfs-progs", "git", "postgresql")
"""What the rows need on another release of Debian, apart from GlusterFS."""


def _rows_and_columns(cells: Sequence[str]) -> list[list[str]]:
    return [list(dict.fromkeys(name.split("/")[part] for name in cells)) for part in (0, 1)]


def parse(words: Sequence[str]) -> argparse.Namespace:
    mode = argparse.ArgumentParser(prog="bench integrity", add_help=False)
    mode.add_argument(
        "--versus",
        choices=[GLUSTERD],
        help="run the same faults under both daemons and compare the harm; --help then lists them",
    )
    compares = mode.parse_known_args(words)[0].versus
    cells = versus.CELLS if compares else CELLS
    operations, types = _rows_and_columns(cells)
    parser = argparse.ArgumentParser(
        prog="bench integrity",
        description="Run operations under a workload, and compare the data with a model.",
        epilog=f"Operations: {', '.join(operations)}. Volume types: {', '.join(types)}.",
        parents=[mode],
    )
    add = parser.add_argument
    add("names", nargs="*", metavar="OPERATION/TYPE", help="run only these cells")
    add("--operations", type=arguments.some_of(operations), help="run only these, with commas")
    add("--types", type=arguments.some_of(types), help="run only these, with commas")
    add("--cells", type=arguments.count, metavar="N", help="run a sample of N cells")
    arguments.seed(parser, "decides the workloads, the disturbed peer and the sample")
    add("--against", metavar="VERSION", help="judge a release, a commit or `glusterd` instead")
    if compares:
        add("--records", type=Path, metavar="FILE", help="store attempts there, and resume from it")
        add("--rounds", type=arguments.count, metavar="N", help="stop after N pairs of pools")
    else:
        add(
            "--jobs",
            type=arguments.count,
            default=JOBS,
            help=f"rows at once (default here: {JOBS})",
        )
        add(
            "--incomplete",
            type=arguments.some_of(OPERATIONS),
            default="",
            metavar="OPERATIONS",
            help="show the failures of these operations, but count them apart from `failed`",
        )
    add("--keep", action="store_true", help="also keep the logs of rows that pass")
    add(
        "--render",
        nargs="+",
        type=Path,
        metavar="FILE",
        help="run nothing, and report the saved output of runs with --json, or stored attempts",
    )
    debian.add_option(parser)
    arguments.output(parser)
    options = parser.parse_args(words)
    if unknown := [name for name in options.names if name not in cells]:
        parser.error(f"there is no cell {unknown[0]!r}; --help lists operations and volume types")
    if not choose(options):
        parser.error("no cell matches all the filters")
    return options


def choose(options: argparse.Namespace) -> list[str]:
    known = versus.CELLS if options.versus else CELLS
    rows, columns = _rows_and_columns(known)
    operations = arguments.chosen(rows, options.operations, None)
    types = arguments.chosen(columns, options.types, None)
    wanted = {f"{operation}/{kind}" for operation in operations for kind in types}
    cells = [name for name in known if name in wanted and name in (options.names or known)]
    sample = random.Random(options.seed).sample(cells, min(options.cells or len(cells), len(cells)))
    return [name for name in cells if name in sample]


class Runner:
    """Runs each row in a process of its own, and prints the results as they arrive."""

    def __init__(self, options: argparse.Namespace, environment: dict[str, str]) -> None:
        self._options = options
        self._environment = environment
        self._processes: list[subprocess.Popen[str]] = []

    def run(self, cells: Sequence[str]) -> list[Result]:
        rows = []
        for name, operation in reversed(OPERATIONS.items()):  # The slowest ones are last.
            types = [kind for kind in TYPES if f"{name}/{kind}" in cells]
            count = -(-len(types) // operation.cells_per_pool)
            rows += [(name, types[first::count]) for first in range(count)]
        threads = ThreadPoolExecutor(self._options.jobs)
        try:
            found = [one for row in threads.map(lambda r: self._run_row(*r), rows) for one in row]
        finally:
            threads.shutdown(wait=False, cancel_futures=True)
            for process in self._processes:
                process.terminate()
            threads.shutdown()
        return sorted(found, key=lambda result: CELLS.index(result.name))

    def _run_row(self, operation: str, types: list[str]) -> list[Result]:
        directory = Path(tempfile.mkdtemp(prefix=f"gd2-integrity-{operation}-"))
        found = []
        for result in self._results(directory, operation, types):
            keep = result.outcome in (FAILED, REFUSED) or self._options.keep
            found.append(result._replace(logs=str(directory) if keep else ""))
            print(found[-1].line(), flush=True)
        if not any(result.logs for result in found):
            shutil.rmtree(directory, ignore_errors=True)
        return found

    def _results(self, directory: Path, operation: str, types: list[str]) -> Iterator[Result]:
        daemon = GLUSTERD if self._options.against == GLUSTERD else OPERATIONS[operation].daemon
        command = [sys.executable, "-m", "bench.integrity.row", str(directory), daemon]
        command += [str(self._options.seed), operation, *types]
        missing = list(types)
        with (directory / "row.log").open("w") as log:
            process = subprocess.Popen(
                command,
                cwd=report.ROOT,
                env=self._environment,
                stdout=subprocess.PIPE,
                stderr=log,
                text=True,
            )
        self._processes.append(process)
        with process:
            for line in process.stdout or ():
                result = Result(**json.loads(line))
                missing.remove(result.volume_type)
                yield result
        last_words = (directory / "row.log").read_text().strip().rpartition("\n")[2]
        for kind in missing:
            yield Result(operation, kind, FAILED, f"the cell did not finish. {last_words}".strip())


def _run(options: argparse.Namespace) -> Run:
    if reason := namespaces.why_not():
        raise NotDone(reason)
    cells, began = choose(options), time.monotonic()
    print(f"Running {len(cells)} cells with seed {options.seed}.", flush=True)
    with environment_of(None if options.against == GLUSTERD else options.against) as environment:
        found = Runner(options, environment).run(cells)
    return Run(
        options.seed,
        found,
        round(time.monotonic() - began),
        options.against or "",
        options.incomplete,
        theirs.version(),
    )


def main(words: list[str]) -> int:
    options = parse(words)
    debian.restart_in(options.debian, ["integrity", *words], PACKAGES)
    if options.versus:
        return versus.main(options, choose(options))
    runs = [Run.load(path) for path in options.render] if options.render else [_run(options)]
    print()
    report.show(results.table(runs))
    for run in runs:
        print(f"\n{run.totals()}")
        if failed := run.names(FAILED):
            against = f" --against {run.against}" if run.against else ""
            print(f"Repeat: ./dev bench integrity {' '.join(failed)} --seed {run.seed}{against}")
        if options.json:
            print(json.dumps(run.summary()))
    if options.write_docs:
        results.write_docs(runs)
    return int(any(run.failures() for run in runs))
