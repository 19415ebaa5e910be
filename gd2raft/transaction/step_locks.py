"""Serializes the runs of each step on a peer, so that an undo waits for a running "do".

This module depends on neither the state nor what the steps do.
"""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from weakref import WeakValueDictionary

import msgspec

from gd2raft.core.plan import Arguments


class StepLocks:
    """The locks shared by the step runner and the undo worker of this peer."""

    def __init__(self) -> None:
        self._locks = WeakValueDictionary[tuple[str, str, bytes], asyncio.Lock]()

    @contextlib.asynccontextmanager
    async def take(self, transaction: str, kind: str, arguments: Arguments) -> AsyncIterator[None]:
        key = (transaction, kind, msgspec.json.encode(arguments, order="deterministic"))
        async with self._locks.setdefault(key, asyncio.Lock()):
            yield
