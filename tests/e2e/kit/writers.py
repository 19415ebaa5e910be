"""Clients that keep changing a volume, and the check of a copy that was made meanwhile."""

import contextlib
import hashlib
import itertools
import os
import random
import stat
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Event

from bench.rig.waiting import until

RECORD_BYTES, RECORDS, FILES = 512, 256, 4
WAIT_S = 90.0
KEPT = b"synced and never changed" * 100
PLACES = ("left/moving", "right/moving")
MODES = (0o600, 0o644)
BACKLOG_MAX = 64
"""Without any fsync, a client queues writes until its other operations hardly advance."""

Work = Iterator[None]


def record(number: int, generation: int = 0, size: int = RECORD_BYTES) -> bytes:
    head = generation.to_bytes(8, "big")
    return head + hashlib.shake_128(head + str(number).encode()).digest(size - 8)


def log_record(number: int) -> bytes:
    return record(number, size=333)


class Writers:
    """Overwrites, appends, renames and changes a mode through several mounts of one volume.

    The overwritten records begin at `offset`, so that they can straddle the end of a shard.
    """

    def __init__(self, roots: Sequence[Path], offset: int = 0) -> None:
        self._roots, self._offset = roots, offset
        self.appended = 0
        root = roots[0]
        for number in range(FILES):
            _store(root / f"f{number}", b"".join(map(record, range(RECORDS))), offset)
        for place in PLACES:
            (root / place).parent.mkdir()
        for name, data in ((PLACES[0], KEPT), ("mode", KEPT), ("log", b"")):
            _store(root / name, data)

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        """Work until the block ends, and raise any error that a client got."""
        roots = itertools.cycle(self._roots)
        work = [self._overwrite(next(roots), n, sync=n >= 2) for n in range(FILES)]
        work += [self._overwrite(self._roots[-1], 0, sync=False)]  # Two clients share this file.
        work += [each(next(roots)) for each in (self._append, self._rename, self._change_mode)]
        self._steps, stop = [0] * len(work), Event()

        def run(number: int) -> None:
            with contextlib.closing(work[number]) as steps:  # type: ignore[type-var]
                for _ in steps:
                    self._steps[number] += 1
                    if stop.is_set():
                        return

        with ThreadPoolExecutor(len(work)) as threads:
            self._runs = [threads.submit(run, number) for number in range(len(work))]
            try:
                self.await_progress()
                yield
                self.await_progress()
            finally:
                stop.set()
        for each in self._runs:
            each.result()

    def await_progress(self) -> None:
        before = list(self._steps)

        def all_advanced() -> bool:
            for each in self._runs:
                if each.done():
                    each.result()
            return all(now > then + 2 for now, then in zip(self._steps, before, strict=True))

        until(all_advanced, "every client is working", WAIT_S)

    def damage(self, root: Path, appended: int) -> list[str]:
        """List what is wrong in a copy that was begun after `appended` records had been synced."""
        found = []
        for number in range(FILES):
            data = (root / f"f{number}").read_bytes()[self._offset :]
            for n in range(RECORDS):
                stored = data[n * RECORD_BYTES :][:RECORD_BYTES]
                if stored != record(n, 0 if n % 2 else int.from_bytes(stored[:8], "big")):
                    found.append(f"record {n} of f{number}")
        if not (root / "log").read_bytes().startswith(b"".join(map(log_record, range(appended)))):
            found.append("log")
        listed = [root / place for place in PLACES if os.listdir((root / place).parent)]
        if {file.read_bytes() for file in listed if file.exists()} != {KEPT}:
            found.append("the file that is being renamed")
        mode = root / "mode"
        if stat.S_IMODE(mode.stat().st_mode) not in MODES or mode.read_bytes() != KEPT:
            found.append("the file whose mode is being changed")
        return found

    def _overwrite(self, root: Path, number: int, sync: bool) -> Work:
        """Overwrite the even records. The odd ones share their stripes, and must stay intact."""
        with open(root / f"f{number}", "r+b", buffering=0) as file:
            for generation in itertools.count(1):
                n = random.randrange(0, RECORDS, 2)
                os.pwrite(file.fileno(), record(n, generation), self._offset + n * RECORD_BYTES)
                if sync or generation % BACKLOG_MAX == 0:
                    os.fsync(file.fileno())
                yield

    def _append(self, root: Path) -> Work:
        with open(root / "log", "ab", buffering=0) as file:
            while True:
                file.write(log_record(self.appended))
                os.fsync(file.fileno())
                self.appended += 1
                yield

    def _rename(self, root: Path) -> Work:
        here, there = sorted((root / place for place in PLACES), key=Path.exists, reverse=True)
        while True:
            here, there = here.rename(there), here
            yield

    def _change_mode(self, root: Path) -> Work:
        for mode in itertools.cycle(MODES):
            (root / "mode").chmod(mode)
            yield


def _store(path: Path, data: bytes, offset: int = 0) -> None:
    with path.open("wb", buffering=0) as file:
        os.pwrite(file.fileno(), data, offset)
        os.fsync(file.fileno())
    path.chmod(MODES[0])
