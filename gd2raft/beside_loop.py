"""Runs the work that grows with the pool in a thread, on a view that cannot change.

The event loop votes and answers peers, so no read may keep it busy. A reader collects what only the
loop knows, such as the online peers, takes a `frozen` view, and passes both to `beside_loop`. The
work must not use the store or any other part of the daemon.
"""

import asyncio
import contextlib
import contextvars
import functools
import gc
import os
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Protocol, cast

from gd2raft.core import model
from gd2raft.core.kv import Items
from gd2raft.core.transactions.simulation import SimulatedState
from gd2raft.core.volumes.peer_bricks import BrickIndex

LARGE_READ_OBJECTS = 500_000
_large_reads: dict[object, int] = {}
"""Each running read, with the collector's threshold from before the first of them."""
_UNREAD = object()
_COPY = "frozen copy"
"""The entry of a view's cache that holds the latest copy, with its revision."""


class _Store(Protocol):
    """What a live view reads (store/interface.py)."""

    @property
    def items(self) -> Items: ...


class _FrozenView(model.View):
    """A view that looks up each record only once. Health reads some of them for every brick."""

    def __init__(self, items: Items, live: model.View) -> None:
        super().__init__(items, live.cache, here=live.here, resolved=live.resolved)
        self._found: dict[str, Any] = {}
        self._listed: dict[str, list[Any]] = {}
        self._brick_indexes: dict[str, BrickIndex] = {}

    def record[R: model.Record](self, key: str, type_: type[R]) -> R | None:
        found = self._found.get(key, _UNREAD)
        if found is None or isinstance(found, type_):
            return found
        record = super().record(key, type_)
        self._found[key] = record
        return record

    def records[R: model.Record](self, prefix: str, type_: type[R]) -> list[R]:
        listed = self._listed.get(prefix)
        if not listed or not isinstance(listed[0], type_):
            listed = super().records(prefix, type_)
            self._listed[prefix] = listed
        return list(listed)

    def brick_index(self, peer_id: str) -> BrickIndex:
        index = self._brick_indexes.get(peer_id)
        if index is None:
            index = super().brick_index(peer_id)
            self._brick_indexes[peer_id] = index
        return index


def frozen(view: model.View, revision: int) -> model.View:
    """Return a view that stays at the store's current `revision`, and that any thread may read.

    Values are immutable, so only the index is copied. Both views share their decoded records, which
    are cached with their revisions.
    """
    if isinstance(view.reader, SimulatedState):
        return view  # It rests on a frozen view, and changes only between two commands.
    latest = view.cache.get(_COPY)
    if latest is None or latest[0] != revision:
        latest = revision, cast(_Store, view.reader).items.copy()
        view.cache[_COPY] = latest
    return _FrozenView(latest[1], view)


async def beside_loop[*Arguments, T](work: Callable[[*Arguments], T], *arguments: *Arguments) -> T:
    """Call `work` in the readers' thread. It never begins if the caller is cancelled first."""
    call = functools.partial(contextvars.copy_context().run, lambda: work(*arguments))
    with few_collections():
        return await asyncio.wrap_future(_thread(os.getpid()).submit(call))


@contextlib.contextmanager
def few_collections() -> Iterator[None]:
    """Postpone garbage collection while a large read builds its objects.

    They would otherwise cause full collections, and each of those stops the loop. Reads may overlap
    without end, so the collector still runs after LARGE_READ_OBJECTS new objects.
    """
    read = object()
    usual = next(iter(_large_reads.values()), gc.get_threshold()[0])
    _large_reads[read] = usual
    gc.set_threshold(LARGE_READ_OBJECTS)
    try:
        yield
    finally:
        del _large_reads[read]
        if not _large_reads:
            gc.set_threshold(usual)


@functools.cache
def _thread(pid: int) -> ThreadPoolExecutor:
    """Return this process's one thread for reads. A forked process needs its own.

    Only one thread runs Python at a time. More of them would finish no sooner, and each would take
    a further share of the interpreter from the event loop.
    """
    return ThreadPoolExecutor(1, "reads")
