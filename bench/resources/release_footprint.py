"""`bench footprint --against RELEASE`: compares start time and memory with an earlier release.

The sides run in alternating rounds. The release runs from compiled sources with this checkout's
Python and libraries, unless `--program` names its installed daemon.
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
from bench.rig import machine
from bench.rig.ours import binary
from bench.rig.pool import GD2RAFT, Pool, pools
from bench.rig.waiting import NotDone, wait_for

ROOT = report.DOCS.parent
ROUNDS, STARTS, REST_S, POLL_S = 3, 3, 5.0, 0.01
RATIO_MAX = 1.1
FILES = 200
MEASURES = (
    "memory at rest (RSS), MiB",
    "start until it answers, s",
    "CPU time of that start, s",
    "memory after the main job (RSS), MiB",
)


def compare(release: str, installed: Path | None) -> dict[str, tuple[float, float]]:
    """Return the median of each measure for this checkout and for the release."""
    with tempfile.TemporaryDirectory(prefix="bench-release-") as name:
        directory = Path(name)
        if installed:
            # Its helper processes would import this checkout from the working directory.
            earlier = ["env", "--chdir=/", str(installed)]
        else:
            earlier = _program(_unpack(release, directory / "tree"))
        samples: tuple[list[tuple[float, ...]], ...] = ([], [])
        programs = (_program(ROOT), earlier)
        for number in range(ROUNDS):
            for side, program in enumerate(programs):
                after_job_mib = _memory_after_main_job(program)
                for sample in _measure(program, directory / f"{number}-{side}"):
                    samples[side].append((*sample, after_job_mib))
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


def _program(tree: Path) -> list[str]:
    """Compile the sources in `tree`, and return the command that runs their daemon."""
    sources = [str(tree / "gd2raft"), str(tree / "volgen")]
    subprocess.run([sys.executable, "-m", "compileall", "-q", *sources], check=True, timeout=300)
    return ["env", f"--chdir={tree}", f"PYTHONPATH={tree}:{tree / 'volgen'}", str(binary())]


def _memory_after_main_job(program: list[str]) -> float:
    """Return the median RSS of three daemons that have served a volume through a brick's crash."""
    with pools(GD2RAFT, peers=[SIZE], program=program) as (pool,):
        pool.volume("v")
        mount = pool.mount("v")
        host = pool.hosts[1]
        bricks = [pid for pid, argv in host.processes().items() if argv[0].endswith("glusterfsd")]
        machine.kill(host, bricks)
        for number in range(FILES):
            (mount / str(number)).write_bytes(bytes(4096))
        pool.gd2("volume", "start", "v", "force")
        pool.gd2("volume", "heal", "v", "--wait")
        for at in range(SIZE):
            pool.gd2("volume", "status", "v", at=at)
            pool.gd2("health", at=at, check=False)
        time.sleep(REST_S)
        return statistics.median(_daemon_mib(pool, at) for at in range(SIZE))


def _daemon_mib(pool: Pool, at: int) -> float:
    pid = min(pool.daemon_pids(pool.hosts[at]))
    return int(pool.run("ps", "--format=rss=", f"--pid={pid}", at=at).stdout) / 1024


def _measure(program: list[str], directory: Path) -> list[tuple[float, ...]]:
    samples: list[tuple[float, ...]] = []
    with Ours(directory, program) as pool:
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
