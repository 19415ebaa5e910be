"""Reads from the brick on this peer what GlusterFS's protocol does not tell about a file."""

import os

from gd2raft.brick.tree import recorded_entries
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

    def used_bytes(self) -> int:
        return os.lstat(self._handle).st_blocks * 512

    def is_sparse(self) -> bool:
        """Return whether the file takes less space than its size. Reserved space counts as used."""
        status = os.lstat(self._handle)
        return status.st_blocks * 512 < status.st_size
