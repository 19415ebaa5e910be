"""Dials a peer that has several addresses, and uses the first one that works.

A name may be unknown on this peer, or DNS may be down, while an address that the pool has recorded
still works. A peer may also have a new address, or may have lost one of its networks. The caller
provides the addresses.
"""

import asyncio
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Sequence

from gd2raft.rpc.connection import Connection
from gd2raft.tasks import loop_time

HEAD_START_S = 0.5
"""How long the first address is tried alone before the others are dialled in parallel."""
REMEMBERED_MAX = 4096
REMEMBERED_S = 30.0
"""How long an alternative is dialled first. After that, the recorded address gets another chance."""


class Ways:
    """Remembers which address worked. `others` returns the alternatives to a peer's address.

    The peer's id is "" if the caller wants whichever daemon has that address now.
    """

    def __init__(self, others: Callable[[str, str], Sequence[str]]) -> None:
        self._others = others
        # (address, peer id) -> the alternative that worked, and when it expires
        self._led: OrderedDict[tuple[str, str], tuple[str, float]] = OrderedDict()

    async def dial(
        self, address: str, dial: Callable[[str], Awaitable[Connection]], peer_id: str = ""
    ) -> Connection:
        """Connect to `address` or to an alternative. If all fail, raise the first dial's error."""
        first, until = self._led.get((address, peer_id), (address, 0.0))
        if loop_time() >= until:
            first = address
        dials = {asyncio.ensure_future(dial(first)): first}
        begun = next(iter(dials))
        try:
            await asyncio.wait(dials, timeout=HEAD_START_S)
            if not _succeeded(begun):
                ways = dict.fromkeys((address, *self._others(address, peer_id)))
                dials |= {asyncio.ensure_future(dial(way)): way for way in ways if way != first}
            waiting = set(dials)
            while waiting:
                done, waiting = await asyncio.wait(waiting, return_when=asyncio.FIRST_COMPLETED)
                for one in filter(_succeeded, done):
                    if (way := dials.pop(one)) != first:
                        self._remember(address, peer_id, way)
                    return one.result()
            return begun.result()
        finally:
            for other in dials:
                _give_up(other)

    def forget(self, address: str, peer_id: str) -> None:
        self._led.pop((address, peer_id), None)

    def _remember(self, address: str, peer_id: str, way: str) -> None:
        self.forget(address, peer_id)
        if way != address:
            self._led[address, peer_id] = (way, loop_time() + REMEMBERED_S)
            if len(self._led) > REMEMBERED_MAX:
                self._led.popitem(last=False)


def _succeeded(dial: asyncio.Future[Connection]) -> bool:
    return dial.done() and not dial.cancelled() and dial.exception() is None


def _give_up(dial: asyncio.Future[Connection]) -> None:
    if _succeeded(dial):
        dial.result().abort("another address of the peer connected first")
    elif not dial.done():
        dial.cancel()
