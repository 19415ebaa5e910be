"""Clients that write and read a volume continuously, and checks of their results.

They use only a mount, and know nothing about daemons.
"""

import contextlib
import hashlib
import os
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from bench.rig.waiting import pause, until

DIRECTORIES = 4
"""A directory costs more than a file to create, rebalance and heal."""
READ_EVERY_S = 0.05
ROOT_CACHED_S = 2.5
"""The kernel and md-cache each cache the root for a second.

A client learns of a rebalance when it next requests the root's attributes. Until then it may miss
files, as the real glusterd's clients do.
"""


def learn_of_rebalance(mount: Path) -> None:
    pause(ROOT_CACHED_S)
    mount.stat()


class Writer(threading.Thread):
    """Writes one file after another until it is stopped.

    `sums` maps each path below the mount to the checksum of the acknowledged data. Raise `every_s`
    if the files have to be healed, which is expensive.
    """

    def __init__(self, mount: Path, every_s: float = 0.1) -> None:
        super().__init__(daemon=True)
        self.mount = mount
        self._every_s = every_s
        self.sums: dict[str, str] = {}
        self.errors: list[str] = []
        self.ending = threading.Event()

    def write(self, name: str, size: int = 3000) -> None:
        data = os.urandom(size)
        path = self.mount / name
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(data)
        self.sums[name] = hashlib.md5(data).hexdigest()

    def run(self) -> None:
        number = 0
        while not self.ending.wait(self._every_s):
            number += 1
            try:
                self.write(f"live{number % DIRECTORIES}/file{number}")
            except OSError as error:
                self.errors.append(f"file {number}: {error}")

    def more(self) -> None:
        """Wait until some more files are written."""
        wanted = len(self.sums) + 3
        until(lambda: len(self.sums) >= wanted, "the writer continues", 90.0)

    def end(self) -> None:
        self.ending.set()
        self.join(60)
        assert not self.is_alive(), "a write hangs"
        assert not self.errors, self.errors[:5]

    def is_on(self, brick: Path) -> bool:
        return all(_checksum(brick / name) == wanted for name, wanted in self.sums.items())

    def check(self, bricks: Sequence[Path] = ()) -> None:
        """Check that every file is listed and intact. Search `bricks` for any that is missing."""
        found = {name: _checksum(self.mount / name) for name in self.sums}
        if None in found.values():
            learn_of_rebalance(self.mount)
            found = {name: _checksum(self.mount / name) for name in self.sums}
        missing = [name for name, checksum in found.items() if checksum is None][:5]
        copies = [brick / name for brick in bricks for name in missing if (brick / name).exists()]
        assert not missing, f"not found: {missing}, on the bricks: {copies}"
        wrong = [name for name, checksum in found.items() if checksum != self.sums[name]]
        assert not wrong, f"{len(wrong)} of {len(self.sums)} files have other bytes: {wrong[:5]}"
        listed = {
            str(p.relative_to(self.mount))
            for p in self.mount.rglob("*")
            if p.is_file() and ".meta" not in p.parts
        }
        assert listed == self.sums.keys(), (
            f"missing in listings: {sorted(self.sums.keys() - listed)[:5]}"
        )


def _checksum(file: Path) -> str | None:
    try:
        return hashlib.md5(file.read_bytes()).hexdigest()
    except FileNotFoundError:
        return None


@contextlib.contextmanager
def writing(mount: Path, every_s: float, files: int = 0) -> Iterator[Writer]:
    """Write `files` files, and keep writing during the context. No write may fail."""
    writer = Writer(mount, every_s)
    for number in range(files):
        writer.write(f"folder{number % DIRECTORIES}/file{number}")
    writer.start()
    try:
        yield writer
    finally:
        writer.ending.set()
    writer.end()


class Reader(threading.Thread):
    """Reads the same files repeatedly until it is stopped.

    `missed` records which files were missing or unreadable, and when. The first file that is not
    found is an exception: see ROOT_CACHED_S.
    """

    def __init__(self, mount: Path, names: Sequence[str]) -> None:
        super().__init__(daemon=True)
        self.mount = mount
        self.names = names
        self.rounds = 0
        self.missed: list[str] = []
        self.ending = threading.Event()

    def run(self) -> None:
        learnt = False
        while not self.ending.is_set() or self.rounds < 2:
            for name in self.names:
                self.ending.wait(READ_EVERY_S)
                try:
                    (self.mount / name).read_bytes()
                except OSError as error:
                    if isinstance(error, FileNotFoundError) and not learnt:
                        learnt = True
                        learn_of_rebalance(self.mount)
                        continue
                    self.missed.append(f"{time.strftime('%H:%M:%S')} {name}: {error.strerror}")
            self.rounds += 1

    def end(self) -> None:
        self.ending.set()
        self.join(60)
        assert not self.is_alive(), "a read hangs"
        assert self.rounds > 1
        assert not self.missed, (
            f"{len(self.missed)} of {self.rounds} times {len(self.names)} reads failed: {self.missed[:5]}"
        )


@contextlib.contextmanager
def reading(mounts: Sequence[Path], names: Sequence[str]) -> Iterator[None]:
    """Read these files on each mount throughout the context. No read may fail."""
    readers = [Reader(mount, names) for mount in mounts]
    try:
        for reader in readers:
            reader.start()
        yield
    finally:
        for reader in readers:
            reader.ending.set()
    for reader in readers:
        reader.end()


@contextlib.contextmanager
def staying_in(directory: Path) -> Iterator[Callable[[Sequence[str]], list[str]]]:
    """Hold a directory open, and yield a function that lists the names not found from there."""
    held = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    try:
        yield lambda names: [name for name in names if not os.access(name, os.F_OK, dir_fd=held)]
    finally:
        os.close(held)
