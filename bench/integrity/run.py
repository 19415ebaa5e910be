"""`./dev bench integrity`: choose the cells, run their rows in parallel, and report."""

import argparse
import json
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import msgspec

from bench.common import arguments, records, report
from bench.integrity import results
from bench.integrity.operations import OPERATIONS
from bench.integrity.results import FAILED, INTERRUPTED, REFUSED, Attempt, Result
from bench.integrity.versus import run as versus
from bench.integrity.volume_types import ALL_TYPES
from bench.peers.against import environment_of
from bench.rig import namespaces, theirs
from bench.rig.pool import GLUSTERD
from bench.rig.waiting import NotDone

CELLS = [f"{row.name}/{kind.name}" for row in OPERATIONS.values() for kind in row.types]
JOBS = max(1, min(4, (os.cpu_count() or 2) // 2))
"""One row keeps two cores busy. With less, its daemons starve and its deadlines pass."""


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
        add("--rounds", type=arguments.count, metavar="N", help="stop after N pairs of pools")
    else:
        add(
            "--jobs",
            type=arguments.count,
            default=JOBS,
            help=f"rows at once (default here: {JOBS})",
        )
        add("--again", action="store_true", help="also run cells that have a stored attempt")
    add("--keep", action="store_true", help="also keep the logs of rows that pass")
    records.add_options(parser)
    arguments.output(parser, docs="")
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


def options_set(commands: str, volume_type: str) -> list[str]:
    """Return what a row's log of commands shows to be set for the pool or for a cell's volumes."""
    pattern = rf"volume set (?:all|\S*\b{volume_type}\b\S*) (.*): exit 0$"
    return sorted(set(re.findall(pattern, commands, re.MULTILINE)))


class Runner:
    """Runs each row in a process of its own, and stores and prints the results as they arrive."""

    def __init__(
        self, options: argparse.Namespace, environment: dict[str, str], log: records.Log[Attempt]
    ) -> None:
        self._options, self._environment, self._log = options, environment, log
        self._commit, self._glusterfs = report.commit(), theirs.version()
        self._processes: list[subprocess.Popen[str]] = []
        self._is_stopping = False

    def run(self, cells: Sequence[str]) -> list[Attempt]:
        """Run the cells that have no verdict yet, and return the attempts of all `cells`."""
        judged = {each.name for each in self._so_far() if each.outcome != INTERRUPTED}
        due = [name for name in cells if self._options.again or name not in judged]
        print(
            f"Running {len(due)} of {len(cells)} cells with seed {self._options.seed}.", flush=True
        )
        self._run_rows(due)
        return [each for name in cells for each in self._so_far() if each.name == name]

    def _so_far(self) -> list[Attempt]:
        run = self._commit, self._options.seed, self._glusterfs, self._options.against or ""
        return [a for a in self._log.attempts if (a.commit, a.seed, a.glusterfs, a.against) == run]

    def _run_rows(self, cells: Sequence[str]) -> None:
        rows = []
        for name, operation in reversed(OPERATIONS.items()):  # The slowest ones are last.
            types = [kind for kind in ALL_TYPES if f"{name}/{kind}" in cells]
            count = -(-len(types) // operation.cells_per_pool)
            rows += [(name, types[first::count]) for first in range(count)]
        threads = ThreadPoolExecutor(self._options.jobs)
        try:
            list(threads.map(lambda row: self._run_row(*row), rows))
        finally:
            self._is_stopping = True
            threads.shutdown(wait=False, cancel_futures=True)
            for process in self._processes:
                process.terminate()
            threads.shutdown()

    def _run_row(self, operation: str, types: list[str]) -> None:
        if self._options.write_docs and report.commit() != self._commit:
            raise NotDone(f"the checkout is no longer at {self._commit}; restore it to resume")
        directory = Path(tempfile.mkdtemp(prefix=f"gd2-integrity-{operation}-"))
        began, keeps_logs = records.now(), False
        for result in self._results(directory, operation, types):
            self._store(result, began, directory)
            keep = result.outcome in (FAILED, REFUSED) or self._options.keep
            print(result._replace(logs=str(directory) if keep else "").line(), flush=True)
            keeps_logs |= keep
        if not keeps_logs:
            shutil.rmtree(directory, ignore_errors=True)

    def _store(self, result: Result, began: str, directory: Path) -> None:
        commands = "".join(f.read_text(errors="replace") for f in directory.glob("*/commands.log"))
        fields = result._asdict() | {
            "commit": self._commit,
            "seed": self._options.seed,
            "began": began,
            "machine": report.machine(),
            "glusterfs": self._glusterfs,
            "against": self._options.against or "",
            "reason": records.portable(result.reason),
            "options": options_set(commands, result.volume_type),
        }
        self._log.add(msgspec.convert(fields, Attempt))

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
        outcome = INTERRUPTED if self._is_stopping else FAILED
        for kind in missing:
            yield Result(operation, kind, outcome, f"the cell did not finish. {last_words}".strip())


def _run(options: argparse.Namespace, log: records.Log[Attempt]) -> list[Attempt]:
    if reason := namespaces.why_not():
        raise NotDone(reason)
    with environment_of(None if options.against == GLUSTERD else options.against) as environment:
        return Runner(options, environment, log).run(choose(options))


def main(words: list[str]) -> int:
    options = parse(words)
    if options.versus:
        return versus.main(options, choose(options))
    log = records.Log("integrity", Attempt, options)
    found = log.attempts if options.render else _run(options, log)
    for version, own in records.grouped(found, lambda each: each.glusterfs).items():
        print()
        report.show(
            results.table(own, [t for t in ALL_TYPES if any(a.volume_type == t for a in own)])
        )
        print(f"\nGlusterFS {version}: {results.totals(own)}")
    failed = [each for each in found if each.outcome == FAILED]
    for (seed, against), own in records.grouped(failed, lambda a: (a.seed, a.against)).items():
        names = " ".join(dict.fromkeys(each.name for each in own))
        other = f" --against {against}" if against else ""
        print(f"Repeat: ./dev bench integrity {names} --seed {seed}{other}")
    if options.json:
        print(json.dumps(results.summary(found)))
    return int(bool(failed))
