"""Dials a peer that has several addresses, and uses the first one that works.

A name may be unknown on this peer, or DNS may be down, while an address that the pool has recorded
still works. The caller provides the addresses.
"""

import asyncio
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Sequence

from gd2raft.rpc.connection import Connection

HEAD_START_S = 0.5
"""How long the first address is tried alone before the others are dialled in parallel."""
REMEMBERED_MAX = 4096


class Ways:
    """Remembers which address worked. `others` returns the alternatives to a given address."""

    def __init__(self, others: Callable[[str], Sequence[str]]) -> None:
        self._others = others
        self._led: OrderedDict[str, str] = OrderedDict()  # address -> the alternative that worked

    async def dial(self, address: str, dial: Callable[[str], Awaitable[Connection]]) -> Connection:
        """Connect to `address` or to an alternative. If all fail, raise the first dial's error."""
        first = self._led.get(address, address)
        dials = {asyncio.ensure_future(dial(first)): first}
        begun = next(iter(dials))
        try:
            await asyncio.wait(dials, timeout=HEAD_START_S)
            if not _succeeded(begun):
                ways = dict.fromkeys((address, *self._others(address)))
                dials |= {asyncio.ensure_future(dial(way)): way for way in ways if way != first}
            waiting = set(dials)
            while waiting:
                done, waiting = await asyncio.wait(waiting, return_when=asyncio.FIRST_COMPLETED)
                for one in filter(_succeeded, done):
                    self._remember(address, dials.pop(one))
                    return one.result()
            return begun.result()
        finally:
            for other in dials:
                _give_up(other)

    def _remember(self, address: str, way: str) -> None:
        self._led.pop(address, None)
        if way != address:
            self._led[address] = way
            if len(self._led) > REMEMBERED_MAX:
                self._led.popitem(last=False)


def _succeeded(dial: asyncio.Future[Connection]) -> bool:
    return dial.done() and not dial.cancelled() and dial.exception() is None


def _give_up(dial: asyncio.Future[Connection]) -> None:
    if _succeeded(dial):
        dial.result().abort("another address of the peer connected first")
    elif not dial.done():
        dial.cancel()
