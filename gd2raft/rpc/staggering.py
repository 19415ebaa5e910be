"""Spreads out the calls to many peers with which this one has no connection yet.

A TLS handshake costs the event loop several milliseconds, so fifty at once would delay its votes.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable

INTERVAL_S = 0.005
AT_ONCE = 5
"""The first calls are not delayed, so a small pool never waits."""


async def call_each[Target, T](
    call: Callable[[Target], Awaitable[T]], targets: Iterable[Target]
) -> list[T]:
    """Return the results in the order of the targets. No call waits for another one's reply."""

    async def call_later(position: int, target: Target) -> T:
        if position >= AT_ONCE:
            await asyncio.sleep(position * INTERVAL_S)
        return await call(target)

    calls = [call_later(position, target) for position, target in enumerate(targets)]
    return await asyncio.gather(*calls)
