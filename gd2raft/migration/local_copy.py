"""Reads from the brick on this peer what GlusterFS's protocol does not tell about a file."""

from __future__ import annotations

import os
from collections.abc import Iterator

from gd2raft.brick.tree import hole_end, recorded_entries
from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.migration.copies import Name


class LocalCopy:
    def __init__(self, brick_path: str, gfid: str) -> None:
        self.brick_path = brick_path
        self._handle = os.fsencode(f"{brick_path}/{handle_of(gfid)}")

    def recorded_names(self) -> list[Name]:
        """Return the hard links that the brick has on record. Some may no longer exist."""
        try:
            entries = recorded_entries(self._handle)
        except FileNotFoundError:
            return []
        names = []
        for entry in entries:
            parent, _, name = entry.partition("/")
            names.append(Name(parent, name.encode("latin-1")))
        return names

    def symlink_target(self) -> bytes:
        return os.readlink(self._handle)

    def device_number(self) -> int:
        return os.lstat(self._handle).st_rdev

    def data_ranges(self) -> Iterator[range]:
        """Yield the parts that are not holes. Reserved space counts as data."""
        file = os.open(self._handle, os.O_RDONLY | os.O_NOATIME)
        try:
            status = os.fstat(file)
            is_sparse = status.st_blocks * 512 < status.st_size
            if not is_sparse:
                yield range(status.st_size)
                return
            end = 0
            while (start := hole_end(file, end)) < status.st_size:
                end = os.lseek(file, start, os.SEEK_HOLE)
                yield range(start, end)
        finally:
            os.close(file)
