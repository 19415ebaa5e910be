"""Writes self-heal's pending marks directly on a brick. All functions block."""

import contextlib
import errno
import os
import struct
from collections.abc import Iterable
from pathlib import Path

from gd2raft.brick import heal_index
from gd2raft.brick.marks import AFR_DIRTY, EC_DIRTY, against
from gd2raft.brick.tree import attribute
from gd2raft.core.volumes.brick_layout import INDEX
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.durable_files import sync_directory

PENDING = struct.pack(">III", 1, 1, 1)
ENTRIES_DIRTY = struct.pack(">III", 0, 0, 1)


def mark(brick: str, clients: Iterable[str]) -> None:
    """Make the brick the heal source for everything on the named clients. Raises OSError."""
    for client in clients:
        os.setxattr(brick, against(client), PENDING)
    _index_durably(brick)


def mark_dispersed(brick: str, counts: tuple[int, int]) -> None:
    """Set the dirty counters of a dispersed brick that is not running. Raises OSError."""
    os.setxattr(brick, EC_DIRTY, struct.pack(">QQ", *counts))
    _index_durably(brick)


def _index_durably(brick: str) -> None:
    index_root(brick)
    # Without the marks, the empty copies would look complete after a power cut.
    for directory in (brick, f"{brick}/{INDEX}"):
        sync_directory(Path(directory))


def unmark(brick: str, clients: Iterable[str]) -> None:
    """Undo `mark`. The index entry stays until self-heal finds nothing to do. Raises OSError."""
    for client in clients:
        try:
            os.removexattr(brick, against(client))
        except OSError as error:
            if error.errno != errno.ENODATA:
                raise


def withdraw_all(brick: str, clients: Iterable[str]) -> None:
    """Remove the marks against the named clients from all files that await self-heal.

    The brick must be stopped. Raises OSError.
    """
    attributes = {against(client) for client in clients}
    for gfid in (ROOT_GFID, *heal_index.listed(brick)):
        with contextlib.suppress(*heal_index.GONE):
            file = heal_index.file_of(brick, gfid)
            for name in attributes.intersection(os.listxattr(file, follow_symlinks=False)):
                if any(attribute(file, name)):
                    os.removexattr(file, name, follow_symlinks=False)


def mark_empty(brick: str) -> None:
    """Mark an empty copy as dirty, so that self-heal never deletes files to match it.

    Raises OSError.
    """
    os.setxattr(brick, AFR_DIRTY, ENTRIES_DIRTY)
    sync_directory(Path(brick))


def unmark_empty(brick: str) -> None:
    with contextlib.suppress(OSError):
        os.removexattr(brick, AFR_DIRTY)


def index_root(brick: str) -> None:
    heal_index.add(brick, ROOT_GFID)
