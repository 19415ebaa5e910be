"""Moves one file under the clients' own locks, and finishes or undoes an interrupted move.

    step      source              target                  clients use
    copy      unchanged           link file with data     the source
    flag      setgid and sticky   link file, synced       the source, and repeat writes
    publish   setgid and sticky   real mode, synced       the target, or both
    retire    link file, synced   real mode               the target
    unlink    gone                real mode               the target

GlusterFS's process goes through the same states, so clients can handle each one without our locks.
"""

from __future__ import annotations

import contextlib
import os
import stat
import struct
import time
from collections.abc import Callable, Sequence
from pathlib import Path

import msgspec

from gd2raft.brick.marks import LINK_TO
from gd2raft.brick.tree import recorded_entries
from gd2raft.core.copies.entries import MOVING
from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.durable_files import write_durably
from gd2raft.migration import contents
from gd2raft.migration.copies import (
    LINK_MODE,
    Copies,
    Name,
    Unhealed,
    is_flagged,
    is_link,
    is_marked,
    size_of,
)
from gd2raft.migration.gfapi import SET_OWNER
from gd2raft.migration.sets import Postponed, Set, Sets
from gd2raft.migration.volfiles import OWN
from gd2raft.sunrpc.brick_access import Lock
from gd2raft.sunrpc.brick_files import ACL, DESCRIPTORS, POSIX_LOCKS, Status

LOCK_S, TURN_S, LATE_LINK_S = 0.5, 3.0, 1.0
CLIENTS_WAIT_S = 5.0
"""Even a move that insists gives up when a client has waited this long."""
META_LOCK, META_UNLOCK = (f"glusterfs.lock-migration-meta-{each}" for each in ("lock", "unlock"))
"""Between these two, a brick queues requests for POSIX locks. It then sends them to the target."""


class Record(msgspec.Struct, frozen=True):
    """The journal's only entry. `status` is that of the source before the move."""

    source: str
    target: str
    brick: str
    status: Status
    names: list[Name]


class Move(contextlib.ExitStack):
    """The locks last until the end of the `with` block. `brick` is the source's brick on this peer."""

    def __init__(self, sets: Sets, source: Set, target: Set, brick: str, gfid: str) -> None:
        super().__init__()
        self._sets, self._brick, self._gfid = sets, brick, gfid
        self._local, self._journal = (
            os.fsencode(f"{brick}/{handle_of(gfid)}"),
            Path(sets.order.journal),
        )
        files = self.enter_context(contextlib.ExitStack())
        self.source, self.target = Copies(source, gfid, files), Copies(target, gfid, files)
        self._reading = contextlib.ExitStack()
        self.names: list[Name] = []
        self._insists = self._is_retired = False
        self._awaited_since: float | None = None

    def run(self, name: Name, tick: Callable[[], None], *, insists: bool) -> int:
        """Move a regular file, and return its size. To insist is to move it although it is in use."""
        self._insists = insists
        _ = self.source.file, self.target.file  # A new graph must not start while clients wait.
        self._lock_files(self.source, self.target)
        status, link = self._examine(name)
        record = Record(
            self.source.set.name,
            self.target.set.name,
            self._brick,
            status._replace(size=size_of(status), values={}),
            self.names,
        )
        if is_flagged(status) and status.values[LINK_TO] == self.target.address:
            before = record.status._replace(mode=status.mode & ~MOVING)
            self._remember(msgspec.structs.replace(record, status=before, names=[]))
            raise Postponed("an earlier migration was interrupted while it moved this file")
        if not is_link(link) or link.values.get(LINK_TO) != self.source.address:
            raise Postponed("it exists on two sets; run `gd2 volume check`")
        self._remember(record)
        self._hand_over(status, link, tick)
        self._complete(self.names)
        return size_of(status)

    def _examine(self, name: Name) -> tuple[Status, Status]:
        found, link = self._both_agreed(name)
        self._check_unused(found, own_descriptors=0)
        self._find_names(name, found[0])
        if is_link(found[0]):
            raise Postponed("it has the mode of a link file")
        return found[0], link[0]

    def _both_agreed(self, name: Name) -> tuple[list[Status], list[Status]]:
        """Ask the source's and the target's bricks in one round trip."""
        here, there = self.source.set.bricks, self.target.set.bricks
        found = self._sets.gather(brick.status(*name) for brick in (*here, *there))
        return self.source.agreement(found[: len(here)]), self.target.agreement(found[len(here) :])

    def _hand_over(self, status: Status, link: Status, tick: Callable[[], None]) -> None:
        with contextlib.ExitStack() as undo:
            undo.callback(self._empty_target)
            self.copy(status, link, tick)
            self._lock_names(self.names)
            self._yield_to_clients(self.names)
            undo.callback(self._unflag, status)
            self.flag(status)
            self.verify(status)
            unpublished = undo.pop_all()
        try:
            self.publish(status.mode, status)
        except (OSError, Postponed):
            # Without any lock on the target, clients may have changed it. `settle` decides then.
            answers = self._sets.attempt(b.look_up(ROOT_GFID) for b in self.target.set.bricks)
            if None in answers:
                self.target.set_mode(LINK_MODE)
                unpublished.close()
            raise

    # The steps

    def copy(self, status: Status, link: Status, tick: Callable[[], None]) -> None:
        def check() -> None:
            tick()
            self._yield_to_clients([])

        reader = self.enter_context(self._reading).enter_context(
            self.source.file.opened(os.O_RDONLY)
        )
        if link.size:
            self.target.file.truncate(0)
        parts = contents.chunks(self._local, self._sets.order.fragments, size_of(status))
        contents.copy_data(reader, self.target, parts, size_of(status), check)
        contents.copy_attributes(self.source, self.target, status)
        self._until_finished(self.target.file_locks(OWN))
        self.target.set.sync(self._gfid)

    def flag(self, status: Status) -> None:
        for name in self.names[1:]:
            if self.source.has(name) and not self.target.has(name):
                self.target.link(name)
        self.source.file.set_attribute(LINK_TO, self.target.address)
        self.source.set_mode(status.mode | MOVING)
        linked = [self.target.metadata_lock(OWN)] if self.names[1:] else []
        self._until_finished([self.source.metadata_lock(OWN), *linked])

    def verify(self, status: Status) -> None:
        """Check on every brick that the copy is complete, and that no client has come between."""
        for name in self.names:
            found, copied = self._both_agreed(name)
            if {(size_of(s), s.names, s.uid, s.gid) for s in (copied[0], found[0])} != {
                (size_of(status), status.names, status.uid, status.gid)
            }:
                raise Postponed("it has changed")
            self._check_unused(found, own_descriptors=1)
        self._yield_to_clients(self.names)
        # This comes last, because a queued request fails if the move is then given up.
        self.callback(self._admit_locks)
        self.source.set.set_attributes(self._gfid, {META_LOCK: 1})
        _check_unlocked(self.source.agreed())

    def publish(self, mode: int, source: Status) -> None:
        self.target.set_mode(mode)
        if ACL in source.values and not is_link(source):
            self.target.file.set_attribute(ACL, source.values[ACL])
            self.target.set_mode(mode)
        self._until_finished([self.target.metadata_lock(OWN)])
        self.target.set.sync(self._gfid)
        if self.target.agreed()[0].mode != mode:
            raise Postponed("its mode cannot be set")

    def retire(self) -> None:
        """If a power cut brings the source's name back, the sync makes it that of a link file."""
        self.source.set_mode(LINK_MODE)
        self._is_retired = True
        with contextlib.suppress(OSError):
            self.source.set.sync(self._gfid)

    def unlink(self, names: Sequence[Name]) -> None:
        for name in names:
            self.source.unlink(name)
        while late := self._source_names():
            deadline = time.monotonic() + LATE_LINK_S  # The client repeats its link on the target.
            while not all(map(self.target.has, late)) and time.monotonic() < deadline:
                time.sleep(0.01)
            self._lock_names(late)
            for name in filter(self.source.has, late):
                if not self.target.has(name):
                    self.target.link(name)
                    self.target.set.sync(self._gfid)
                self.source.unlink(name)

    def _complete(self, names: Sequence[Name]) -> None:
        self.retire()
        self.unlink(names)
        self.target.file.remove_attribute(LINK_TO)
        self._journal.unlink()

    def _unflag(self, before: Status) -> None:
        self.source.set_mode(before.mode)
        self.source.file.remove_attribute(LINK_TO)

    def _empty_target(self) -> None:
        """Free the space of a move that was given up. The journal stays unless all bricks agree."""
        with contextlib.suppress(OSError, Postponed):
            self.target.file.truncate(0)
            if not any(map(is_flagged, self.source.existing())) and all(
                map(is_link, self.target.existing())
            ):
                self._journal.unlink()

    # Other kinds of files

    def recreate(self, name: Name) -> None:
        """Move a symbolic link or a special file. A second attempt continues an interrupted one."""
        self._lock_files(self.source)
        self._find_names(name, status := self.source.agreed(name)[0])
        self._lock_names(self.names)
        for each in self.names:
            self.source.agreed(each)
            there = list(filter(None, self.target.set.look(*each)))
            if there and all(is_link(s) and s.gfid == self._gfid for s in there):
                self.target.unlink(each)
        if not self.target.existing():
            self._create(name, status)
        for each in self.names:
            if not self.target.has(each):
                self.target.link(each)
        contents.copy_attributes(self.source, self.target, status)
        self._until_finished(self.target.file_locks(OWN))
        for each in self.names:
            self.target.set.sync(each.parent, is_directory=True)
            if self.target.agreed(each)[0].mode != status.mode:
                raise Postponed("its mode cannot be set")
        for each in self.names:
            self.source.unlink(each)

    def _create(self, name: Name, status: Status) -> None:
        request = struct.pack(">II37sI", 0, 0, self._gfid.encode(), status.mode) + name.name + b"\0"
        if stat.S_ISLNK(status.mode):
            request += os.readlink(self._local) + b"\0"
        else:
            request += struct.pack(">III", status.mode, os.lstat(self._local).st_rdev, 0)
        with self.target.set.graph.file(name.parent) as parent:
            parent.set_attribute("glusterfs.gfid.newfile", request)

    # After an interruption

    def settle(self, record: Record) -> None:
        """Leave one copy of a file that clients may have changed since its locks were lost."""
        both, self._insists = (self.source, self.target), True
        self._lock_files(*(each for each in both if all(each.set.look(self._gfid))))
        self._lock_names(names := self._source_names())
        source, target = (self._sound(each) for each in both)
        known = [name for name in names if name in record.names and self.source.has(name)]
        if source and target and not is_link(target):
            self._choose(record.status, source, target, known)
        elif source and not is_link(source):
            self._keep_source(record.status, source, known)
        elif target and not is_link(target):
            self.target.file.remove_attribute(LINK_TO)
        self._journal.unlink(missing_ok=True)

    def _sound(self, copies: Copies) -> Status | None:
        """Return the status to go by. After a power cut, bricks can differ without any marks."""
        found = copies.existing()
        real, is_whole = (
            [each for each in found if not is_link(each)],
            len(found) == len(copies.set.bricks),
        )
        if real and (not is_whole or any(map(is_marked, found))):
            raise Unhealed
        return max(real or found, key=is_flagged) if is_whole else None

    def _choose(self, before: Status, source: Status, target: Status, names: list[Name]) -> None:
        """A chmod removes the source's flags, and from then on its writes miss the target."""

        def is_unchanged(now: Status) -> bool:
            return (size_of(now), now.mtime_ns) == (before.size, before.mtime_ns)

        is_followed = is_link(source) or is_flagged(source)
        if is_followed or is_unchanged(source):
            if (source.uid, source.gid) != (before.uid, before.gid):
                self.target.file.set_status(source, SET_OWNER)
            has_new_mode = not is_followed and source.mode != before.mode
            self.publish(source.mode if has_new_mode else target.mode, source)
            self.source.file.set_attribute(LINK_TO, self.target.address)
            self._complete(names)
        elif is_unchanged(target):
            self.target.set_mode(LINK_MODE)
            self._keep_source(before, source, names)
        else:
            raise Postponed("clients have changed it on two sets; run `gd2 volume check`")

    def _keep_source(self, before: Status, source: Status, names: list[Name]) -> None:
        """A client that has saved another file over the published target has replaced the source too."""
        replaced = [
            n for n in names if all(s and s.gfid != self._gfid for s in self.target.set.look(*n))
        ]
        self._unflag(before if is_flagged(source) else source)
        for name in replaced if is_flagged(source) else ():
            self.source.unlink(name)
        self._empty_target()

    # Locks and names

    def _remember(self, record: Record) -> None:
        write_durably(self._journal, msgspec.json.encode(record))

    def _find_names(self, name: Name, status: Status) -> None:
        self.names = list(
            dict.fromkeys([name, *(self._source_names() if status.names > 1 else ())])
        )
        if len(self.names) != status.names:
            raise Postponed("GlusterFS has not recorded all of its hard links")

    def _source_names(self) -> list[Name]:
        try:
            recorded = [entry.partition("/") for entry in recorded_entries(self._local)]
        except FileNotFoundError:
            return []
        names = (Name(parent, name.encode("latin-1")) for parent, _, name in recorded)
        return list(filter(self.source.has, names))

    def _lock_files(self, *sides: Copies) -> None:
        """Take every kind of lock that clients use, as a brick deletes no file while they hold one."""
        self._sets.forget_notices()
        domains = "dht.file.migrate", *self._sets.volfile.shards
        locks = [(each.set, Lock(domain, self._gfid)) for each in sides for domain in domains]
        locks += [lock for each in sides for lock in each.file_locks()]
        for wanted in (each.file_locks()[0] for each in sides if self._insists):
            self.enter_context(self._sets.queued_for(*wanted, TURN_S))
            locks = [lock for lock in locks if lock != wanted]
        self.enter_context(self._sets.locked(locks, LOCK_S))
        self.callback(self._before_unlock, sides)

    def _before_unlock(self, sides: Sequence[Copies]) -> None:
        locks = [lock for each in sides for lock in each.file_locks(OWN)]
        with contextlib.suppress(OSError):
            self._until_finished([self.target.metadata_lock(OWN)] if self._is_retired else locks)

    def _lock_names(self, names: Sequence[Name]) -> None:
        def locks(suffix: str) -> list[tuple[Set, Lock]]:
            return [
                s.set.name_lock(*name, suffix) for s in (self.source, self.target) for name in names
            ]

        def before_unlock() -> None:
            with contextlib.suppress(OSError):
                self._until_finished(locks(OWN))

        if self.source.set.is_dispersed:  # The movers would take each other for waiting clients.
            self.enter_context(self._sets.locked(locks(f"{OWN}:turn"), TURN_S))
        self.enter_context(self._sets.locked(locks(""), LOCK_S))
        self.callback(before_unlock)

    def _until_finished(self, own_locks: list[tuple[Set, Lock]]) -> None:
        """Wait for our graphs, which update their marks only after a call has returned."""
        self._sets.until_free(own_locks)

    def _admit_locks(self) -> None:
        self._reading.close()  # Afterwards, the bricks would reject that call and log an error.
        values = {META_UNLOCK: 1} | ({"status": 1} if self._is_retired else {})
        if any(
            self._sets.attempt(b.set_attributes(self._gfid, values) for b in self.source.set.bricks)
        ):
            self._sets.may_hold_locks = True

    def _check_unused(self, found: Sequence[Status], own_descriptors: int) -> None:
        _check_unlocked(found)
        if not self._insists and any(s.number(DESCRIPTORS) > own_descriptors for s in found):
            raise Postponed("a program has it open")

    def _yield_to_clients(self, names: Sequence[Name]) -> None:
        if self._sets.is_awaited([self._gfid, *(name.parent for name in names)]):
            self._awaited_since = self._awaited_since or time.monotonic()
            if not self._insists or time.monotonic() > self._awaited_since + CLIENTS_WAIT_S:
                raise Postponed("a client is changing it")


def _check_unlocked(found: Sequence[Status]) -> None:
    if any(status.number(POSIX_LOCKS) for status in found):
        raise Postponed("a program has locked it")
