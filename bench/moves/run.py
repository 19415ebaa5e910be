"""Grows and shrinks volumes under running programs, and counts the harm.

A cell is named ROW/TYPE/MOVER. The mover is `glusterd`, gd2raft's `default`, or `careful` for
user.careful-migration `on`. A run with stored attempts continues with the missing ones.
"""

import argparse
import contextlib
import dataclasses
import fnmatch
import itertools
import json
import multiprocessing
import os
import secrets
import shutil
import subprocess
import tempfile
import threading
import traceback
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from multiprocessing.managers import BaseManager
from pathlib import Path

from msgspec.structs import replace

from bench.common import arguments, records, report
from bench.integrity import disks, second_site
from bench.integrity.pool import PEERS, Pool, pools
from bench.integrity.volume_types import TYPES
from bench.moves import faults, results
from bench.moves.programs import Programs
from bench.moves.results import Attempt
from bench.moves.rows import ROWS
from bench.moves.scene import Scene
from bench.rig import namespaces, theirs
from bench.rig.pool import GD2RAFT, GLUSTERD
from bench.rig.waiting import NotDone

CELLS = [f"{n}/{t}/{m}" for n, row in ROWS.items() for t in row.types for m in row.movers]
POSSIBLE = {f"{n}/{t}/{m}" for n, row in ROWS.items() for t in TYPES for m in row.movers}


class Clients(BaseManager):
    """The process in which the programs run."""


Clients.register("Programs", Programs)


def _needs(cell: str) -> tuple[str, int, int]:
    row, _, mover = cell.split("/")
    return GLUSTERD if mover == GLUSTERD else GD2RAFT, ROWS[row].sites, ROWS[row].flush_ms


@contextlib.contextmanager
def _slow_flushes(directory: Path, flush_ms: int) -> Iterator[None]:
    """Slow down the flushes of all programs that start within this block."""
    if not flush_ms:
        yield
        return
    if not shutil.which("gcc"):
        raise NotDone("gcc is missing; install it")
    library = directory / "slow_flushes.so"
    source = Path(__file__).with_name("slow_flushes.c")
    options = ["-shared", "-fPIC", "-O2", f"-DFLUSH_MS={flush_ms}"]
    subprocess.run(["gcc", *options, "-o", library, source, "-ldl", "-lpthread"], check=True)
    os.environ["LD_PRELOAD"] = str(library)
    try:
        yield
    finally:
        del os.environ["LD_PRELOAD"]


@contextlib.contextmanager
def _lab(
    directory: Path, daemon: str, sites: int, flush_ms: int
) -> Iterator[tuple[list[Pool], Clients]]:
    (traps := directory / "traps").mkdir()
    paths = [str(Path(__file__).with_name("hooks")), os.environ.get("PYTHONPATH")]
    os.environ |= {faults.TRAPS: str(traps), "PYTHONPATH": ":".join(filter(None, paths))}
    os.umask(0o022)
    # The clients fork first, so that they inherit no pipe of the rig.
    with (
        Clients(ctx=multiprocessing.get_context("fork")) as clients,
        _slow_flushes(directory, flush_ms),
        pools(directory, [PEERS, 1][:sites], disks.XFS_WITHOUT_WSYNC, daemon) as made,
    ):
        for pool in made[1:]:
            second_site.start_sshd(pool)
        yield made, clients


def _judge(attempt: Attempt, made: list[Pool], clients: Clients) -> Attempt:
    row, kind, mover = attempt.cell.split("/")
    named = dataclasses.replace(TYPES[kind], name=f"{kind}-{secrets.token_hex(2)}")
    try:
        with Scene(made, named, mover, clients.Programs) as scene:  # type: ignore[attr-defined]
            scene.seed = attempt.seed or 0
            ROWS[row].run(scene)
            if (harm := scene.harm()) and scene.roots:
                (made[0].rig.directory / f"{named.name}.bricks").write_text(
                    made[0].dump(named.name)
                )
    except Exception as error:
        traceback.print_exc()
        return replace(attempt, unfinished=records.portable(repr(error))[:300])
    examples = [f"{kind}: {each}" for kind, found in harm.items() for each in found[:3]]
    counts = {kind: len(found) for kind, found in harm.items()}
    return replace(attempt, harm=counts, examples=examples, figures=scene.figures)


def _run_in_one_pool(
    ahead: list[Attempt],
    own: list[Attempt],
    lab: tuple[list[Pool], Clients],
    log: records.Log[Attempt],
    series_at_once: int,
) -> None:
    """Take the attempts `own` off `ahead` and run them, until one of them cannot finish."""
    has_broken = threading.Event()

    def run_one(planned: Attempt) -> None:
        if has_broken.is_set():
            return
        attempt = replace(planned, began=records.now())
        outcome = replace(attempt, unfinished="it was interrupted")
        try:
            outcome = _judge(attempt, *lab)
        finally:
            log.add(outcome)
        ahead.remove(planned)
        verdict = outcome.unfinished or outcome.harm or "no harm"
        lines = [f"{outcome.cell}: {verdict} {outcome.figures}", *outcome.examples]
        print("\n    ".join(lines), flush=True)
        if outcome.unfinished:
            has_broken.set()

    for planned in own:
        if planned.seed is None:
            run_one(planned)
    # A series mostly waits, and disturbs no peer.
    with ThreadPoolExecutor(series_at_once) as threads:
        list(threads.map(run_one, [planned for planned in own if planned.seed is not None]))


def _run(ahead: list[Attempt], log: records.Log[Attempt], options: argparse.Namespace) -> None:
    while ahead:
        directory = Path(tempfile.mkdtemp(prefix="gd2-moves-"))
        needs = _needs(ahead[0].cell)
        first = len(log.attempts)
        with _lab(directory, *needs) as lab:
            own = [planned for planned in ahead if _needs(planned.cell) == needs]
            _run_in_one_pool(ahead, own, lab, log, options.at_once)
        if options.keep or any(each.has_failed for each in log.attempts[first:]):
            print(f"    logs: {directory}", flush=True)
        else:
            shutil.rmtree(directory, ignore_errors=True)


def _plan(cells: list[str], earlier: list[Attempt], options: argparse.Namespace) -> list[Attempt]:
    """Return the attempts that are missing at this commit."""
    origin = Attempt(
        cell="", commit=report.commit(), machine=report.machine(), glusterfs=theirs.version()
    )
    done = [a.cell for a in earlier if (a.commit, a.glusterfs) == (origin.commit, origin.glusterfs)]
    planned = []
    for round_index, cell in itertools.product(range(options.rounds), cells):
        if done.count(cell) > round_index:
            continue
        seed = None
        if cell.startswith("series/"):
            seed = secrets.randbelow(10**6) if options.seed is None else options.seed
        is_careful = _needs(cell)[0] == GD2RAFT
        planned.append(replace(origin, cell=cell, seed=seed, is_careful=is_careful))
    return planned


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(
        prog="bench moves", description=__doc__, epilog=f"Rows: {', '.join(ROWS)}."
    )
    add = parser.add_argument
    add("cells", nargs="*", default=["*"], help="names or patterns, such as 'saves/*'")
    add("--rounds", type=arguments.count, default=1, help="attempts of each cell (default: 1)")
    add("--seed", type=int, help="repeat the series with this seed (default: draw new ones)")
    add("--at-once", type=arguments.count, default=1, help="series that run at once (default: 1)")
    add("--keep", action="store_true", help="also keep the logs of cells that pass")
    add("--json", action="store_true", help="the last line is one JSON object")
    records.add_options(parser)
    options = parser.parse_args(words)
    chosen = {
        each: [each] if each in POSSIBLE else fnmatch.filter(CELLS, each) for each in options.cells
    }
    if unknown := [each for each, found in chosen.items() if not found]:
        parser.error(f"no cell matches {unknown[0]}; there are: {', '.join(CELLS)}")
    log, cells = (
        records.Log("moves", Attempt, options),
        dict.fromkeys(itertools.chain(*chosen.values())),
    )
    if not options.render:
        if reason := namespaces.why_not() or theirs.why_not():
            raise NotDone(reason)
        _run(_plan(list(cells), log.attempts, options), log, options)
    own = [each for each in log.attempts if each.cell in cells]
    report.show(results.table(own))
    violations = results.violations(own)
    print(
        json.dumps({"attempts": len(own), "violations": violations})
        if options.json
        else "\n".join(violations)
    )
    return int(bool(violations))
