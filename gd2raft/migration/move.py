"""Moves one regular file under the clients' own locks.

    step      source              target                  clients use
    journal   unchanged           empty link file         the source
    copy      unchanged           link file with data     the source
    flag      setgid and sticky   link file, synced       the source, and repeat writes
    verify    setgid and sticky   link file, synced       the source, and repeat writes
    publish   setgid and sticky   real mode, synced       the target, or both
    retire    link file, synced   real mode               the target
    unlink    gone, emptied       real mode               the target

A link file is DHT's pointer to the set that has the data. Its mode is only the sticky bit, and its
attribute LINK_TO names that set. An error before `publish` undoes the move. After a crash at any
step, recovery.py decides which copy stays.

The locks keep clients from changing the file meanwhile, and move_locks.py says which operation each
one stops. A crash releases them. GlusterFS's process goes through the same states, so clients can
handle each state without our locks.

We read and write through a client graph for each set, whose own locks have the suffix OWN. A graph
can update its marks (`trusted.afr.*`, `trusted.ec.*`) after a call has returned. A step therefore
waits until those locks are free before it relies on what the bricks show.
"""

import contextlib
import os
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path

import msgspec

from gd2raft.brick.marks import EC_VERSION, LINK_TO
from gd2raft.core.copies.entries import MOVING
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.durable_files import write_durably
from gd2raft.migration import contents, holes, link_files, posix_locks
from gd2raft.migration.connection import BrickSet, InUse, Postponed, VolumeConnection
from gd2raft.migration.copies import LINK_MODE, Copies, Name, file_size, is_flagged, is_link
from gd2raft.migration.local_copy import LocalCopy
from gd2raft.migration.move_locks import MoveLocks, with_late_marks
from gd2raft.migration.target_space import SpaceWatch
from gd2raft.migration.volfiles import OWN
from gd2raft.sunrpc.brick_files import ACL, DESCRIPTORS, Status
from gd2raft.sunrpc.brick_locks import POSIX_LOCKS

LATE_LINK_S = 1.0


class JournalEntry(msgspec.Struct, frozen=True):
    """The journal's only entry. `status` is that of the source before the move.

    `added_names` are the hard links for which the target had no link file.
    """

    source: str
    target: str
    brick: str
    status: Status
    names: list[Name]
    added_names: list[Name] = []


class Move(contextlib.ExitStack):
    """The locks last until the end of the `with` block. `brick_path` is the source's on this peer."""

    def __init__(
        self,
        volume: VolumeConnection,
        source: BrickSet,
        target: BrickSet,
        brick_path: str,
        gfid: str,
        journal: Path,
    ) -> None:
        super().__init__()
        self.volume = volume
        self.gfid = gfid
        self.local = LocalCopy(brick_path, gfid)
        self.journal = journal
        files = self.enter_context(contextlib.ExitStack())  # The files outlast the locks.
        self.source = Copies(source, gfid, files)
        self.target = Copies(target, gfid, files)
        self.locks = MoveLocks(volume, self.source, self.target, self)
        self.names: list[Name] = []
        self._added_names: list[Name] = []
        self._is_idle = False
        self._reading = contextlib.ExitStack()

    def run(self, name: Name, tick: Callable[[], None], *, insists: bool, is_idle: bool) -> int:
        """Move the file, and return its size. To insist is to move it although it is in use.

        An idle file has not changed lately, so a client that waits for it is probably a reader.
        """
        self._is_idle = is_idle
        self.locks.insists = insists
        _ = self.source.file, self.target.file  # A new graph must not start while clients wait.
        # The locks come first, or a client could change the file after we have examined it.
        self.locks.lock_file(self.source, self.target)
        status, link = self._examine(name)
        if is_flagged(status) and status.values[LINK_TO] == self.target.address:
            # Another mover has died here. The journal makes the recovery clean up after it.
            self.write_journal(status._replace(mode=status.mode & ~MOVING), [])
            raise Postponed("an earlier migration was interrupted while it moved this file")
        # Any other file on the target may hold a client's data, which the copy would overwrite.
        if not is_link(link) or link.values.get(LINK_TO) != self.source.address:
            raise Postponed("it exists on two sets; run `gd2 volume check`")
        self._added_names = [other for other in self.names[1:] if not self.target.has(other)]
        posix_locks.allow_return(self.volume, self.target.set, self.gfid)
        self.write_journal(status, self.names)
        self._switch_to_target(status, link, tick)
        self.complete(self.names)
        return file_size(status)

    def _examine(self, name: Name) -> tuple[Status, Status]:
        """Return the statuses of the source and of its link file, if the file can move."""
        # If the replicas differ, we could copy an outdated one and then delete the current one.
        on_source, on_target = self._healthy_on_both(name)
        self._check_unused(on_source, own_descriptors=0)
        # A program that opened the file before it left the target still has that deleted copy. If
        # the file returned, its client might not open it again, and would then lose its writes.
        if any(status.number(DESCRIPTORS) for status in on_target):
            raise InUse("a program has kept it open since it left the set that it would return to")
        self.find_names(name, on_source[0])
        if is_link(on_source[0]):  # After a crash, nothing would show which copy has the data.
            raise Postponed("it has the mode of a link file")
        return on_source[0], on_target[0]

    def _healthy_on_both(self, name: Name) -> tuple[list[Status], list[Status]]:
        """Ask the source's and the target's bricks in one round trip."""
        bricks = [*self.source.set.bricks, *self.target.set.bricks]
        statuses = self.volume.gather(brick.status(*name) for brick in bricks)
        width = len(self.source.set.bricks)
        on_source = self.source.require_healthy(statuses[:width])
        on_target = self.target.require_healthy(statuses[width:])
        return on_source, on_target

    def _switch_to_target(self, status: Status, link: Status, tick: Callable[[], None]) -> None:
        """Run the steps that can still be undone, and undo them after an error."""
        with contextlib.ExitStack() as undo:
            undo.callback(self.empty_target)
            self.copy(status, link, tick)
            # A deletion or a rename during the switch would reach only one of the sets.
            self.locks.lock_names(self.names)
            self.locks.yield_to_clients()
            # The undo is registered first, because `flag` can fail halfway.
            undo.callback(self.remove_link_files, self._added_names)
            undo.callback(self.unflag, status)
            self.flag(status)
            self.verify(status)
            undo_later = undo.pop_all()
        self.locks.expect_clients_on_target()
        try:
            self.publish(status.mode, status)
        except OSError, Postponed:
            # Our locks end with our connections. If no brick of the target answers, clients may
            # have written to it, so an undo could lose their data. The recovery decides then.
            errors = self.volume.attempt(b.look_up(ROOT_GFID) for b in self.target.set.bricks)
            is_still_locked = None in errors  # A client needs the lock on every brick it reaches.
            if is_still_locked:
                # While the target has its real mode, the source must keep its flags.
                self.target.set_mode(LINK_MODE)
                undo_later.close()
            raise

    # The steps

    def copy(self, status: Status, link: Status, tick: Callable[[], None]) -> None:
        """Fill the link file. Clients ignore its data, so an interruption only wastes space."""

        def before_each_part() -> None:
            tick()
            if self._is_idle and self.locks.let_readers_pass():
                self._check_unchanged(status)
            else:
                self.locks.yield_to_clients()

        # The reader stays open until `_admit_posix_locks`, so `verify` counts it as our descriptor.
        self.enter_context(self._reading)
        reader = self._reading.enter_context(self.source.file.opened(os.O_RDONLY))
        if link.size:  # The data of an interrupted copy would show through the file's holes.
            self.target.file.truncate(0)
        size = file_size(status)
        brick_ranges: Iterable[range] = [range(status.size)]
        if self.local.is_sparse():
            brick_ranges = holes.data_ranges(self.volume, self.source.set, self.gfid, status.size)
        config = self.volume.config
        parts = contents.chunks(brick_ranges, config.fragments, size)
        space = SpaceWatch(config, self.target.set, self.local.used_bytes() * config.fragments)
        contents.copy_data(reader, self.target, parts, size, before_each_part, space.check_after)
        contents.copy_attributes(self.source, self.target, status)
        self.volume.wait_until_free([self.target.data_lock(OWN)])
        self.target.set.sync(self.gfid)  # A power cut must not publish data that is not on disk.

    def flag(self, status: Status) -> None:
        """Make clients repeat their changes on the target, in case a crash ends our locks."""
        # Each hard link needs its name on the target, or it would disappear with the source.
        other_names = self.names[1:]
        for name in other_names:
            if self.source.has(name) and not self.target.has(name):
                self.target.link(name)
        # The address comes first, because a client that sees the flags looks for it.
        self.source.file.set_attribute(LINK_TO, self.target.address)
        self.source.set_mode(status.mode | MOVING)
        own_locks = [self.source.metadata_lock(OWN)]
        if other_names:
            own_locks.append(self.target.metadata_lock(OWN))
        self.volume.wait_until_free(with_late_marks(own_locks))

    def verify(self, status: Status) -> None:
        """Check on every brick that the copy is complete, and that no client has come between.

        None of our locks stops a new hard link, an `open` or a POSIX lock.
        """
        for name in self.names:
            on_source, on_target = self._healthy_on_both(name)
            if not _is_same_file(on_source[0], status) or not _is_same_file(on_target[0], status):
                raise Postponed("it has changed")
            self._check_unused(on_source, own_descriptors=1)
        self.locks.yield_to_clients()
        # A POSIX lock that the source granted from now on would be lost with the source.
        # This comes last, because a queued request fails if the move is then given up.
        self.callback(self._admit_posix_locks)
        posix_locks.hold_back(self.source.set, self.gfid)
        _check_no_posix_lock(self.source.healthy())

    def publish(self, mode: int, source: Status) -> None:
        """Give the target its real mode, with which lookups take it for the file."""
        self.target.set_mode(mode)
        if ACL in source.values and not is_link(source):
            self.target.file.set_attribute(ACL, source.values[ACL])
            self.target.set_mode(mode)  # Setting an ACL changes the mode.
        self.volume.wait_until_free(with_late_marks([self.target.metadata_lock(OWN)]))
        # Without this sync, a power cut after `retire` could leave two link files and no file.
        self.target.set.sync(self.gfid)
        if self.target.healthy()[0].mode != mode:  # The source must outlive a failed chmod.
            raise Postponed("its mode cannot be set")

    def retire(self) -> None:
        """Turn the source into a link file, which sends clients with open descriptors to the target.

        If a power cut brings the source's name back, the sync makes it that of a link file.
        """
        self.source.set_mode(LINK_MODE)
        self.locks.source_is_retired = True
        with contextlib.suppress(OSError):
            self.source.set.sync(self.gfid)

    def unlink(self, names: Sequence[Name]) -> None:
        """Delete the source's names, including hard links that a client has made since `verify`."""
        for name in names:
            self.source.unlink(name)
        while late_names := self.source_names():
            deadline = time.monotonic() + LATE_LINK_S  # The client repeats its link on the target.
            while not all(map(self.target.has, late_names)) and time.monotonic() < deadline:
                time.sleep(0.01)
            self.locks.lock_names(late_names)
            for name in filter(self.source.has, late_names):
                if not self.target.has(name):
                    self.target.link(name)
                    self.target.set.sync(self.gfid)  # A power cut must leave the name on one set.
                self.source.unlink(name)

    def complete(self, names: Sequence[Name]) -> None:
        """Remove the source once the target is published.

        The journal is deleted last, so the next worker finishes whatever a crash leaves undone.
        """
        self.retire()  # This comes first, or an open descriptor would write to a deleted file.
        with self._emptying_source():
            self.unlink(names)
        self.target.file.remove_attribute(LINK_TO)
        if len(names) > 1:
            link_files.redirect(self.volume, self.source, self.target)
        self.journal.unlink()

    @contextlib.contextmanager
    def _emptying_source(self) -> Iterator[None]:
        """Free the source's space after this block, although a program still has the file open.

        It must have lost its names by then, or a chmod after a crash would make it an empty file.
        """
        with contextlib.ExitStack() as scope:
            writer = None
            if self.locks.insists:
                with contextlib.suppress(OSError):
                    writer = scope.enter_context(self.source.file.opened(os.O_RDWR))
            yield
            if writer:
                with contextlib.suppress(OSError):
                    writer.truncate(0)

    # Undoing

    def unflag(self, before: Status) -> None:
        """Restore the mode before removing the address, which clients need while they see flags."""
        self.source.set_mode(before.mode)
        self.source.file.remove_attribute(LINK_TO)
        # A power cut would bring the flags back on one brick, and leave no mark for self-heal.
        self.source.set.sync(self.gfid)

    def remove_link_files(self, names: Sequence[Name]) -> None:
        """Remove the names that `flag` has added. A later rename to such a name would fail."""
        for name in names:
            # A target with a real mode may hold a client's data, so it keeps its names.
            if self.target.has(name) and all(map(is_link, self.target.existing())):
                self.target.unlink(name)

    def empty_target(self) -> None:
        """Make the target a plain link file again. The journal stays unless all bricks agree.

        GlusterFS's process would use that file later, with any data and attributes that it has.
        """
        with contextlib.suppress(OSError, Postponed):
            self.target.file.truncate(0)
            contents.remove_attributes(self.target, keep=set())
            self.target.set.sync(self.gfid)  # A power cut must not bring the copy back.
            source_is_flagged = any(map(is_flagged, self.source.existing()))
            if not source_is_flagged and all(map(is_link, self.target.existing())):
                self.journal.unlink()

    # The journal, names and POSIX locks

    def write_journal(self, status: Status, names: list[Name]) -> None:
        """Name the file before anything changes, so that the next worker finds it after a crash."""
        entry = JournalEntry(
            source=self.source.set.name,
            target=self.target.set.name,
            brick=self.local.brick_path,
            status=status._replace(size=file_size(status), values={}),
            names=names,
            added_names=self._added_names,
        )
        write_durably(self.journal, msgspec.json.encode(entry))

    def find_names(self, name: Name, status: Status) -> None:
        """Find all hard links. One that we missed would be left with the emptied source."""
        self.names = [name]
        if status.names > 1:
            self.names += [other for other in self.source_names() if other != name]
        if len(self.names) != status.names:
            raise Postponed("GlusterFS has not recorded all of its hard links")

    def source_names(self) -> list[Name]:
        return [name for name in self.local.recorded_names() if self.source.has(name)]

    def _admit_posix_locks(self) -> None:
        """Release the requests for POSIX locks that `verify` has made the source's bricks queue."""
        self._reading.close()  # Afterwards, the bricks would reject that call and log an error.
        has_left = self.locks.source_is_retired
        posix_locks.release(self.volume, self.source.set, self.gfid, has_left=has_left)

    def _check_unchanged(self, before: Status) -> None:
        """Compare the versions of a dispersed file, which count all changes of data and metadata."""
        now = self.source.healthy()[0]
        has_same_version = now.number(EC_VERSION) == before.number(EC_VERSION)
        if not has_same_version or not _is_same_file(now, before):
            raise InUse("it has changed")

    def _check_unused(self, statuses: Sequence[Status], own_descriptors: int) -> None:
        """Postpone a locked file, whose lock would be lost, and an open one unless we insist."""
        _check_no_posix_lock(statuses)
        is_open = any(status.number(DESCRIPTORS) > own_descriptors for status in statuses)
        if is_open and not self.locks.insists:
            raise InUse("a program has it open")


def _is_same_file(now: Status, before: Status) -> bool:
    has_same_owner = (now.uid, now.gid) == (before.uid, before.gid)
    return has_same_owner and file_size(now) == file_size(before) and now.names == before.names


def _check_no_posix_lock(statuses: Sequence[Status]) -> None:
    if any(status.number(POSIX_LOCKS) for status in statuses):
        raise InUse("a program has locked it")
