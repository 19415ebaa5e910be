"""One file on one set: what its bricks show, its locks, and the changes that a move makes to it."""

import contextlib
import functools
import stat
from collections.abc import Sequence
from typing import NamedTuple

from gd2raft.brick import marks
from gd2raft.brick.marks import LINK_TO
from gd2raft.core.copies.entries import MOVING
from gd2raft.migration.connection import BrickSet, Postponed, SetLock
from gd2raft.migration.gfapi import SET_MODE, File
from gd2raft.migration.reporter import killed_after
from gd2raft.sunrpc.brick_access import Lock
from gd2raft.sunrpc.brick_files import Status

LINK_MODE = stat.S_IFREG | stat.S_ISVTX
UNLINK_S = 8
"""A deletion can wait for a client that waits for us. Only the end of our locks resolves that."""
_BAD_FILE = "trusted.bit-rot.bad-file"
_MARKS = marks.AFR_DIRTY, marks.EC_DIRTY, _BAD_FILE


class Name(NamedTuple):
    """One hard link of a file. `parent` is the gfid of its directory."""

    parent: str
    name: bytes


class Unhealed(Postponed):
    def __init__(self) -> None:
        super().__init__("its copies differ; run `gd2 volume heal` or `gd2 volume check`")


def is_link(status: Status) -> bool:
    return status.mode == LINK_MODE


def is_flagged(status: Status) -> bool:
    """Return whether clients take the file for one that is moving, and repeat writes on its target."""
    return status.mode & MOVING == MOVING and LINK_TO in status.values


def file_size(status: Status) -> int:
    """Return the size that clients see, which is not that of a fragment."""
    return status.number(marks.EC_SIZE) if marks.EC_SIZE in status.values else status.size


class Copies:
    """The copies or fragments of a file on one set. `scope` ends the use of the file."""

    def __init__(self, brick_set: BrickSet, gfid: str, scope: contextlib.ExitStack) -> None:
        self.set = brick_set
        self.gfid = gfid
        self._scope = scope
        self.address = brick_set.name.encode() + b"\0"
        """The value of LINK_TO that points here."""

    @functools.cached_property
    def file(self) -> File:
        return self._scope.enter_context(self.set.graph.file(self.gfid))

    def existing(self) -> list[Status]:
        """Return the statuses of the bricks that have the file."""
        return [status for status in self.set.statuses(self.gfid) if status]

    def healthy(self, name: Name | None = None) -> list[Status]:
        """Return each brick's status if all have the same file, and otherwise raise Postponed."""
        statuses = self.set.statuses(*name) if name else self.set.statuses(self.gfid)
        return self.require_healthy(statuses)

    def require_healthy(self, statuses: Sequence[Status | None]) -> list[Status]:
        present = [status for status in statuses if status and status.gfid == self.gfid]
        if not present:
            raise Postponed("it was renamed or deleted")
        is_missing_somewhere = len(present) < len(statuses)
        if is_missing_somewhere or self.has_marks(present) or not self._are_equal(present):
            raise Unhealed
        return present

    def has_marks(self, statuses: Sequence[Status]) -> bool:
        """Return whether a brick has recorded that a copy is outdated, damaged or being changed.

        A mark against a brick that was removed from the set stays for ever, and means nothing.
        So does the dirty mark that an interrupted write leaves on a brick without redundancy.
        """
        if len(self.set.infos) == 1:
            return any(status.number(_BAD_FILE) for status in statuses)
        keys = [*_MARKS, *(info.mark for info in self.set.infos)]
        return any(status.number(key) for status in statuses for key in keys)

    def _are_equal(self, statuses: Sequence[Status]) -> bool:
        sizes = set()
        properties = set()
        for status, info in zip(statuses, self.set.infos, strict=True):
            if not info.is_arbiter:
                sizes.add(status.size)
            version = status.number(marks.EC_VERSION)
            properties.add((status.mode, status.uid, status.gid, status.names, version))
        return len(sizes) == 1 and len(properties) == 1

    def has(self, name: Name) -> bool:
        """Return whether the name stands for this file on every brick."""
        return all(status and status.gfid == self.gfid for status in self.set.statuses(*name))

    def data_lock(self, suffix: str = "") -> SetLock:
        return self.set, Lock(self.set.name + suffix, self.gfid)

    def metadata_lock(self, suffix: str = "") -> SetLock:
        """A dispersed set has one lock for both data and metadata."""
        kind = "" if self.set.is_dispersed else ":metadata"
        return self.set, Lock(self.set.name + suffix + kind, self.gfid)

    def file_locks(self, suffix: str = "") -> list[SetLock]:
        return [self.data_lock(suffix), self.metadata_lock(suffix)]

    def set_mode(self, mode: int) -> None:
        self.file.set_status(Status(self.gfid, mode, 0, 0, 0, 0, 0, 0, 0, {}), SET_MODE)

    def link(self, name: Name) -> None:
        with self.set.graph.file(name.parent) as parent:
            self.file.link(parent, name.name)

    def unlink(self, name: Name) -> None:
        with self.set.graph.file(name.parent) as parent, killed_after(UNLINK_S):
            parent.unlink(name.name)
