"""Writes small files so that they survive a crash intact.

`write_durably` keeps the old content until the new content is complete. It costs two journal
commits (fsync, rename, fsync of the directory). `create_durably` costs one (fsync of the file and
the directory), and suits a new file whose reader can detect a torn write.
"""

import ctypes
import os
import threading
from pathlib import Path


def write_durably(path: Path, data: bytes, mode: int = 0o600) -> None:
    """Replace `path` with `data` atomically. Raises OSError, leaving the old content intact."""
    path.parent.mkdir(parents=True, exist_ok=True)
    draft = path.with_name(f".{path.name}.{os.getpid()}.new")
    try:
        _write_synced(draft, data, mode)
        os.replace(draft, path)
    except OSError:
        draft.unlink(missing_ok=True)
        raise
    sync_directory(path.parent)


def write_atomically(path: Path, data: bytes, mode: int | None = None) -> None:
    """Replace `path` so that no reader sees a part. It need not survive a crash. Raises OSError."""
    path.parent.mkdir(parents=True, exist_ok=True)
    draft = path.with_name(f".{os.getpid()}.{threading.get_ident()}.new")
    draft.unlink(missing_ok=True)
    draft.touch(0o666 if mode is None else 0o600)  # A key must never be readable by others.
    draft.write_bytes(data)
    if mode is not None:
        draft.chmod(mode)
    os.replace(draft, path)


def create_durably(path: Path, data: bytes) -> None:
    """Create `path` with `data`, overwriting any torn file.

    Raises OSError, which may leave a torn file behind.
    """
    path.parent.mkdir(parents=True, exist_ok=True)
    _write_synced(path, data, 0o600)
    sync_directory(path.parent)


def _write_synced(path: Path, data: bytes, mode: int) -> None:
    """Write and fsync the content. The name is durable only after `sync_directory`."""
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, mode)
    with os.fdopen(descriptor, "wb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())


def sync_file_system(directory: str | Path) -> None:
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    try:
        if ctypes.CDLL(None, use_errno=True).syncfs(descriptor):
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    finally:
        os.close(descriptor)


def sync_directory(directory: Path) -> None:
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
