"""What the clients do. Each workload yields after every step, and runs in a process of its own."""

import contextlib
import itertools
import multiprocessing
import os
import time
from collections.abc import Generator, Iterator
from pathlib import Path

from bench.rig.waiting import NotDone

WAIT_S = 60.0
Work = Generator[None]
BLOCK, MIB = os.urandom(64 << 10), os.urandom(1 << 20)


@contextlib.contextmanager
def running(*works: Work) -> Iterator[None]:
    """Run the workloads for the context, which begins when each has done its first step.

    Threads would not do. Every program that this process starts would close their files, and so
    wait for the slow volume.
    """
    fork, parent = multiprocessing.get_context("fork"), os.getpid()
    begun, stop = fork.Semaphore(0), fork.Event()

    def run(work: Work) -> None:
        next(work)
        begun.release()
        while not stop.is_set() and os.getppid() == parent:
            next(work)

    processes = [fork.Process(target=run, args=(work,), daemon=True) for work in works]
    for process in processes:
        process.start()
    try:
        if not all(begun.acquire(timeout=WAIT_S) for _ in works):
            raise NotDone(f"a workload did not begin within {WAIT_S:g} s")
        yield
    finally:
        stop.set()
        for process in processes:
            process.join(WAIT_S)
            process.kill()
    if any(process.exitcode != 0 for process in processes):
        raise NotDone("a workload has failed")


def synced_writes(directory: Path, pause_s: float) -> Work:
    """Write to enough open files that each brick of a distributed volume has some."""
    directory.mkdir()
    with contextlib.ExitStack() as stack:
        files = [
            stack.enter_context(open(directory / f"{directory.name}-{n}", "wb", 0))
            for n in range(12)
        ]
        for step, file in enumerate(itertools.cycle(files)):
            os.pwrite(file.fileno(), BLOCK, step % 7 * len(BLOCK))
            os.fsync(file.fileno())
            yield
            time.sleep(pause_s)


def large_writes(mount: Path) -> Work:
    with open(mount / "large", "wb", 0) as file:
        for step in itertools.count():
            os.pwrite(file.fileno(), MIB, step % 32 * len(MIB))
            yield


def large_reads(mount: Path) -> Work:
    (mount / "large").write_bytes(MIB * 16)
    with open(mount / "large", "rb", 0) as file:
        for step in itertools.count():
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            os.pread(file.fileno(), len(MIB), step % 16 * len(MIB))
            yield


def small_reads(mount: Path) -> Work:
    """Read small files and look for missing ones, as a PHP application does."""
    files = [mount / f"page{n}.php" for n in range(100)]
    for file in files:
        file.write_bytes(BLOCK[:2000])
    for file in itertools.cycle(files):
        file.read_bytes()
        file.with_suffix(".inc").exists()
        yield


def small_writes(mount: Path) -> Work:
    for step in itertools.count():
        directory = mount / f"{mount.parent.name}-unpacked{step // 50}"
        directory.mkdir(exist_ok=True)
        (directory / f"file{step}").write_bytes(BLOCK[:4000])
        yield
