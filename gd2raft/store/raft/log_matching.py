"""How a follower's log relates to what a leader has sent (Raft 5.3). Pure."""

from collections.abc import Iterable

from gd2raft.store.raft import timelines
from gd2raft.store.raft.log import Entry, Log
from gd2raft.store.raft.messages import Append, entries_of


def new_entries(log: Log, message: Append) -> tuple[int, int, list[Entry]] | None:
    """Return the index and term of the last entry that matches, and the entries that follow it.

    Return None if the log lacks the entry that precedes the message's entries.
    """
    prev, prev_term, entries = message.prev_index, message.prev_term, entries_of(message)
    if prev < log.base_index:  # Compacted entries were committed, so they match.
        entries = entries[log.base_index - prev :]
        prev, prev_term = min(log.base_index, prev + len(message.entries)), log.base_term
    elif not log.has(prev, prev_term, message.prev_mark):
        return None
    while entries and log.has(entries[0].index, entries[0].term, entries[0].mark):
        prev, prev_term = entries[0].index, entries[0].term
        entries.pop(0)
    return prev, prev_term, entries


def first_suspect(log: Log, commit_index: int, prev: int) -> int:
    """Return the index from which the leader should resend after a mismatch at `prev`.

    This skips a whole term at once.
    """
    if prev > log.last_index:
        return log.last_index + 1
    term, index = log.term_at(prev), prev
    while index - 1 > commit_index and log.term_at(index - 1) == term:
        index -= 1
    return max(index, 1)


def replaced_commit(
    log: Log,
    commit_index: int,
    first: tuple[int, int, int],
    entries: Iterable[tuple[bytes, int, int]] = (),
) -> int:
    """Return the index of a committed entry that differs in the leader's log, or 0.

    `first` is the index, term and mark of the entry that precedes `entries` in the leader's log.
    """
    committed = [first] if first[0] <= commit_index else []
    committed += [(e[1], e[2], Entry(*e).mark) for e in entries if e[1] <= commit_index]
    for index, term, mark in committed:
        if timelines.contradict(log.timelines, index, term, mark):
            return index
    return 0
