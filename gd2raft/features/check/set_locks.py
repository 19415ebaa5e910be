"""Takes GlusterFS's locks in one set, for one file or for several at once.

A client may wait for one of our locks while it holds another that we want. So a group takes only the
locks that are free. Whoever finds one taken waits for it alone, after the group has released its own.
"""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Sequence
from dataclasses import dataclass, field

from gd2raft.features.check.batches import Batches
from gd2raft.features.check.channel import Channel, Unavailable
from gd2raft.features.check.scan import requests
from gd2raft.features.check.scan.merge import all_of
from gd2raft.sunrpc.brick_access import Lock


@dataclass
class _Holder:
    """`granted` says whether the group has got this holder's locks."""

    locks: list[Lock]
    granted: asyncio.Future[bool] = field(default_factory=asyncio.Future)
    finished: asyncio.Event = field(default_factory=asyncio.Event)

    def tell(self, granted: bool) -> None:
        if not self.granted.done():
            self.granted.set_result(granted)


class SetLocks:
    def __init__(self, channels: Sequence[Channel]) -> None:
        self._channels = channels
        self._turn = asyncio.Lock()
        self._groups = Batches(self._serve)

    @contextlib.asynccontextmanager
    async def held(self, locks: list[Lock]) -> AsyncIterator[None]:
        """Hold locks on all online bricks. A holder must not ask for further locks."""
        released = self._groups.submit(holder := _Holder(locks))
        try:
            if await holder.granted:
                yield
                return
        finally:
            holder.finished.set()
            await released
        async with self._session():
            for lock in locks:  # Clients wait for locks in this order too.
                for channel in self._channels:
                    await channel.ask(requests.Acquire(lock=lock), type(None))
            yield

    async def close(self) -> None:
        await self._groups.close()

    async def _serve(self, group: list[_Holder]) -> list[None]:
        try:
            if len(group) > 1:
                async with self._session():
                    await self._hold_for(group)
        finally:
            for holder in group:
                holder.tell(False)
        return [None] * len(group)

    async def _hold_for(self, group: list[_Holder]) -> None:
        wanted = requests.AcquireFree(locks=list({k: 0 for each in group for k in each.locks}))
        refused = await all_of(channel.ask(wanted, list[Lock]) for channel in self._channels)
        taken = {lock for locks in refused for lock in locks}
        for holder in group:
            holder.tell(taken.isdisjoint(holder.locks))
        for holder in group:
            await holder.finished.wait()

    @contextlib.asynccontextmanager
    async def _session(self) -> AsyncIterator[None]:
        async with self._turn:
            try:
                yield
            finally:
                with contextlib.suppress(Unavailable):  # Its worker releases the locks anyway.
                    await all_of(c.ask(requests.Release(), type(None)) for c in self._channels)
