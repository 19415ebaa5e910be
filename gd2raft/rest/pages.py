"""Pagination of lists with ?limit= and ?cursor=.

In lists that grow with the pool, the cursor names the last item of the previous page. The next page
then starts at the right item even if earlier items were added or removed. In other lists the cursor
is a position.
"""

import hashlib
import itertools
import sys
from collections.abc import Callable, Iterable, Iterator
from typing import get_origin

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.rest.call import Call, link_next
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import CURSOR, LIMIT, Endpoint

KEYS_AT_ONCE = 64


def paged[T](
    call: Call, items: Iterable[T], name: Callable[[T], str]
) -> tuple[list[T], dict[str, str]]:
    """Return the requested page and the headers that point to the next one.

    `items` must be sorted by name. Only as many items as the page needs are consumed.
    """
    if (cursor := call.query.get("cursor")) is not None:
        items = itertools.dropwhile(lambda item: name(item) <= cursor, items)
    if (text := call.query.get("limit")) is None:
        return list(items), {}
    limit = call.number("limit", text, 1, call.limits.page_max)
    page = list(itertools.islice(items, limit + 1))
    return page[:limit], link_next(call, name(page[limit - 1])) if len(page) > limit else {}


def from_cursor[T](
    call: Call, view: model.View, prefix: str, record: Callable[[str], T | None]
) -> Iterator[T]:
    """Yield the records under a store prefix, starting after the cursor.

    Records are read lazily, so the cost of a page does not depend on the total number of records.
    """
    reader, after = view.reader, prefix + call.query.get("cursor", "")
    while items := reader.list(prefix, after=after, limit=KEYS_AT_ONCE):
        yield from filter(None, (record(key[len(prefix) :]) for key, _ in items))
        after = items[-1][0]


def wants_page(call: Call) -> bool:
    return "limit" in call.query or "cursor" in call.query


def paged_in_groups[T](
    call: Call, items: list[T], place: Callable[[T], tuple[int, str]]
) -> tuple[list[T], dict[str, str]]:
    """Paginate like `paged` when the items' names, such as paths, do not fit in a header.

    `place` returns an item's group number and its name. Pages preserve the order of the groups.
    """
    if not wants_page(call):
        return items, {}
    by_cursor: dict[str, T] = {}
    for item in items:
        group, name = place(item)
        cursor = f"{group:06}-{hashlib.sha256(ascii(name).encode()).hexdigest()[:24]}"
        while cursor in by_cursor:  # Names are not necessarily unique.
            cursor += "-"
        by_cursor[cursor] = item
    page, headers = paged(call, sorted(by_cursor), str)
    return [by_cursor[cursor] for cursor in page], headers


def with_pages(endpoint: Endpoint) -> Endpoint:
    """Add pagination by position to a GET route that returns a list and has no pagination."""
    reads_list = endpoint.method == "GET" and get_origin(endpoint.reply) is list
    if not reads_list or any(p.name == LIMIT.name for p in endpoint.parameters):
        return endpoint

    async def handler(call: Call) -> Reply:
        if not wants_page(call):
            return await endpoint.handler(call)
        start = call.number("cursor", call.query.get("cursor") or "0", 0, sys.maxsize)
        end = sys.maxsize
        if (text := call.query.get("limit")) is not None:
            end = start + call.number("limit", text, 1, call.limits.page_max)
        whole = await endpoint.handler(call)
        more = link_next(call, str(end)) if end < len(whole.body) else {}
        return replace(whole, body=whole.body[start:end], headers={**whole.headers, **more})

    return replace(endpoint, handler=handler, parameters=(*endpoint.parameters, LIMIT, CURSOR))
