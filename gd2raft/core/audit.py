"""The audit trail: the events that have a user, which background work cannot displace.

Such an event begins among all others. Before the leader deletes it there, it copies the event to
the archive. A command therefore writes nothing more for the trail, and the readers of recent events
never pass through it.

Keys:
    audit/TIME.NAME     Event, where NAME is the rest of its key among the events
"""

import itertools
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from gd2raft.core import events, model
from gd2raft.core.events import Event, Listed
from gd2raft.core.kv import COMMIT_BYTES_MAX, Commit, Put

FEATURE = "audit-trail"
KEPT = 10_000
"""The number of entries that are kept, including those that are still among the events."""
BATCH_BYTES = COMMIT_BYTES_MAX // 2
BATCH_ITEMS = 1000


class Entry(NamedTuple):
    """`position` is unique, and sorts by time."""

    position: str
    event: Event


def _position(listed: Listed) -> str:
    return f"{max(0, round(listed.event.at * 1e6)):018}.{listed.key.removeprefix(model.EVENTS)}"


def newest_first(view: model.View) -> Iterator[Entry]:
    """Yield the whole trail. An archived entry is decoded only when it is reached."""
    recent = {_position(each): each.event for each in events.listed(view) if each.event.user}
    archived = {key.removeprefix(model.AUDIT): item for key, item in view.reader.list(model.AUDIT)}
    for position in sorted(recent.keys() | archived.keys(), reverse=True):
        event = recent.get(position) or model.load(position, archived[position].value, Event)
        yield Entry(position, event)


def begins(view: model.View) -> float | None:
    """Return the time before which entries may be missing, or None if none was ever deleted."""
    if (oldest_event := events.begins(view)) is None:
        return None
    oldest = view.reader.list(model.AUDIT, limit=1)
    return min([oldest_event, *(model.load(key, item.value, Event).at for key, item in oldest)])


def archiving(view: model.View, found: Sequence[Listed], gone: Sequence[Listed]) -> list[Commit]:
    """Return the commits that must precede the deletion of `gone`, which is a part of `found`.

    They can be repeated, so a leader may die between any two of them.
    """
    leaving = {model.AUDIT + _position(each): each.event for each in gone if each.event.user}
    staying = sum(bool(each.event.user) for each in found) - len(leaving)
    stored = {key for key, _ in view.reader.list(model.AUDIT)}
    keys = sorted(stored | leaving.keys())
    surplus = set(keys[: max(0, len(keys) + staying - KEPT)])
    new = sorted(leaving.keys() - stored - surplus)
    puts = [Put(key, events.encoded(leaving[key])) for key in new]
    deletions = itertools.batched(sorted(surplus & stored), BATCH_ITEMS, strict=False)
    return [*_in_batches(puts), *(Commit(delete=batch) for batch in deletions)]


def _in_batches(puts: Sequence[Put]) -> Iterator[Commit]:
    batch: list[Put] = []
    size = 0
    for put in puts:
        batch.append(put)
        size += len(put.key) + len(put.value)
        if size >= BATCH_BYTES or len(batch) >= BATCH_ITEMS:
            yield Commit(put=tuple(batch))
            batch, size = [], 0
    if batch:
        yield Commit(put=tuple(batch))
