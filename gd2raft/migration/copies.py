"""One file on one set: what its bricks show, its locks, and the changes that a move makes to it."""

from __future__ import annotations

import contextlib
import functools
import stat
from collections.abc import Sequence
from typing import NamedTuple

from gd2raft.brick import marks
from gd2raft.brick.marks import LINK_TO
from gd2raft.core.copies.entries import MOVING
from gd2raft.migration.gfapi import SET_MODE, File
from gd2raft.migration.order import killed_after
from gd2raft.migration.sets import Postponed, Set
from gd2raft.sunrpc.brick_access import Lock
from gd2raft.sunrpc.brick_files import Status

LINK_MODE = stat.S_IFREG | stat.S_ISVTX
UNLINK_S = 8
"""A deletion can wait for a client that waits for us. Only the end of our locks resolves that."""
_MARKS = marks.AFR, marks.EC_DIRTY, "trusted.bit-rot.bad-file"


class Name(NamedTuple):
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


def is_marked(status: Status) -> bool:
    return any(any(value) for key, value in status.values.items() if key.startswith(_MARKS))


def size_of(status: Status) -> int:
    return status.number(marks.EC_SIZE) if marks.EC_SIZE in status.values else status.size


class Copies:
    """`scope` ends the use of the file."""

    def __init__(self, owner: Set, gfid: str, scope: contextlib.ExitStack) -> None:
        self.set, self.gfid, self._scope = owner, gfid, scope
        self.address = owner.name.encode() + b"\0"
        """The value of LINK_TO that points here."""

    @functools.cached_property
    def file(self) -> File:
        return self._scope.enter_context(self.set.graph.file(self.gfid))

    def existing(self) -> list[Status]:
        return list(filter(None, self.set.look(self.gfid)))

    def agreed(self, name: Name | None = None) -> list[Status]:
        """Return each brick's status if all have the same file, and otherwise raise Postponed."""
        return self.agreement(self.set.look(*name) if name else self.set.look(self.gfid))

    def agreement(self, found: Sequence[Status | None]) -> list[Status]:
        if not (own := [status for status in found if status and status.gfid == self.gfid]):
            raise Postponed("it was renamed or deleted")
        if len(own) < len(found) or any(map(is_marked, own)) or not self._are_equal(own):
            raise Unhealed
        return own

    def _are_equal(self, found: Sequence[Status]) -> bool:
        sizes = {s.size for s, at in zip(found, self.set.places, strict=True) if not at.is_arbiter}
        rest = {(s.mode, s.uid, s.gid, s.names, s.number(marks.EC_VERSION)) for s in found}
        return len(sizes) == len(rest) == 1

    def has(self, name: Name) -> bool:
        return all(status and status.gfid == self.gfid for status in self.set.look(*name))

    def file_locks(self, suffix: str = "") -> list[tuple[Set, Lock]]:
        return [(self.set, Lock(self.set.name + suffix, self.gfid)), self.metadata_lock(suffix)]

    def metadata_lock(self, suffix: str) -> tuple[Set, Lock]:
        kind = "" if self.set.is_dispersed else ":metadata"
        return self.set, Lock(self.set.name + suffix + kind, self.gfid)

    def set_mode(self, mode: int) -> None:
        self.file.set_status(Status(self.gfid, mode, 0, 0, 0, 0, 0, 0, 0, {}), SET_MODE)

    def link(self, name: Name) -> None:
        with self.set.graph.file(name.parent) as parent:
            self.file.link(parent, name.name)

    def unlink(self, name: Name) -> None:
        with self.set.graph.file(name.parent) as parent, killed_after(UNLINK_S):
            parent.unlink(name.name)
