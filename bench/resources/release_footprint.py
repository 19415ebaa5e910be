"""`bench footprint --against RELEASE`: compares start time and memory with an earlier release.

Both sides run from compiled sources with the same Python and libraries, in alternating rounds.
"""

import functools
import io
import statistics
import subprocess
import sys
import tarfile
import tempfile
import time
from pathlib import Path

import psutil

from bench.commit.commit_sides import SIZE, Ours
from bench.common import report
from bench.rig.sides import NotDone, wait_for

ROOT = report.DOCS.parent
ROUNDS, STARTS, REST_S, POLL_S = 3, 3, 5.0, 0.01
RATIO_MAX = 1.1
MEASURES = ("memory at rest (RSS), MiB", "start until it answers, s", "CPU time of that start, s")


def compare(release: str) -> dict[str, tuple[float, float]]:
    """Return the median of each measure for this checkout and for the release."""
    with tempfile.TemporaryDirectory(prefix="bench-release-") as name:
        directory = Path(name)
        trees = (ROOT, _unpack(release, directory / "sources"))
        samples: tuple[list[tuple[float, ...]], ...] = ([], [])
        for number in range(ROUNDS):
            for side, tree in enumerate(trees):
                samples[side].extend(_measure(tree, directory / f"{number}-{side}"))
    ours, theirs = ([statistics.median(each) for each in zip(*s, strict=True)] for s in samples)
    return dict(zip(MEASURES, zip(ours, theirs, strict=True), strict=True))


def _unpack(release: str, target: Path) -> Path:
    recorded = ROOT / "tests" / "released" / release / "commit"
    if not recorded.exists():
        raise NotDone(f"release {release} is not recorded in tests/released")
    words = ["git", "-C", str(ROOT), "archive", recorded.read_text().strip(), "gd2raft", "volgen"]
    done = subprocess.run(words, capture_output=True, check=False, timeout=60)
    if done.returncode:
        raise NotDone(
            f"this clone lacks the commit of release {release}; run git fetch --unshallow"
        )
    with tarfile.open(fileobj=io.BytesIO(done.stdout)) as sources:
        sources.extractall(target)
    return target


def _measure(tree: Path, directory: Path) -> list[tuple[float, ...]]:
    sources = [str(tree / "gd2raft"), str(tree / "volgen")]
    subprocess.run([sys.executable, "-m", "compileall", "-q", *sources], check=True, timeout=300)
    path = f"PYTHONPATH={tree}:{tree / 'volgen'}"
    samples: list[tuple[float, ...]] = []
    with Ours(directory, ["env", path, sys.executable, "-P", "-m", "gd2raft.main"]) as pool:
        time.sleep(REST_S)
        mib = statistics.median(psutil.Process(pid).memory_info().rss for pid in pool.pids) / 2**20
        for _ in range(STARTS):
            pool.wait_ready()
            number = (pool.targets()["leader"] + 1) % SIZE
            pool.kill(number)
            pool.start(number)
            answers = functools.partial(pool.answers, number)
            start_s = wait_for("the daemon answers", answers, every=POLL_S)
            samples.append((mib, start_s, sum(psutil.Process(pool.pids[number]).cpu_times()[:2])))
    return samples
