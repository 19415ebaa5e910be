"""Runs pytest for a tier of the tests."""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from devtools.base import (
    PYTHON,
    ROOT,
    environment,
    run,
)

CORES, WORKERS_MAX = os.cpu_count() or 2, 8
SYSTEM_WORKERS = 2 * CORES + 1  # Real tests mostly wait. With more workers, their daemons starve.
MEMORY = Path("/dev/shm")
# In bytes. The tests' files need a fraction of it. Their daemons, bricks and mounts need the rest.
MEMORY_FREE_MIN = 8 << 30


def pytest_words(workers: int) -> list[str | Path]:
    order = ("--dist=loadgroup", "--no-loadscope-reorder")  # tests/conftest.py sets the order.
    return [PYTHON, "-m", "pytest", f"-n{min(workers, WORKERS_MAX)}", *order]


def keep_tests_in_memory() -> None:
    """Put the tests' temporary directories in /dev/shm if it has enough room.

    Otherwise the daemons of all tests spend half their time waiting for fsync on one disk. Bricks
    need trusted.* and user.* extended attributes, and tmpfs supports user.* since Linux 6.6.
    """
    if "PYTEST_DEBUG_TEMPROOT" in os.environ or os.geteuid() != 0:
        return
    try:
        if shutil.disk_usage(MEMORY).free < MEMORY_FREE_MIN or memory_available() < MEMORY_FREE_MIN:
            return
        with tempfile.NamedTemporaryFile(dir=MEMORY) as probe:
            for name in ("trusted.gd2raft", "user.gd2raft"):
                os.setxattr(probe.name, name, b"1")
    except OSError:
        return
    os.environ["PYTEST_DEBUG_TEMPROOT"] = str(MEMORY)


def memory_available() -> int:
    """Return the number of bytes that can be allocated without swapping."""
    lines = Path("/proc/meminfo").read_text().splitlines()
    return next(int(line.split()[1]) * 1024 for line in lines if line.startswith("MemAvailable:"))


def ensure_debian_13() -> None:
    """Build the Debian 13 root file system, and its copy with Samba, before the tests start.

    Otherwise the first test that needs it builds it with a tenth of the machine while other tests
    wait. If the build fails here, those tests report the reason.
    """
    if os.geteuid() == 0 and shutil.which("debootstrap", path=environment()["PATH"]):
        run(PYTHON, "-m", "bench.debian", "13", "true", env=environment())
        with_samba = "from bench.share import machines; machines.why_not() or machines.system(13)"
        run(PYTHON, "-c", with_samba, env=environment())


def debian_option(words: list[str]) -> list[str]:
    """Return the arguments that choose a Debian release, if there are any."""
    for number, word in enumerate(words):
        if word == "--debian":
            return words[number : number + 2]
        if word.startswith("--debian="):
            return [word]
    return []


def is_whole_tier(words: list[str]) -> bool:
    """Return whether these arguments of pytest leave out no test."""
    return {*words} <= {*debian_option(words), "--store-durations"}


def names_later_tiers(words: list[str]) -> bool:
    """Return whether these arguments of pytest name tests beyond the first tier."""
    if not any((ROOT / word.partition("::")[0]).exists() for word in words):
        return False
    collect = [str(PYTHON), "-m", "pytest", *words, "--collect-only", "-m", "not first"]
    return not subprocess.run(collect, cwd=ROOT, capture_output=True).returncode
