"""The Raft log in memory: its entries, its hard state and its configurations.

The entries follow a base, which is the last entry that was compacted (index 0 if there is none).
The base's command is never read.

Every change is also numbered and queued as a record for the write-ahead log (WAL). `changes` holds
the records that the WAL must write next, and `change_number` is the number of the last change. Code
that needs a change to be durable waits for its number.

This module does not depend on disks, time or messages.
"""

import zlib
from collections import deque
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

import msgspec

from gd2raft.store.raft import timelines
from gd2raft.store.raft.timelines import UNKNOWN, Position, Timeline

NOOP, OPERATIONS, CONFIG = 0, 1, 2
"""Kinds of entries: a new leader's first entry, a batch of operations, a set of voters."""

OPERATIONS_KIND, CONFIG_KIND = bytes((OPERATIONS,)), bytes((CONFIG,))

KERNEL_PREFIX = b"\x01"
"""The kernel's marker for "no command". It stores and replicates such entries without parsing."""


class Entry(NamedTuple):
    """A log entry, with its fields in the order that the kernel expects.

    `command` consists of KERNEL_PREFIX, the kind and the payload.
    """

    command: bytes
    index: int  # type: ignore[assignment]
    term: int

    @property
    def kind(self) -> int:
        return self.command[1] if len(self.command) > 1 else NOOP

    @property
    def payload(self) -> bytes:
        return self.command[2:]

    @property
    def mark(self) -> int:
        """The mark of the timeline that this entry starts, or UNKNOWN."""
        return timelines.decode_mark(self.payload)[0] if self.kind == NOOP else UNKNOWN


def entries_of(messages: Iterable[Any]) -> list[Entry]:
    """Convert objects with `command`, `index` and `term` fields, such as RPC messages, to entries.

    This bypasses Entry's constructor because every peer runs it for every change.
    """
    return [tuple.__new__(Entry, (m.command, m.index, m.term)) for m in messages]


def command(kind: int, payload: bytes) -> bytes:
    return KERNEL_PREFIX + bytes((kind,)) + payload


class Config(msgspec.Struct, frozen=True, array_like=True):
    """The sorted voters that apply from the entry at `index`, or from the start if that is 0."""

    index: int
    voters: tuple[str, ...]


class HardState(NamedTuple):
    """The state that a peer must never lose: its term, and its vote in that term ("" for none)."""

    term: int
    vote: str


class Truncate(NamedTuple):
    """Records that the entries from `index` on were removed."""

    index: int  # type: ignore[assignment]


class Run(list[Entry]):
    """Consecutive entries of one term.

    `packed` holds them in the file format (wal.py), so that a receiver need not pack them again.
    """

    def __init__(self, entries: Iterable[Entry], packed: bytes) -> None:
        super().__init__(entries)
        self.packed = packed


Change = Entry | Run | HardState | Truncate


def voters_of(entry: Entry) -> tuple[str, ...]:
    """Return the voters that a CONFIG entry lists. Raises msgspec.DecodeError."""
    return msgspec.msgpack.decode(entry.payload, type=tuple[str, ...])


def config_command(voters: Sequence[str]) -> bytes:
    return command(CONFIG, msgspec.msgpack.encode(sorted(voters)))


def first_command(mark: int, *, recovery: bool = False) -> bytes:
    """Return the command of a term's first entry, which starts a timeline."""
    return command(NOOP, timelines.encode_mark(mark, recovery=recovery))


def _timeline_of(entry: Entry) -> Timeline:
    payload = entry.payload if entry.kind == NOOP else b""
    return Timeline(entry.index, entry.term, *timelines.decode_mark(payload))


class Log:
    """The log in memory.

    `base_index` is the index of the base, and `last_index` is that of the last entry. `config` is
    the latest configuration in the log, which applies whether or not it is committed (thesis 4.1).
    These are attributes instead of properties because a leader reads them fifty times per commit.
    """

    def __init__(
        self,
        base_index: int,
        base_term: int,
        base_config: Config,
        hard: HardState = HardState(0, ""),
    ) -> None:
        self.entries: list[Entry] = [Entry(KERNEL_PREFIX, base_index, base_term)]
        self.base_index = self.last_index = base_index
        self.hard = hard
        self.bytes = 0
        self.forgotten_bytes = 0
        """Size of the entries that remain only in the file. See forget()."""
        self._configs = [base_config]
        self.config = base_config
        self.timelines = [Timeline(base_index, base_term)] if base_index else []
        """One for each term in the log, including the terms that were compacted."""
        self.changes: list[Change] = []
        self.changes_bytes = 0  # The size of the entries in `changes`.
        self.change_number = 0
        self.hard_number = 0  # The number of the last change to the hard state.
        self.synced_number = 0  # The number of the last change that is on disk.
        self.durable_index = base_index
        # (change number, index) of the entries that are not durable yet.
        self._marks: deque[tuple[int, int]] = deque()

    # Reading

    @property
    def base_term(self) -> int:
        return self.entries[0].term

    @property
    def last_term(self) -> int:
        return self.entries[-1].term

    @property
    def is_hard_durable(self) -> bool:
        """Whether the current term and vote are on disk."""
        return self.hard_number <= self.synced_number

    def config_at(self, index: int) -> Config:
        """Return the configuration that applies at `index`, which must be at least base_index."""
        return next(
            config
            for config in reversed(self._configs)
            if config.index <= index or config is self._configs[0]
        )

    def term_at(self, index: int) -> int | None:
        """Return the entry's term, or None if the entry was compacted or does not exist yet."""
        position = index - self.base_index
        return self.entries[position].term if 0 <= position < len(self.entries) else None

    def mark_at(self, index: int) -> int:
        timeline = timelines.timeline_at(self.timelines, index)
        return UNKNOWN if timeline is None else timeline.mark

    def checksum_at(self, index: int) -> int:
        if not self.base_index < index <= self.last_index:
            return UNKNOWN
        return zlib.crc32(self.entries[index - self.base_index].command)

    def has(self, index: int, term: int, mark: int) -> bool:
        """Return whether the log has that entry, as its base or later."""
        return self.term_at(index) == term and not timelines.differ(self.mark_at(index), mark)

    def contradicts(self, position: Position) -> bool:
        """Return whether the log is known to have had a different entry at that position."""
        index, term, mark, checksum = position
        return index <= self.last_index and (
            timelines.contradict(self.timelines, index, term, mark)
            or timelines.differ(self.checksum_at(index), checksum)
        )

    def between(self, index: int, last: int) -> list[Entry]:
        """Return the entries after `index`, up to and including `last`."""
        position = index + 1 - self.base_index
        assert position >= 1, (
            "internal error: the requested Raft log entries were already compacted"
        )
        return self.entries[position : last + 1 - self.base_index]

    def after(self, index: int, bytes_max: int, last: int | None = None) -> list[Entry]:
        """Return up to `bytes_max` of the entries after `index`, but at least one if any exist.

        The result ends at `last` or earlier. By default, `last` is the end of the log.
        """
        found = self.between(index, self.last_index if last is None else last)
        size = 0
        for count, entry in enumerate(found):
            size += len(entry.command) + 24
            if count and size > bytes_max:
                return found[:count]
        return found

    def is_up_to_date(self, last_term: int, last_index: int) -> bool:
        """Return whether a log with this last entry is at least as new as ours (thesis 3.6.1)."""
        return (last_term, last_index) >= (self.last_term, self.last_index)

    # Changing

    def append(self, entry: Entry) -> None:
        assert entry.index == self.last_index + 1 and entry.term >= self.last_term, (
            f"log entry {entry[1:]} cannot come after {self.entries[-1][1:]}"
        )
        command, index, term = entry
        if term != self.last_term:
            self.timelines.append(_timeline_of(entry))
        self.entries.append(entry)
        self.last_index = index
        self.bytes += len(command)
        self.changes_bytes += len(command)
        if command[1:2] == CONFIG_KIND:
            self._set_configs([*self._configs, Config(index, voters_of(entry))])
        self._note(entry)
        self._marks.append((self.change_number, index))

    def extend(self, entries: Sequence[Entry]) -> None:
        """Append entries that become durable together, such as a learner's batch from the feed."""
        index, term, size = self.last_index, self.last_term, 0
        configs = []
        for entry in entries:
            command, number, of_term = entry
            index += 1
            assert number == index and of_term >= term, (
                f"log entry {entry[1:]} cannot come after {(index - 1, term)}"
            )
            if of_term != term:
                self.timelines.append(_timeline_of(entry))
                term = of_term
            size += len(command)
            if command[1:2] == CONFIG_KIND:
                configs.append(Config(index, voters_of(entry)))
        self.entries += entries
        self.last_index = index
        if configs:
            self._set_configs(self._configs + configs)
        self.bytes += size
        self.changes_bytes += size
        if isinstance(entries, Run):
            self.changes.append(entries)
        else:
            self.changes += entries
        self.change_number += len(entries)
        self._marks.append((self.change_number, index))

    def truncate(self, index: int) -> None:
        """Remove the entries from `index` on."""
        assert index > self.base_index, "cannot truncate log entries that were already compacted"
        if index > self.last_index:
            return
        position = index - self.base_index
        self.bytes -= sum(len(entry.command) for entry in self.entries[position:])
        del self.entries[position:]
        self.last_index = index - 1
        self.timelines = [timeline for timeline in self.timelines if timeline.index < index]
        self._set_configs([self._configs[0], *(c for c in self._configs[1:] if c.index < index)])
        self.durable_index = min(self.durable_index, index - 1)
        while self._marks and self._marks[-1][1] >= index:
            number, _ = self._marks.pop()
            # The mark covered several entries, and the first ones remain.
            if not self._marks or self._marks[-1][1] < index - 1:
                self._marks.append((number, index - 1))
        self._note(Truncate(index))

    def set_hard(self, hard: HardState) -> None:
        assert hard.term >= self.hard.term, "the Raft term went back to an earlier value"
        if hard.term == self.hard.term:
            assert self.hard.vote in ("", hard.vote), "this peer voted twice in one Raft term"
        if hard != self.hard:
            self.hard = hard
            self._note(hard)
            self.hard_number = self.change_number

    def repeat_hard(self) -> int:
        """Write the unchanged term and vote again to test the disk. Return the change's number."""
        self._note(self.hard)
        return self.change_number

    def compact(self, index: int) -> None:
        """Make `index` the base. This queues no WAL record, because the WAL is rewritten."""
        self._rebase(index)
        self.forgotten_bytes = 0

    def forget(self, index: int) -> None:
        """Make `index` the base in memory only.

        The WAL stays as it is and keeps the entries for the next start, once they are written.
        """
        before = self.bytes
        self._rebase(index)
        self.forgotten_bytes += before - self.bytes

    def _rebase(self, index: int) -> None:
        position = index - self.base_index
        base = self.entries[position]
        config = self.config_at(index)
        self.bytes -= sum([len(command) for command, _, _ in self.entries[1 : position + 1]])
        self.entries[: position + 1] = [Entry(KERNEL_PREFIX, base.index, base.term)]
        self.base_index = index
        self._set_configs([config, *(c for c in self._configs if c.index > index)])

    def reset(self, base_index: int, base_term: int, config: Config) -> None:
        """Replace the whole log with a base after a log snapshot was installed.

        The caller rewrites the WAL.
        """
        self.entries[:] = [Entry(KERNEL_PREFIX, base_index, base_term)]
        self.base_index = self.last_index = base_index
        self.bytes = self.forgotten_bytes = 0
        self.timelines = [Timeline(base_index, base_term)] if base_index else []
        self._set_configs([config])
        if base_term > self.hard.term:
            self.hard = HardState(base_term, "")
        self.mark_unsynced()

    def mark_unsynced(self) -> None:
        """Count nothing as durable until the caller has rewritten the WAL."""
        self.take_changes()
        self.change_number += 1
        self.hard_number = self.change_number
        self.durable_index = 0
        self._marks = deque([(self.change_number, self.last_index)])

    def inherit(self, earlier: Sequence[Timeline], index: int) -> None:
        """Take the timelines up to `index` from a log snapshot. An older daemon stored none."""
        if earlier:
            self.timelines = [*earlier, *(t for t in self.timelines if t.index > index)]

    def synced(self, number: int) -> None:
        """Record that the changes up to `number` are on disk."""
        self.synced_number = number
        while self._marks and self._marks[0][0] <= number:
            self.durable_index = self._marks.popleft()[1]

    def take_changes(self) -> list[Change]:
        changes, self.changes, self.changes_bytes = self.changes, [], 0
        return changes

    def _set_configs(self, configs: list[Config]) -> None:
        self._configs = configs
        self.config = configs[-1]

    def _note(self, change: Change) -> None:
        self.changes.append(change)
        self.change_number += 1

    def check(self) -> None:
        """Assert that indexes have no gaps, terms never fall, and configurations match entries."""
        assert (self.base_index, self.last_index) == (
            self.entries[0].index,
            self.entries[-1].index,
        ), "internal error: the length of the Raft log differs from its recorded length"
        assert self.config is self._configs[-1], (
            "internal error: the active set of voters is not the last one in the Raft log"
        )
        for before, entry in zip(self.entries, self.entries[1:], strict=False):
            assert entry.index == before.index + 1 and entry.term >= before.term, (
                "internal error: the Raft log has a gap, or its terms decrease"
            )
        assert self.hard.term >= self.last_term, (
            "internal error: the current Raft term is older than the last log entry"
        )
        assert [c.index for c in self._configs[1:]] == [
            e.index for e in self.entries[1:] if e.kind == CONFIG
        ], "internal error: the cached sets of voters differ from those in the Raft log"
