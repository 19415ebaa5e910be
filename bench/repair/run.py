"""`./dev bench repair`: run rounds side by side on one pool, and report."""

import argparse
import contextlib
import itertools
import json
import os
import shutil
import tempfile
import threading
import time
import traceback
from collections import defaultdict
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

from bench.common import arguments, records, report
from bench.common.ending import Ended, ended_by_signals
from bench.peers.against import environment_of
from bench.repair import crashes, faults, in_use, results
from bench.repair.layouts import IN_USE, LAYOUTS
from bench.repair.results import Attempt, Result
from bench.repair.round import Round
from bench.repair.volume import Volume
from bench.rig import namespaces, ours, theirs
from bench.rig.rest import RestFailed
from bench.rig.waiting import NotDone

MEMORY = Path("/dev/shm")
MEMORY_NEEDED_BYTES = 2 << 30


def parse(words: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="bench repair",
        description="Damage bricks at random, repair them, and compare with the known history.",
        epilog=f"Layouts: {', '.join(LAYOUTS)}. Faults: {', '.join(faults.NAMES)}.",
    )
    add = parser.add_argument
    add("--rounds", type=arguments.count, default=100, metavar="N", help="default: 100")
    add("--round", type=int, nargs="+", metavar="N", help="repeat only these rounds of the seed")
    arguments.seed(parser, "decides the trees and the faults")
    add("--layouts", type=arguments.some_of(LAYOUTS), help="use only these, with commas")
    add("--faults", type=arguments.some_of(faults.NAMES), help="use only these, with commas")
    add(
        "--scene",
        choices=["in-use"],
        help="instead of random faults, damage a shard that was just written, beside a writer",
    )
    add("--jobs", type=arguments.count, default=8, help="rounds at once (default: 8)")
    add("--peers", type=arguments.count, default=1, help="size of the pool (default: 1)")
    add(
        "--crash-every",
        type=arguments.count,
        default=4,
        metavar="N",
        help="record a crash in every Nth round (default: 4)",
    )
    add("--against", metavar="VERSION", help="judge a release or a commit instead")
    add("--keep", action="store_true", help="keep the logs, and the bricks of bad or named rounds")
    add("--verbose", action="store_true", help="also show the faults and plans of good rounds")
    records.add_options(parser)
    arguments.output(parser, docs="")
    return parser.parse_args(words)


class Series:
    """The stored rounds of one commit, seed, GlusterFS version and set of arguments."""

    def __init__(self, options: argparse.Namespace, log: records.Log[Attempt]) -> None:
        names = ("layouts", "faults", "against", "peers", "crash-every", "scene")
        given = {name: getattr(options, name.replace("-", "_")) for name in names}
        same = " ".join(f"--{name} {value}" for name, value in given.items() if value)
        self._run, self._log = (report.commit(), options.seed, theirs.version(), same), log

    def attempts(self, numbers: Sequence[int]) -> list[Attempt]:
        return [a for a in self._log.attempts if a.run == self._run and a.number in numbers]

    def add(self, result: Result, began: str) -> None:
        commit, seed, glusterfs, same = self._run
        attempt = Attempt(
            commit=commit,
            seed=seed,
            began=began,
            machine=report.machine(),
            glusterfs=glusterfs,
            arguments=same,
            number=result.number,
            layout=result.layout,
            counts=sorted(result.counts),
            complaints={
                failure: [records.portable(text) for text in sentences[: results.SHOWN_MAX]]
                for failure, sentences in result.complaints.items()
            },
        )
        self._log.add(attempt)


class Runner:
    """Gives each round an idle volume of its layout, or a new one."""

    def __init__(self, pool: ours.Gd2raft, options: argparse.Namespace, series: Series) -> None:
        self._pool, self._options, self._series = pool, options, series
        self._layouts = arguments.chosen(LAYOUTS, options.layouts or None, None)
        self._faults = arguments.chosen(faults.NAMES, options.faults or None, None)
        self._idle: dict[str, list[Volume]] = defaultdict(list)
        self._numbers = itertools.count(1)
        self._lock = threading.Lock()
        self._results: list[Result] | None = []

    def run(self, numbers: Sequence[int]) -> list[Result]:
        """Return the results of all rounds, or of those that ended before a signal."""
        threads = ThreadPoolExecutor(self._options.jobs)
        with contextlib.suppress(Ended):
            list(threads.map(self._play, numbers))
        threads.shutdown(wait=False, cancel_futures=True)
        with self._lock:
            found, self._results = self._results, None
        if not found:
            raise NotDone("no round has ended")
        return sorted(found, key=lambda result: result.number)

    def _play(self, number: int) -> None:
        if self._options.scene:
            self._play_in(self._pool, Result(number, IN_USE.name), [])
            return
        result = Result(number, self._layouts[(number - 1) % len(self._layouts)])
        if number % self._options.crash_every or not LAYOUTS[result.layout].redundant:
            self._play_in(self._pool, result, self._idle[result.layout])
            return
        result.counts.add(results.CRASHED)
        directory = self._pool.hosts[0].directory.parent.parent
        with ours.Gd2raft(crashes.PEERS, directory, keep=self._options.keep) as own:
            self._play_in(own, result, [])

    def _play_in(self, pool: ours.Gd2raft, result: Result, idle: list[Volume]) -> None:
        options, began = self._options, records.now()
        layout = IN_USE if options.scene else LAYOUTS[result.layout]
        with self._lock:
            volume = idle.pop() if idle else Volume(pool, layout, next(self._numbers))
        try:
            if not volume.directory.exists():
                volume.create()
            clean = self._play_on(volume, result)
        except Exception as error:  # The other rounds are still worth their time.
            known = isinstance(error, NotDone | RestFailed)
            result.complain(results.NOT_JUDGED, [str(error) if known else traceback.format_exc()])
            clean = False
        if keep := options.keep and bool(result.complaints or options.round):
            result.story.append(f"bricks: {volume.directory}")
        with self._lock:
            if self._results is None:
                return
            self._results.append(result)
            self._series.add(result, began)
            print(
                result.text(options.seed, verbose=options.verbose or bool(options.round)),
                flush=True,
            )
            if clean:
                idle.append(volume)
        if not clean:
            with contextlib.suppress(OSError):
                volume.retire(keep=keep)

    def _play_on(self, volume: Volume, result: Result) -> bool:
        """Fill in the result, and return whether the volume can serve another round."""
        options = self._options
        if options.scene:
            in_use.play(volume, options.seed, result)
            return False
        return Round(volume, options.seed, result, self._faults).play(reuse=not options.round)


@contextlib.contextmanager
def _pool(options: argparse.Namespace) -> Iterator[ours.Gd2raft]:
    roomy = MEMORY.is_dir() and shutil.disk_usage(MEMORY).free > MEMORY_NEEDED_BYTES
    with (
        environment_of(options.against) as environment,
        tempfile.TemporaryDirectory(prefix="gd2-bytecode-") as cache,
        # Each check starts a process for each brick, which must not compile its sources again.
        mock.patch.dict(
            os.environ, environment, PYTHONDONTWRITEBYTECODE="", PYTHONPYCACHEPREFIX=cache
        ),
        ours.Gd2raft(options.peers, MEMORY if roomy else None, keep=options.keep) as pool,
    ):
        if options.keep:
            print(f"The logs stay in {pool.hosts[0].directory.parent}.", flush=True)
        yield pool


def _cpu_s(pool: ours.Gd2raft) -> float:
    """Return the CPU time of this process and the pool's, including children that have exited."""
    ticks = 0
    for host in pool.hosts:
        for file in host.path("/proc").glob("[0-9]*/stat"):
            with contextlib.suppress(OSError):
                ticks += sum(map(int, file.read_text().rpartition(")")[2].split()[11:15]))
    return ticks / os.sysconf("SC_CLK_TCK") + sum(os.times()[:4])


def _play(options: argparse.Namespace, series: Series, numbers: Sequence[int]) -> dict[str, float]:
    """Play the rounds that were named or are not stored yet, and return what they cost."""
    due = options.round or [number for number in numbers if not series.attempts([number])]
    print(f"Running {len(due)} of {len(numbers)} rounds with seed {options.seed}.", flush=True)
    if not due:
        return {}
    with ended_by_signals(), _pool(options) as pool:
        began, cpu_before_s = time.monotonic(), _cpu_s(pool)
        found = Runner(pool, options, series).run(due)
        seconds, cpu_s = time.monotonic() - began, (_cpu_s(pool) - cpu_before_s) / len(found)
    print(f"\nThe rounds took {seconds:.0f} s, and {cpu_s:.2f} s of CPU time each.\n")
    return {"seconds": round(seconds), "cpu_s_per_round": round(cpu_s, 2)}


def main(words: list[str]) -> int:
    options = parse(words)
    log = records.Log("repair", Attempt, options)
    found, cost, missing = log.attempts, dict[str, float](), set[int]()
    if not options.render:
        if reason := namespaces.why_not() or ours.why_not():
            raise NotDone(reason)
        numbers, series = options.round or range(1, options.rounds + 1), Series(options, log)
        cost, found = _play(options, series, numbers), series.attempts(numbers)
        missing = set(numbers) - {each.number for each in found}
    report.show(results.table(found))
    failed = sorted((each for each in found if each.complaints), key=lambda each: each.number)
    for (_, seed, _, same), own in records.grouped(failed, lambda each: each.run).items():
        rounds = " ".join(dict.fromkeys(str(each.number) for each in own))
        print(f"Repeat: ./dev bench repair --seed {seed} {same} --keep --round {rounds}")
    if options.json:
        bad = [each.number for each in failed]
        print(json.dumps({**results.totals(found), **cost, "seed": found[-1].seed, "bad": bad}))
    return int(bool(failed or missing))
