"""Compare the histories of two peers and decide what each of them must do. Pure.

Among peers that never lose what they stored, one history is always a prefix of the other. A restore
from a backup or a forced recovery can fork them. A fork is resolved automatically if at most one
side has configuration changes after it. Events and other housekeeping do not count as changes,
because every daemon writes some as soon as it starts.

Both peers reach complementary verdicts from the same two summaries.
"""

import enum

import msgspec

from gd2raft.store.raft.log import Log
from gd2raft.store.raft.timelines import UNKNOWN, Timeline, differ, timeline_at, until

CHECKSUMS_MAX = 1000


class History(msgspec.Struct, frozen=True, array_like=True):
    """A summary of what one peer has applied. Fields may only be appended.

    `index` is the last applied entry and `changed` the last one that changed the configuration.
    `checksums` are those of the entries that end at `index`. They reveal a fork inside a timeline,
    which happens when a virtual machine is rolled back together with its memory. `log_index` and
    `log_term` describe the end of the log, which may not be committed yet.
    """

    index: int
    changed: int
    timelines: tuple[Timeline, ...]
    checksums: tuple[int, ...] = ()
    voters: tuple[str, ...] = ()
    log_index: int = 0
    log_term: int = 0

    def checksum_at(self, index: int) -> int:
        back = self.index - index
        return self.checksums[-1 - back] if 0 <= back < len(self.checksums) else UNKNOWN

    def recovered_after(self, index: int) -> bool:
        return any(timeline.recovery and timeline.index > index for timeline in self.timelines)


class Verdict(enum.Enum):
    CONTINUE = "continue"
    """One history is a prefix of the other, and normal replication closes the gap."""
    ADOPT = "adopt"
    """This peer must replace its state with the other peer's. It loses no change."""
    KEEP = "keep"
    """The other peer must adopt this peer's state."""
    DIVERGED = "diverged"
    """Each side has changes that the other lacks. An administrator must choose."""


def summarize(log: Log, applied: int, changed: int) -> History:
    first = max(log.base_index, applied - CHECKSUMS_MAX) + 1
    checksums = tuple(map(log.checksum_at, range(first, applied + 1)))
    past, voters = until(log.timelines, applied), log.config.voters
    return History(applied, changed, past, checksums, voters, log.last_index, log.last_term)


def encode(history: History) -> bytes:
    return msgspec.msgpack.encode(history)


def decode(data: bytes) -> History:
    """Raises msgspec.DecodeError."""
    return msgspec.msgpack.decode(data, type=History)


def judge(peer: str, ours: History, theirs: History) -> Verdict:
    """Decide what `peer`, whose history is `ours`, must do. `ours` must be the newer summary."""
    fork = find_fork(ours, theirs)
    if fork is None:
        return Verdict.ADOPT if _is_left_behind(peer, ours, theirs) else Verdict.CONTINUE
    we_changed, they_changed = ours.changed > fork, theirs.changed > fork
    if we_changed and they_changed:
        return Verdict.DIVERGED
    if we_changed or they_changed:
        return Verdict.KEEP if we_changed else Verdict.ADOPT
    return Verdict.KEEP if _rank(ours, fork + 1) > _rank(theirs, fork + 1) else Verdict.ADOPT


def is_superseded(ours: History, theirs: History) -> bool:
    """Return whether an administrator recovered the pool on their side of a fork, and only there."""
    fork = find_fork(ours, theirs)
    return fork is not None and theirs.recovered_after(fork) and not ours.recovered_after(fork)


def shared_index(ours: History, theirs: History) -> int:
    """Return the last index up to which both histories are equal."""
    fork = find_fork(ours, theirs)
    return min(ours.index, theirs.index) if fork is None else fork


def find_fork(ours: History, theirs: History) -> int | None:
    """Return the last index that two forked histories share, or None if they have not forked.

    The result is 0 if the fork is older than what the summaries remember.
    """
    common = min(ours.index, theirs.index)
    shared = _shared_by_checksums(ours, theirs, _shared_by_timelines(ours, theirs, common))
    return None if shared == common else shared


def _shared_by_timelines(ours: History, theirs: History, common: int) -> int:
    ends = {t.index - 1 for t in (*ours.timelines, *theirs.timelines) if t.index <= common}
    for index in sorted({common, *ends}, reverse=True):
        one, other = timeline_at(ours.timelines, index), timeline_at(theirs.timelines, index)
        if one is None or other is None:
            return common if index == common else 0
        if one.matches(other.term, other.mark):
            return index
    return 0


def _shared_by_checksums(ours: History, theirs: History, shared: int) -> int:
    first = 1 + max(ours.index - len(ours.checksums), theirs.index - len(theirs.checksums))
    for index in range(first, shared + 1):
        if differ(ours.checksum_at(index), theirs.checksum_at(index)):
            return 0 if index == first else index - 1
    return shared


def _is_left_behind(peer: str, ours: History, theirs: History) -> bool:
    """Return whether `peer` is a voter that lacks entries which no leader of its own will send."""
    if theirs.index <= ours.index or peer not in ours.voters:
        return False
    recoveries = [t for t in theirs.timelines if t.recovery and t.index > ours.index]
    if recoveries and ours.log_term < recoveries[-1].term:
        return True
    # Otherwise the end of the log may hold entries that a leader is counting on.
    return theirs.index >= ours.log_index and (ours.voters == (peer,) or bool(recoveries))


def _rank(history: History, index: int) -> tuple[int, int, int]:
    """Order two sides by their first entry after the fork, which stays the same as they grow."""
    timeline = timeline_at(history.timelines, index) or Timeline(0, 0)
    return timeline.term, timeline.mark, history.checksum_at(index)
