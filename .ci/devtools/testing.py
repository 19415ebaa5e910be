"""Runs pytest for a tier of the tests."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

from devtools import outcomes
from devtools.base import (
    PYTHON,
    ROOT,
    TOOLS,
    environment,
    run,
    say,
)

CORES, WORKERS_MAX = os.cpu_count() or 2, 8
SYSTEM_WORKERS = 2 * CORES + 1  # Real tests mostly wait. With more workers, their daemons starve.
RERUNS_MAX = 10  # More failures than this are not chance.
RERUN_RECORD = TOOLS / "rerun"  # Lists the tests that the last system run had to repeat.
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


def run_system_tier(words: list[str]) -> int:
    """Run the system tier, and then run the tests that failed once more in a new process."""
    with tempfile.NamedTemporaryFile() as listing, tempfile.NamedTemporaryFile() as record:
        options = ("--tier=system", f"--failed-to={listing.name}")
        recorded = (*options, f"--record-to={record.name}")
        code = run_to_its_end(*pytest_words(SYSTEM_WORKERS), *recorded, *words)
        failures = {each.test: each for each in outcomes.read(Path(record.name))}
        failed = Path(listing.name).read_text().splitlines()
        if code == 0 and is_whole_tier(words) and not debian_option(words):
            RERUN_RECORD.unlink(missing_ok=True)
        # A name without "::" is a file that could not be imported.
        if code != 1 or not 0 < len(failed) <= RERUNS_MAX or not all("::" in n for n in failed):
            return code
        if any("InternalErrorLogged" in each.reason for each in failures.values()):
            say("a daemon has logged an internal error, so no test gets a second attempt")
            return code
        RERUN_RECORD.write_text("".join(f"{name}\n" for name in failed))
        say("running the failed tests again in a new process")
        code = run_to_its_end(*pytest_words(0), *options, *debian_option(words), *failed)
        again = Path(listing.name).read_text().splitlines()
    for name in failed:
        second = "FAILED AGAIN" if name in again or code not in (0, 1) else "passed"
        say(f"FAILED, then {second}: {name}")
        if second == "passed" and name in failures:
            outcomes.note_second_attempt(failures[name])
    return code


def run_to_its_end(*words: str | Path) -> int:
    """Run pytest, and let it stop its daemons and unmount its volumes if ./dev is interrupted."""
    process = subprocess.Popen(words, cwd=ROOT, env=environment(), process_group=0)
    try:
        return process.wait()
    finally:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGINT)
            process.wait()
