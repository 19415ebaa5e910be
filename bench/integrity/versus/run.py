"""Runs the attempts that the verdicts still need, stores them, and reports."""

import argparse
import contextlib
import itertools
import json
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path

from bench.common import report
from bench.common.records import Log, now, portable
from bench.integrity.row import DEADLINE_S
from bench.integrity.versus import records
from bench.integrity.versus.faults import FAULTS
from bench.integrity.versus.records import Attempt, Comparison
from bench.integrity.versus.scene import TYPES
from bench.peers.against import environment_of
from bench.rig import namespaces, theirs
from bench.rig.pool import GD2RAFT, GLUSTERD
from bench.rig.waiting import NotDone

CELLS = [f"{fault}/{kind}" for fault in FAULTS for kind in TYPES]
DAEMONS = (GD2RAFT, GLUSTERD)


class Runner:
    """Runs rounds. In a round, both daemons meet one fault at the same time and the same load."""

    def __init__(
        self, options: argparse.Namespace, cells: Sequence[str], log: Log[Attempt]
    ) -> None:
        self._options, self._cells, self._log = options, cells, log
        self._commit = options.against or report.commit()

    def run(self) -> Comparison:
        if reason := namespaces.why_not() or theirs.why_not():
            raise NotDone(reason)
        self._glusterfs = theirs.version()
        print(f"Running with seed {self._options.seed}.", flush=True)
        with environment_of(self._options.against) as environment:
            for fault in itertools.islice(iter(self._next_fault, ""), self._options.rounds):
                with contextlib.ExitStack() as sides:
                    for daemon in DAEMONS:
                        if types := self._needed(fault, daemon):
                            sides.enter_context(self._attempt(fault, daemon, types, environment))
        return self._so_far()

    def _so_far(self) -> Comparison:
        own = [each for each in self._log.attempts if each.glusterfs == self._glusterfs]
        return Comparison.of(own, self._commit, self._options.seed, self._cells)

    def _next_fault(self) -> str:
        """Return a fault that needs another round, or "". First attempts precede all repeats."""
        waiting = [cell for cell in self._so_far().cells if any(map(cell.needs, DAEMONS))]
        waiting.sort(key=lambda cell: bool(cell.attempts))
        return waiting[0].name.partition("/")[0] if waiting else ""

    def _needed(self, fault: str, daemon: str) -> list[str]:
        names = {cell.name for cell in self._so_far().cells if cell.needs(daemon)}
        return [kind for kind in TYPES if f"{fault}/{kind}" in names]

    @contextlib.contextmanager
    def _attempt(
        self, fault: str, daemon: str, types: Sequence[str], environment: dict[str, str]
    ) -> Iterator[None]:
        """Start an attempt, and at the end of the block wait for it. Store it even if it fails."""
        directory = Path(tempfile.mkdtemp(prefix=f"gd2-versus-{fault}-{daemon}-"))
        command = [sys.executable, "-m", "bench.integrity.versus.attempt", str(directory), daemon]
        command += [str(self._options.seed), fault, *types]
        began = now()
        with (directory / "outcomes").open("w") as out, (directory / "errors").open("w") as errors:
            process = subprocess.Popen(
                command, cwd=report.ROOT, env=environment, stdout=out, stderr=errors
            )
        try:
            yield
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(DEADLINE_S)
        finally:
            process.terminate()
            process.wait()
            self._store(directory, fault, daemon, types, began)

    def _store(
        self, directory: Path, fault: str, daemon: str, types: Sequence[str], began: str
    ) -> None:
        outcomes = map(json.loads, (directory / "outcomes").read_text().splitlines())
        by_type = {outcome["volume_type"]: outcome for outcome in outcomes}
        error = (directory / "errors").read_text().strip().rpartition("\n")[2]
        reason = portable(error)[:300] or "it was interrupted"
        attempts = [
            Attempt(
                commit=self._commit,
                seed=self._options.seed,
                fault=fault,
                daemon=daemon,
                began=began,
                machine=report.machine(),
                glusterfs=self._glusterfs,
                **by_type.get(kind, {"volume_type": kind, "unfinished": reason}),
            )
            for kind in types
        ]
        self._log.add(*attempts)
        print(*(attempt.line() for attempt in attempts), sep="\n", flush=True)
        if self._options.keep or any(each.harm or each.unfinished for each in attempts):
            print(f"    logs: {directory}", flush=True)
        else:
            shutil.rmtree(directory, ignore_errors=True)


def main(options: argparse.Namespace, cells: Sequence[str]) -> int:
    log = Log("versus", Attempt, options)
    found = (
        records.comparisons(log.attempts) if options.render else [Runner(options, cells, log).run()]
    )
    for each in found:
        print()
        report.show(each.table())
        for name, mine, other in each.details():
            print(f"{name}\n    {GD2RAFT}: {mine}\n    {GLUSTERD}: {other}")
        print(f"\n{each.totals()}")
        if options.json:
            print(json.dumps(each.summary()))
    return int(any(each.summary()["worse"] or each.summary()["undecided"] for each in found))
