"""`bench check`: measures volume checks next to xxhsum and getfattr, on one replica 3 set.

Each baseline reads the three bricks in parallel, as the check does. The bricks are in the page
cache for both. The exit code is 1 only if a check reports a problem, because no brick is damaged.
"""

import argparse
import os
import random
import shutil
import statistics
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass, field
from pathlib import Path

import psutil

from bench.common import arguments, brick_files, report
from bench.common.proof import proved
from bench.rig import ours
from bench.rig.namespaces import why_not as no_rig
from bench.rig.rest import Json
from bench.rig.sides import fresh_bricks
from bench.rig.waiting import wait_for

MIB = 1 << 20
LARGE_FILES = 4
CHECK_S, POLL_S = 3600.0, 0.05


@dataclass(frozen=True)
class Row:
    what: str
    unit: str
    measured: float
    baseline: float
    baseline_is: str
    goal: float

    @property
    def ratio(self) -> float:
        return self.measured / self.baseline


@dataclass
class Outcome:
    rows: dict[str, Row] = field(default_factory=dict)
    violations: list[str] = field(default_factory=list)

    def table(self) -> list[list[str]]:
        return [["what", "check", "baseline", "ratio", "goal"]] + [
            [
                row.what,
                f"{row.measured:.2f} {row.unit}",
                f"{row.baseline:.2f} {row.unit} ({row.baseline_is})",
                f"{row.ratio:.2f}",
                f"at most {row.goal:g}: {'met' if row.ratio <= row.goal else 'missed'}",
            ]
            for row in self.rows.values()
        ]


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bench check", description=__doc__)
    for name, default, about in (
        ("files", 200_000, "small files"),
        ("mib", 2048, "MiB of large files"),
        ("rounds", 3, "rounds, of which the median counts"),
    ):
        text = f"the number of {about} (default %(default)s)"
        parser.add_argument(f"--{name}", type=arguments.count, default=default, help=text)
    parser.add_argument(
        "--folder",
        dest="directory",
        type=Path,
        default=Path("/var/tmp"),
        help="where the bricks go",
    )
    parser.add_argument("--keep", action="store_true", help="keep the bricks and logs")
    arguments.seed(parser, "of the writes")
    arguments.output(parser)
    options = parser.parse_args(words)
    missing = None if shutil.which("xxhsum") else "xxhsum is missing (apt-get install xxhash)"
    facts = [
        f"One replica 3 volume on three peers. Each figure is the median of {options.rounds} rounds.",
        "The baselines read the three bricks in parallel. The bricks are in the page cache.",
        "Memory is the peak resident size of all daemons and of the processes that read the bricks.",
    ]
    return proved(
        "check",
        options,
        f"{options.files} files and {options.mib} MiB",
        lambda directory: _measure(options, directory),
        cannot=no_rig() or ours.why_not() or missing,
        show=lambda outcome: report.show(outcome.table()),
        write_docs=lambda outcome: report.write_section(
            "check", "Volume checks", facts, report.markdown(outcome.table())
        ),
        as_json=lambda outcome: {
            "ours_over_theirs": {key: outcome.rows[key].ratio for key in ("deep", "quick")},
            "memory_growth": outcome.rows["memory"].ratio,
            "latency_growth": outcome.rows["latency"].ratio,
            "rows": [{**vars(row), "ratio": row.ratio} for row in outcome.rows.values()],
            "violations": outcome.violations,
        },
    )


def _measure(options: argparse.Namespace, directory: Path) -> Outcome:
    with ours.Gd2raft(3, directory, keep=True) as pool:
        bench = Bench(pool, options)
        bench.large_files()
        bench.small_files()
        return bench.outcome


class Bench:
    def __init__(self, pool: ours.Gd2raft, options: argparse.Namespace) -> None:
        self._pool, self._options, self._peer = pool, options, pool.peers[0]
        self.outcome = Outcome()

    def _volume(self, name: str) -> list[Path]:
        bricks = fresh_bricks([peer.host for peer in self._pool.peers], name)
        for brick in bricks:
            brick.path.parent.mkdir(exist_ok=True)
        self._pool.create(name, bricks)
        self._pool.start(name)
        return [brick.path for brick in bricks]

    def _check(self, volume: str, body: dict[str, Json]) -> float:
        self._peer.status()  # This drops a connection that the daemon has closed as idle.
        path, began = f"/v1/volumes/{volume}/check", time.monotonic()
        self._peer.call("POST", path, body)
        wait_for("the check ends", lambda: self._peer.call("GET", path)["ended"], CHECK_S, POLL_S)
        elapsed_s, found = time.monotonic() - began, self._peer.call("GET", path)
        if found["result"] != "consistent":
            self.outcome.violations.append(
                f"{volume}: {found['incomplete']} {found['problems'][:3]}"
            )
        return elapsed_s

    def _compare(
        self, what: str, check: Callable[[], float], commands: list[list[str | Path]], goal: float
    ) -> Row:
        rounds = [(check(), _in_parallel(commands)) for _ in range(self._options.rounds)]
        measured, baseline = map(statistics.median, zip(*rounds, strict=True))
        return Row(what, "s", measured, baseline, str(commands[0][0]), goal)

    def large_files(self) -> None:
        bricks, host = self._volume("large"), self._peer.host
        (target := host.directory / "mount").mkdir()
        host.run(
            ["glusterfs", "-s", host.address, "--volfile-id=large", "-l", f"{target}.log", target]
        )
        mount, names = host.path(str(target)), [f"file{n}" for n in range(LARGE_FILES)]
        for name in names:
            with (mount / name).open("wb") as file:
                for _ in range(max(1, self._options.mib // LARGE_FILES)):
                    file.write(os.urandom(MIB))
                os.fsync(file.fileno())
        self.outcome.rows["deep"] = self._compare(
            f"deep check of {self._options.mib} MiB in large files",
            lambda: self._check("large", {"deep": True, "rate-limit": 0}),
            [["xxhsum", *(brick / name for name in names)] for brick in bricks],
            1.5,
        )
        rounds = [self._latencies(mount / names[0]) for _ in range(self._options.rounds)]
        during, alone = map(statistics.median, zip(*rounds, strict=True))
        what = "p99 of a client's 4 KiB writes during a deep check"
        self.outcome.rows["latency"] = Row(what, "ms", during, alone, "without a check", 1.5)
        host.run(["umount", "--lazy", target])

    def _latencies(self, file: Path) -> tuple[float, float]:
        """Return the p99 of writes during a check with the default limit, and for as long without."""
        began = time.monotonic()
        with ThreadPoolExecutor() as threads:
            check = threads.submit(self._check, "large", {"deep": True})
            during = self._p99_ms(file, lambda: not check.done())
        check.result()
        end = 2 * time.monotonic() - began
        return during, self._p99_ms(file, lambda: time.monotonic() < end)

    def _p99_ms(self, file: Path, keep_going: Callable[[], bool]) -> float:
        chosen, samples = random.Random(self._options.seed), list[float]()
        descriptor, blocks = os.open(file, os.O_WRONLY | os.O_DSYNC), file.stat().st_size // 4096
        while keep_going() or not samples:
            data, began = os.urandom(4096), time.monotonic()
            os.pwrite(descriptor, data, 4096 * chosen.randrange(blocks))
            samples.append(1000 * (time.monotonic() - began))
        os.close(descriptor)
        return report.percentile(sorted(samples), 99)

    def small_files(self) -> None:
        many, few = self._options.files, max(2, self._options.files // 10)
        brick_files.fill(self._volume("few"), few)
        brick_files.fill(bricks := self._volume("many"), many)
        baseline = self._peak_mib(lambda: self._check("few", {"rate-limit": 0}))
        measured = self._peak_mib(lambda: self._check("many", {"rate-limit": 0}))
        self.outcome.rows["quick"] = self._compare(
            f"quick check of {many} small files",
            lambda: self._check("many", {"rate-limit": 0}),
            [["getfattr", "-R", "-d", "-m", ".", brick] for brick in bricks],
            2.0,
        )
        what = f"memory with {many} files, half of them in one directory"
        self.outcome.rows["memory"] = Row(what, "MiB", measured, baseline, f"{few} files", 1.5)

    def _peak_mib(self, work: Callable[[], object]) -> float:
        daemons = [p for p in psutil.Process().children(recursive=True) if _runs(p, "gd2raft.toml")]
        with ThreadPoolExecutor() as threads:
            check, peak = threads.submit(work), 0
            while wait([check], 0.1).not_done:
                readers = [c for d in daemons for c in d.children() if _runs(c, "scan.worker")]
                peak = max(peak, sum(map(_resident, (*daemons, *readers))))
        check.result()
        return peak / MIB


def _runs(process: psutil.Process, text: str) -> bool:
    try:
        return "python" in process.exe() and text in " ".join(process.cmdline())
    except psutil.Error:
        return False


def _resident(process: psutil.Process) -> int:
    try:
        return int(process.memory_info().rss)
    except psutil.Error:
        return 0


def _in_parallel(commands: list[list[str | Path]]) -> float:
    began, nothing = time.monotonic(), subprocess.DEVNULL
    for process in [subprocess.Popen(c, stdout=nothing, stderr=nothing) for c in commands]:
        process.wait()
    return time.monotonic() - began
