"""The programs of one machine. They run until SIGTERM, and print one JSON line for each call.

    python programs.py KIND=PATH...

Every write goes to a new place, and its number determines its bytes. This file imports only the
standard library, so that it starts quickly.
"""

from __future__ import annotations

import fcntl
import itertools
import json
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from typing import NamedTuple

IMAGE_BYTES = 8 << 20
BLOCK_BYTES = 4096
RECORD_BYTES = 1000
"""The records of two writers alternate, so that they share the stripes of a dispersed file."""
IMAGE_PAUSE_S = 0.7
"""A client records no missed write for as long as the next one follows within a second."""
OTHER_PAUSE_S = 2.0
PROMPT = b"qemu-io> "


class Effect(NamedTuple):
    """What an acknowledged call has done. `removed` is a path that must no longer exist.

    `is_misread` means that the program has not read back its own earlier write. `followed`
    counts the blocks that a follower has seen so far.
    """

    path: str = ""
    offset: int = 0
    size: int = 0
    removed: str = ""
    is_misread: bool = False
    followed: int | None = None


Step = Callable[[int], Effect]


def content(number: int, size: int) -> bytes:
    return bytes([1 + number % 255]) * size


def _write(descriptor: int, number: int, offset: int, size: int) -> None:
    os.pwrite(descriptor, content(number, size), offset)
    os.fsync(descriptor)


def _read_uncached(descriptor: int, offset: int, size: int) -> bytes:
    os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)
    return os.pread(descriptor, size, offset)


def locked_image(path: str) -> Step:
    """Write to a file that is locked throughout, and read the previous write back."""
    descriptor = os.open(path, os.O_RDWR)
    fcntl.lockf(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    written: list[int] = []

    def step(number: int) -> Effect:
        is_misread = False
        for last in written[-1:]:
            found = _read_uncached(descriptor, last * BLOCK_BYTES, BLOCK_BYTES)
            is_misread = found != content(last, BLOCK_BYTES)
        _write(descriptor, number, number * BLOCK_BYTES, BLOCK_BYTES)
        written.append(number)
        return Effect(path, number * BLOCK_BYTES, BLOCK_BYTES, is_misread=is_misread)

    return step


def shared_file(path: str, turn: int) -> Step:
    """Write every second record of a file. The other writer has the other `turn`."""
    descriptor = os.open(path, os.O_RDWR)

    def step(number: int) -> Effect:
        offset = (2 * number + turn) * RECORD_BYTES
        _write(descriptor, number, offset, RECORD_BYTES)
        return Effect(path, offset, RECORD_BYTES)

    return step


def follower(path: str) -> Step:
    """Keep another machine's image open, and count its blocks without a lock or the page cache."""
    descriptor = os.open(path, os.O_RDONLY)
    os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_RANDOM)
    seen = 0

    def step(_: int) -> Effect:
        nonlocal seen
        while any(_read_uncached(descriptor, seen * BLOCK_BYTES, 1)):
            seen += 1
        return Effect(followed=seen)

    return step


def shared_directory(path: str) -> Step:
    """Save files by renaming them, and delete every second one again."""
    prefix = f"{path}/{os.uname().nodename}"
    saved: set[int] = set()

    def step(number: int) -> Effect:
        if number % 3 == 2 and number - 1 in saved:
            os.unlink(f"{prefix}-{number - 1}")
            return Effect(removed=f"{prefix}-{number - 1}")
        descriptor = os.open(f"{prefix}-{number}.new", os.O_WRONLY | os.O_CREAT)
        try:
            _write(descriptor, number, 0, RECORD_BYTES)
        finally:
            os.close(descriptor)
        os.rename(f"{prefix}-{number}.new", f"{prefix}-{number}")
        saved.add(number)
        return Effect(f"{prefix}-{number}", 0, RECORD_BYTES, removed=f"{prefix}-{number}.new")

    return step


def qemu(image: str) -> Step:
    """Write through QEMU's block layer. `image` is a path or a gluster:// URL."""
    command = ["qemu-io", "--format=raw", "--cache=writethrough", image]
    process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)

    def answer() -> bytes:
        assert process.stdout
        text = b""
        while not text.endswith(PROMPT):
            if not (more := process.stdout.read(4096)):
                raise OSError(f"qemu-io has exited: {text!r}")
            text += more
        return text

    def step(number: int) -> Effect:
        assert process.stdin
        offset = number * BLOCK_BYTES
        process.stdin.write(f"write -P {content(number, 1)[0]} {offset} {BLOCK_BYTES}\n".encode())
        if f"wrote {BLOCK_BYTES}/{BLOCK_BYTES}".encode() not in (text := answer()):
            raise OSError(text.decode())
        return Effect(image, offset, BLOCK_BYTES)

    answer()
    return step


KINDS: dict[str, Callable[[str], Step]] = {
    "qemu": qemu,
    "image": locked_image,
    "first": lambda path: shared_file(path, 0),
    "second": lambda path: shared_file(path, 1),
    "directory": shared_directory,
    "follower": follower,
}


def repeat(program: str, step: Step, stop: threading.Event) -> None:
    pause_s = IMAGE_PAUSE_S if program.startswith(("image=", "qemu=")) else OTHER_PAUSE_S
    for number in itertools.count():
        began = time.monotonic()
        effect = Effect()
        error = ""
        try:
            effect = step(number)
        except OSError as failure:
            error = str(failure)
        line = [program, number, began, time.monotonic() - began, error, effect]
        os.write(sys.stdout.fileno(), f"{json.dumps(line)}\n".encode())
        if stop.wait(pause_s):
            return


def main(*programs: str) -> None:
    stop = threading.Event()
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    steps = {}
    for program in programs:
        kind, _, path = program.partition("=")
        steps[program] = KINDS[kind](path)
    for program, step in steps.items():
        threading.Thread(target=repeat, args=(program, step, stop)).start()
    signal.sigwait([signal.SIGTERM])
    stop.set()


if __name__ == "__main__":
    main(*sys.argv[1:])
