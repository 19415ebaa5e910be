"""Deletes kept copies from a brick. This module blocks.

It needs no free space. The data goes first, and lines of the index are overwritten in place.
"""

import contextlib
import os
import shutil
import stat
from collections.abc import Iterable, Sequence

import msgspec

from gd2raft.features.kept import brick_index
from gd2raft.features.kept.brick_files import Shelf
from gd2raft.features.kept.brick_index import INDEX, Found


class Removed(msgspec.Struct):
    """The bytes that were freed, and the reason for each item that is left."""

    size: int = 0
    errors: dict[str, str] = {}


def remove(shelf: Shelf, doomed: Sequence[Found]) -> Removed:
    removed = Removed()
    for found in sorted(doomed, key=lambda each: not each.names):
        try:
            # The user's name comes last, so that an interrupted purge leaves the same item.
            for name in reversed(found.names):
                _delete(shelf.at(found.piece.run, name))
            _forget(shelf, found)
            removed.size += found.piece.size
        except (OSError, RecursionError) as error:
            removed.errors[found.piece.item] = getattr(error, "strerror", None) or str(error)
    tidy(shelf, {found.piece.run for found in doomed})
    return removed


def _delete(path: bytes) -> None:
    with contextlib.suppress(FileNotFoundError):
        if stat.S_ISDIR(os.lstat(path).st_mode):
            shutil.rmtree(os.fsdecode(path))
        else:
            os.unlink(path)


def _forget(shelf: Shelf, found: Found) -> None:
    """Blank the lines of a piece. That may fail if the absence of its data already hides it."""
    if not found.lines:
        return
    with contextlib.suppress(OSError if found.piece.ranges else FileNotFoundError):
        descriptor = os.open(shelf.at(found.piece.run, INDEX), os.O_WRONLY | os.O_NOFOLLOW)
        try:
            for offset, length in found.lines:
                os.pwrite(descriptor, b" " * length, offset)
        finally:
            os.close(descriptor)


def tidy(shelf: Shelf, runs: Iterable[str]) -> None:
    """Remove empty directories, and the directories of repairs that have nothing left."""
    for run in runs:
        for name in brick_index.names_in(shelf.at(run)):
            with contextlib.suppress(OSError):
                os.rmdir(shelf.at(run, name))
        only_index = set(brick_index.names_in(shelf.at(run))) <= {INDEX}
        if only_index and not brick_index.scan(shelf, [run]):
            _delete(shelf.at(run))
