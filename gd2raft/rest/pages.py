"""Lists in pages: ?limit= and ?cursor=. The cursor is the last item's name, so a page starts right
whatever was added or removed before it.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable, Iterator
from typing import TypeVar

from gd2raft.rest.call import Call, link_next

T = TypeVar("T")
KEYS_AT_ONCE = 64


def paged(
    call: Call, items: Iterable[T], name: Callable[[T], str]
) -> tuple[list[T], dict[str, str]]:
    """The page that is asked for, and headers for the next one. `items`: in the order of their
    names; no more of them are taken than the page needs.
    """
    if (cursor := call.query.get("cursor")) is not None:
        items = itertools.dropwhile(lambda item: name(item) <= cursor, items)
    if (text := call.query.get("limit")) is None:
        return list(items), {}
    limit = call.number("limit", text, 1, call.limits.page_max)
    page = list(itertools.islice(items, limit + 1))
    return page[:limit], link_next(call, name(page[limit - 1])) if len(page) > limit else {}


def from_cursor(call: Call, prefix: str, record: Callable[[str], T | None]) -> Iterator[T]:
    """The records below a prefix of the store, each read by its name when it is wanted: a page
    costs the same however many there are.
    """
    reader, after = call.view().reader, prefix + call.query.get("cursor", "")
    while items := reader.list(prefix, after=after, limit=KEYS_AT_ONCE):
        yield from filter(None, (record(key[len(prefix) :]) for key, _ in items))
        after = items[-1][0]
