"""Records what `./dev clean` must undo if `bench peers` is killed by SIGKILL.

bench/clean.py does the clean-up, and cannot import this module.
"""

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
def noted(directory: Path, limits: Mapping[Path, int]) -> Iterator[None]:
    """Mark the directory as in use by this process, and raise kernel limits for the context.

    Each limit is a file below /proc/sys, and is raised to at least the given value.
    """
    (directory / "bench.pid").write_text(str(os.getpid()))
    board = board_file()
    note = board.with_suffix(".json")
    before = {str(file): file.read_text().strip() for file in limits} | _before_others(
        map(str, limits)
    )
    undoing = [*reversed(before.items())]
    note.write_text(
        json.dumps({"folder": str(directory), "remove": [str(board), str(note)], "write": undoing})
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
    """Return the original values of the files that running or killed benchmarks have changed."""
    found: dict[str, str] = {}
    for note in board_file().parent.glob("gd2raft-bench-*.json"):
        with contextlib.suppress(OSError, ValueError):  # it has just ended, or just begun
            found |= dict(json.loads(note.read_text())["write"])
    return {file: found[file] for file in files if file in found}


def _set(file: Path, text: str) -> None:
    """Write the value if possible. The file may be read-only in a container."""
    try:
        if file.read_text().strip() != text:
            file.write_text(text)
    except OSError as error:
        print(f"{file} can't be set to {text}: {error.strerror}", file=sys.stderr)
