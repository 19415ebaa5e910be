"""`./dev bench soak`: run the rounds for the given time, and report."""

import argparse
import contextlib
import functools
import json
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path

from bench.common import arguments, report
from bench.common.ending import Ended, ended_by_signals
from bench.integrity import disks
from bench.integrity.cell import Cell, Rendezvous
from bench.integrity.pool import PEERS, Pool, pools
from bench.integrity.volume_types import TYPES
from bench.rig import namespaces
from bench.rig.waiting import NotDone
from bench.soak import background, growth, samples
from bench.soak.journal import Journal, note
from bench.soak.results import Result
from bench.soak.rounds import REBOOTED, Rounds

SAMPLE_EVERY_S = 5.0
ROTATIONS_PER_ROUND = 3


def parse(words: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="bench soak",
        description="Keep a pool busy, and check that it loses no data and does not grow.",
    )
    add = parser.add_argument
    add("--minutes", type=arguments.positive, default=90.0, help="of sampling (default: 90)")
    add(
        "--round-seconds",
        type=arguments.positive,
        default=100.0,
        help="each round has one snapshot, reboot, verdict and check (default: 100)",
    )
    add("--render", type=Path, metavar="FILE", help="run nothing, and report a saved result.json")
    arguments.seed(parser, "decides the workload and the reboots")
    arguments.output(parser)
    return parser.parse_args(words)


def _run(options: argparse.Namespace) -> Result:
    if reason := namespaces.why_not():
        raise NotDone(reason)
    directory = Path(tempfile.mkdtemp(prefix="gd2-soak-"))
    note(f"The seed is {options.seed}. The samples, logs and result are in {directory}.")
    with ended_by_signals(), pools(directory, (PEERS, 1), disks.BTRFS) as sites:
        result = _soak(sites, options, directory / "samples.jsonl")
        result.save(directory / "result.json")
    return result


def _soak(sites: Sequence[Pool], options: argparse.Namespace, file: Path) -> Result:
    journal, commit = Journal(), report.commit()
    cell = Cell(TYPES["replica3"], sites, Rendezvous(1), REBOOTED[0])
    rounds = Rounds(cell, journal, options.seed)
    for site in sites:
        background.fill_history(site, journal)
    rounds.set_up()
    note(f"Sampling begins, and lasts {options.minutes:g} minutes.")
    sampler, first_pids = background.Sampler(sites, file), _lasting_pids(sites)
    verified, restarted = False, []
    with contextlib.suppress(Ended):  # An interrupted run still reports what it has seen.
        _keep_busy(rounds, sampler, sites, journal, options)
        restarted = [
            name for name, pids in _lasting_pids(sites).items() if pids != first_pids[name]
        ]
        verified = rounds.judge() or rounds.judge()
        rounds.judge_snapshots()
    totals = cell.workload.totals()
    return Result(
        minutes=options.minutes,
        seed=options.seed,
        commit=commit,
        machine=report.machine(),
        verified=verified,
        differences=sorted(journal.differences | set(totals.wrong_reads)),
        limits=cell.limits_met,
        changes=totals.steps,
        client_errors=len(totals.errors),
        done=dict(journal.done),
        failed=dict(journal.failed),
        restarted=restarted,
        trends=growth.trends(sampler.samples, 60 * options.minutes),
    )


def _keep_busy(
    rounds: Rounds,
    sampler: background.Sampler,
    sites: Sequence[Pool],
    journal: Journal,
    options: argparse.Namespace,
) -> None:
    ends = time.monotonic() + 60 * options.minutes
    tasks = (
        ("command", background.COMMAND_EVERY_S, background.command),
        ("log rotation", options.round_seconds / ROTATIONS_PER_ROUND, background.rotate_logs),
    )
    with contextlib.ExitStack() as stack:
        stack.enter_context(background.repeating(journal, "sample", SAMPLE_EVERY_S, sampler.take))
        for site in sites:
            for what, every_s, task in tasks:
                action = functools.partial(task, site)
                stack.enter_context(background.repeating(journal, what, every_s, action))
        while (left_s := ends - time.monotonic()) > 0:
            with journal.attempt("round"):
                rounds.run_one(min(options.round_seconds, left_s))


def _lasting_pids(sites: Sequence[Pool]) -> dict[str, list[int]]:
    """Return the processes that are never rebooted. If one restarts, it can hide a leak."""
    return {
        f"{site.hosts[0].name} {name}": pids
        for site in sites
        for name, pids in samples.processes(site, site.hosts[0]).items()
    }


def main(words: list[str]) -> int:
    options = parse(words)
    result = Result.load(options.render) if options.render else _run(options)
    report.show(result.table())
    print("", *result.differences, *result.sentences(), sep="\n")
    if options.write_docs:
        result.write_docs()
    if options.json:
        print(json.dumps(result.summary()))
    return int(not result.passed)
