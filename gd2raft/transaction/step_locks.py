"""One step of one transaction is done or undone by one at a time on a peer: an undo waits for a
"do" that still runs.

It knows neither the state nor what steps do.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator
from weakref import WeakValueDictionary

import msgspec

from gd2raft.core.plan import Arguments


class StepLocks:
    """Shared by all who run steps on this peer: those of a leader's transactions and those that
    were left to the peer itself.
    """

    def __init__(self) -> None:
        self._locks = WeakValueDictionary[tuple[str, str, bytes], asyncio.Lock]()

    @contextlib.asynccontextmanager
    async def take(self, transaction: str, kind: str, arguments: Arguments) -> AsyncIterator[None]:
        key = (transaction, kind, msgspec.json.encode(arguments, order="deterministic"))
        async with self._locks.setdefault(key, asyncio.Lock()):
            yield
