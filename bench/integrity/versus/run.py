"""Runs the attempts that the verdicts still need, stores them, and reports."""

from __future__ import annotations

import argparse
import contextlib
import datetime
import itertools
import json
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from bench.common import report
from bench.georep.sites import GD2RAFT, GLUSTERD
from bench.integrity.row import DEADLINE_S
from bench.integrity.versus import records
from bench.integrity.versus.faults import FAULTS
from bench.integrity.versus.records import Attempt, Comparison
from bench.integrity.versus.scene import TYPES
from bench.peers.against import environment_of
from bench.rig import namespaces, theirs
from bench.rig.sides import NotDone

CELLS = [f"{fault}/{kind}" for fault in FAULTS for kind in TYPES]
DAEMONS = (GD2RAFT, GLUSTERD)
PUBLISHED = report.RESULTS / "versus.jsonl"


class Runner:
    """Runs rounds. In a round, both daemons meet one fault at the same time and the same load."""

    def __init__(self, options: argparse.Namespace, cells: Sequence[str]) -> None:
        self._options, self._cells = options, cells
        self._commit = options.against or report.commit()
        self._path: Path = options.records or (PUBLISHED if options.write_docs else _new_file())

    def run(self) -> Comparison:
        if reason := namespaces.why_not() or theirs.why_not():
            raise NotDone(reason)
        records.append(self._path, [])
        print(f"Seed {self._options.seed}. The attempts are stored in {self._path}.", flush=True)
        with environment_of(self._options.against) as environment:
            for fault in itertools.islice(iter(self._next_fault, ""), self._options.rounds):
                with contextlib.ExitStack() as sides:
                    for daemon in DAEMONS:
                        if types := self._needed(fault, daemon):
                            sides.enter_context(self._attempt(fault, daemon, types, environment))
        return self._so_far()

    def _so_far(self) -> Comparison:
        return Comparison.of(
            records.load(self._path), self._commit, self._options.seed, self._cells
        )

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
        began = time.time()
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
        self, directory: Path, fault: str, daemon: str, types: Sequence[str], began: float
    ) -> None:
        outcomes = map(json.loads, (directory / "outcomes").read_text().splitlines())
        by_type = {outcome["volume_type"]: outcome for outcome in outcomes}
        error = (directory / "errors").read_text().strip().rpartition("\n")[2]
        reason = error.replace(str(directory), "")[:300] or "it was interrupted"
        attempts = [
            Attempt(
                commit=self._commit,
                seed=self._options.seed,
                fault=fault,
                daemon=daemon,
                began=datetime.datetime.fromtimestamp(int(began), datetime.UTC).isoformat(),
                glusterfs=theirs.version(),
                **by_type.get(kind, {"volume_type": kind, "unfinished": reason}),
            )
            for kind in types
        ]
        records.append(self._path, attempts)
        print(*(attempt.line() for attempt in attempts), sep="\n", flush=True)
        if self._options.keep or any(each.harm or each.unfinished for each in attempts):
            print(f"    logs: {directory}", flush=True)
        else:
            shutil.rmtree(directory, ignore_errors=True)


def _new_file() -> Path:
    return Path(tempfile.mkdtemp(prefix="gd2-versus-"), "attempts.jsonl")


def tables(attempts: Sequence[Attempt]) -> str:
    parts = []
    for each in records.comparisons(attempts):
        parts += [f"**{each.totals()}**", report.markdown(each.table())]
        if details := each.details():
            parts.append(report.markdown([["every attempt of", *DAEMONS], *details]))
    return "\n\n".join(parts)


def write_docs(attempts: Sequence[Attempt]) -> None:
    versions = ", ".join(sorted({each.glusterfs for each in attempts}))
    facts = [
        f"GlusterFS {versions}. [The method](../docs/reference/details/versus.md) explains the "
        "faults and the verdicts.",
        f"The tables are generated from [the stored attempts](results/{PUBLISHED.name}). Each number "
        "is one attempt, and `?` is one that did not finish. A cell without a row of numbers had no "
        "harm under either daemon.",
    ]
    title, repeat = "Faults under both daemons", "integrity --versus glusterd"
    report.write_section("versus", title, facts, tables(attempts), repeat=repeat)


def main(options: argparse.Namespace, cells: Sequence[str]) -> int:
    stored = [attempt for path in options.render or () for attempt in records.load(path)]
    found = records.comparisons(stored) if options.render else [Runner(options, cells).run()]
    for each in found:
        print()
        report.show(each.table())
        for name, mine, other in each.details():
            print(f"{name}\n    {GD2RAFT}: {mine}\n    {GLUSTERD}: {other}")
        print(f"\n{each.totals()}")
        if options.json:
            print(json.dumps(each.summary()))
    if options.write_docs:
        write_docs(stored or records.load(options.records or PUBLISHED))
    return int(any(each.summary()["worse"] or each.summary()["undecided"] for each in found))
