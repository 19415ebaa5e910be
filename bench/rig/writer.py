"""A client that writes blocks with fsync, times each write, and records what was acknowledged.

    python writer.py BLOCK_BYTES PAUSE_S FILE...

As a program, it writes to the files until SIGTERM, and prints one JSON line for each write. Use the
program for a mount that may stall. A process with open files on such a mount cannot start programs,
because the child blocks when it closes its copies of the descriptors.

This file imports only the standard library, so that it runs by its path.
"""

import contextlib
import hashlib
import itertools
import json
import os
import signal
import sys
import threading
import time
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import NamedTuple

FILE_BYTES = 8 << 20
RETRY_S = 0.2


class Block(NamedTuple):
    """Where to write. Unless the file `stays_open`, the write includes its creation and closing."""

    path: str
    offset: int = 0
    stays_open: bool = True


class Write(NamedTuple):
    """One attempt. It was acknowledged if `error` is empty."""

    path: str
    offset: int
    size: int
    checksum: str
    began: float
    took_s: float
    error: str


class Writer(threading.Thread):
    """Writes random data to the blocks of each round, and pauses for `pause_s` between rounds."""

    def __init__(self, rounds: Iterable[Sequence[Block]], block_bytes: int, pause_s: float) -> None:
        super().__init__(daemon=True)
        self.writes: list[Write] = []
        self.stop = threading.Event()
        self._rounds = rounds
        self._block_bytes = block_bytes
        self._pause_s = pause_s
        self._open_files: dict[str, int] = {}

    def run(self) -> None:
        try:
            for blocks in self._rounds:
                pause_s = self._pause_s
                for block in blocks:
                    write = self._attempt(block)
                    self.record(write)
                    if write.error:
                        pause_s = RETRY_S
                if self.stop.wait(pause_s):
                    return
        finally:
            for descriptor in self._open_files.values():
                os.close(descriptor)

    def record(self, write: Write) -> None:
        self.writes.append(write)

    def _attempt(self, block: Block) -> Write:
        if block.stays_open and block.path not in self._open_files:
            self._open_files[block.path] = _create(block.path)
        data = os.urandom(self._block_bytes)
        error = ""
        began = time.monotonic()
        try:
            self._write(block, data)
        except OSError as failure:
            error = str(failure)
        took_s = time.monotonic() - began
        return Write(block.path, block.offset, len(data), _checksum(data), began, took_s, error)

    def _write(self, block: Block, data: bytes) -> None:
        with contextlib.ExitStack() as stack:
            if block.stays_open:
                descriptor = self._open_files[block.path]
            else:
                descriptor = _create(block.path)
                stack.callback(os.close, descriptor)
            os.pwrite(descriptor, data, block.offset)
            os.fsync(descriptor)


def failures(writes: Iterable[Write]) -> list[str]:
    return [f"{write.path}: {write.error}" for write in writes if write.error]


def lost(writes: Iterable[Write], directory: Path) -> list[str]:
    """List the acknowledged blocks that a mount or a brick lacks, or has with other bytes.

    Only the last write to a block applies. If that write failed, the block may have any bytes.
    """
    files: dict[Path, dict[int, Write]] = {}
    for write in writes:
        files.setdefault(directory / os.path.basename(write.path), {})[write.offset] = write
    found = []
    for file, last_writes in files.items():
        acknowledged = [write for write in last_writes.values() if not write.error]
        try:
            data = file.read_bytes()
        except OSError as error:
            found += [f"{file} cannot be read at offset {w.offset}: {error}" for w in acknowledged]
            continue
        for write in acknowledged:
            if _checksum(data[write.offset : write.offset + write.size]) != write.checksum:
                found.append(f"{file} lacks the acknowledged block at offset {write.offset}")
    return found


def _create(path: str) -> int:
    return os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o666)


def _checksum(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


class _Printer(Writer):
    def record(self, write: Write) -> None:
        os.write(sys.stdout.fileno(), f"{json.dumps(write)}\n".encode())


def main(block_bytes: str, pause_s: str, *paths: str) -> None:
    size = int(block_bytes)
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    writers = []
    for path in paths:
        rounds = [[Block(path, offset)] for offset in range(0, FILE_BYTES, size)]
        writers.append(_Printer(itertools.cycle(rounds), size, float(pause_s)))
    for writer in writers:
        writer.start()
    signal.sigwait([signal.SIGTERM])
    for writer in writers:
        writer.stop.set()
    for writer in writers:
        writer.join()


if __name__ == "__main__":
    main(*sys.argv[1:])
