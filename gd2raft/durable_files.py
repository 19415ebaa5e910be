"""Writing a small file so that it is there, whole, after a crash.

Two ways: one that keeps the old content until the new one is whole (fsync, rename, fsync of the
folder: two commits of the file system's journal), and one for a file that is new and whose reader
can tell a torn one (fsync of file and folder: one commit).
"""

from __future__ import annotations

import os
from pathlib import Path


def write_durably(path: Path, data: bytes, mode: int = 0o600) -> None:
    """Replace `path` with `data`. Raises OSError; the old content is then still there."""
    path.parent.mkdir(parents=True, exist_ok=True)
    draft = path.with_name(f".{path.name}.{os.getpid()}.new")
    try:
        _write_synced(draft, data, mode)
        os.replace(draft, path)
    except OSError:
        draft.unlink(missing_ok=True)
        raise
    sync_folder(path.parent)


def create_durably(path: Path, data: bytes) -> None:
    """Make `path` with `data`, or make it anew when a torn one is left there.

    Raises OSError; there may then be a torn one.
    """
    path.parent.mkdir(parents=True, exist_ok=True)
    _write_synced(path, data, 0o600)
    sync_folder(path.parent)


def _write_synced(path: Path, data: bytes, mode: int) -> None:
    """Its content is on the disk afterwards; its name only after `sync_folder`."""
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, mode)
    with os.fdopen(descriptor, "wb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())


def sync_folder(folder: Path) -> None:
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
