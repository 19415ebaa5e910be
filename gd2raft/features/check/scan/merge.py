"""Lists several bricks in step, so that memory does not grow with the number of files."""

import asyncio
import bisect
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from gd2raft.core.copies.entries import Entry, position
from gd2raft.features.check.scan.requests import ListPage, Page


class Window[B](
    NamedTuple,
):
    """All entries of each brick in a range of paths. `end` is its last path, or "" for the last."""

    entries: dict[B, list[Entry]]
    end: str
    fraction: float


async def windows[B](
    read: Callable[[B, ListPage], Awaitable[Page]], bricks: Sequence[B], start: ListPage
) -> AsyncIterator[Window[B]]:
    pages = dict.fromkeys(bricks, Page(more=True))
    cursors = dict.fromkeys(bricks, start.after)
    waiting: dict[B, list[Entry]] = {brick: [] for brick in bricks}

    async def refill(brick: B) -> None:
        wanted = replace(start, after=cursors[brick])
        page = await read(brick, wanted)
        pages[brick] = page
        waiting[brick] = page.entries
        cursors[brick] = page.entries[-1].path if page.entries else ""

    while True:
        await all_of(refill(brick) for brick in bricks if pages[brick].more and not waiting[brick])
        end = min((cursors[b] for b in bricks if pages[b].more), key=position, default="")
        taken = {}
        for brick, entries in waiting.items():
            count = len(entries)
            if end:
                count = bisect.bisect(entries, position(end), key=lambda e: position(e.path))
            taken[brick] = entries[:count]
            waiting[brick] = entries[count:]
        yield Window(taken, end, min((page.fraction for page in pages.values()), default=1.0))
        if not end:
            return


async def all_of[T](work: Iterable[Awaitable[T]]) -> list[T]:
    """Await everything in parallel. A failure is raised only after the rest has finished."""
    values = []
    for result in await asyncio.gather(*work, return_exceptions=True):
        if isinstance(result, BaseException):
            raise result
        values.append(result)
    return values
