"""Runs the work that grows with the pool in a thread, on a view that cannot change.

The event loop votes and answers peers, so no read may keep it busy. A reader collects what only the
loop knows, such as the online peers, takes a `frozen` view, and passes both to `beside_loop`. The
work must not use the store or any other part of the daemon.
"""

import asyncio
import contextvars
import functools
import gc
import os
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from gd2raft.core import model
from gd2raft.core.kv import Items
from gd2raft.core.transactions.simulation import SimulatedState

_UNREAD = object()
_COPY = "frozen copy"
"""The entry of a view's cache that holds the latest copy, with its revision."""


class _FrozenView(model.View):
    """A view that looks up each record only once. Health reads some of them for every brick."""

    def __init__(self, items: Items, live: model.View) -> None:
        super().__init__(items, live.cache, here=live.here, resolved=live.resolved)
        self._found: dict[str, Any] = {}
        self._listed: dict[str, list[Any]] = {}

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


def frozen(view: model.View, revision: int) -> model.View:
    """Return a view that stays at the state's current `revision`, and that any thread may read.

    Values are immutable, so only the index is copied. Both views share their decoded records, which
    are cached with their revisions.
    """
    if isinstance(view.reader, SimulatedState):
        return view  # It rests on a frozen view, and changes only between two commands.
    items = _copy(view, revision)
    view.cache[_COPY] = revision, items
    return _FrozenView(items, view)


def _copy(view: model.View, revision: int) -> Items:
    """Return the state's items. Updating the latest copy is far quicker than listing all keys."""
    if (latest := view.cache.get(_COPY)) is not None:
        items: Items = latest[1]
        if latest[0] == revision:
            return items
        if (changed := view.changed_keys("", latest[0])) is not None:
            return items.with_changes({key: view.reader.get(key) for key in changed})
    return Items(dict(view.reader.list("")))


async def beside_loop[*Arguments, T](work: Callable[[*Arguments], T], *arguments: *Arguments) -> T:
    """Call `work` in the readers' thread. It never begins if the caller is cancelled first."""
    call = functools.partial(contextvars.copy_context().run, _uncollected, lambda: work(*arguments))
    return await asyncio.wrap_future(_thread(os.getpid()).submit(call))


def _uncollected[T](work: Callable[[], T]) -> T:
    """Postpone garbage collection until the work is done.

    A large read creates enough objects to cause several full collections, and each stops the loop.
    """
    if not gc.isenabled():
        return work()
    gc.disable()
    try:
        return work()
    finally:
        gc.enable()


@functools.cache
def _thread(pid: int) -> ThreadPoolExecutor:
    """Return this process's one thread for reads. A forked process needs its own.

    Only one thread runs Python at a time. More of them would finish no sooner, and each would take
    a further share of the interpreter from the event loop.
    """
    return ThreadPoolExecutor(1, "reads")
