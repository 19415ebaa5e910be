"""What a `bench peers` that is killed (SIGKILL) can't undo itself, noted while it runs:

`./dev clean` does it then (demo.py, which can't import this).
"""

from __future__ import annotations

import contextlib
import json
import os
import sys
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path


def board_file() -> Path:
    """This process's board (board.py), in shared memory."""
    return Path(f"/dev/shm/gd2raft-bench-{os.getpid()}")


@contextlib.contextmanager
def noted(folder: Path, limits: Mapping[Path, int]) -> Iterator[None]:
    """While this process uses that folder, which says so itself, too: to whoever finds it.
    Meanwhile each of these numbers of the kernel (files below /proc/sys) is at least so high."""
    (folder / "bench.pid").write_text(str(os.getpid()))
    board = board_file()
    note = board.with_suffix(".json")
    before = {str(file): file.read_text().strip() for file in limits} | _before_others(
        map(str, limits)
    )
    undoing = [*reversed(before.items())]
    note.write_text(
        json.dumps({"folder": str(folder), "remove": [str(board), str(note)], "write": undoing})
    )
    try:
        for file, wanted in limits.items():
            _set(file, str(max(wanted, int(file.read_text()))))
        yield
    finally:
        note.unlink()
        needed = _before_others(before)
        for name, text in undoing:
            if name not in needed:
                _set(Path(name), text)


def _before_others(files: Iterable[str]) -> dict[str, str]:
    """Which of these files other benchmarks have set that run now (or were killed), and what was in
    them before the first did.
    """
    found: dict[str, str] = {}
    for note in board_file().parent.glob("gd2raft-bench-*.json"):
        with contextlib.suppress(OSError, ValueError):  # it has just ended, or just begun
            found |= dict(json.loads(note.read_text())["write"])
    return {file: found[file] for file in files if file in found}


def _set(file: Path, text: str) -> None:
    """In a container it may be read-only; then it is as it is."""
    try:
        if file.read_text().strip() != text:
            file.write_text(text)
    except OSError as error:
        print(f"{file} can't be set to {text}: {error.strerror}", file=sys.stderr)
