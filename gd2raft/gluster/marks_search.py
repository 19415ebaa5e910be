"""Reads the whole heal indices of one set, page by page. The bricks need not be running.

Any one file in a backlog can be the one of which too few copies are left, so a sample proves
nothing. The callers judge each page separately, and must handle a search that ends early.
"""

import asyncio
import secrets
from collections.abc import AsyncIterator, Callable, Collection
from dataclasses import dataclass

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.copies.heal_sources import Found, Marks, Version
from gd2raft.core.findings import brick_name
from gd2raft.core.restored_bricks import restored_copies
from gd2raft.core.unknown import Incomplete
from gd2raft.queries.built_in import HEAL_MARKS, MarksWanted
from gd2raft.queries.kind import Sender
from gd2raft.tasks import loop_time

QUERY_S = 12.0
IN_FLIGHT_S = 0.2
"""The time that a write gets to reach all bricks of a disperse set."""

Page = tuple[Found, Found]
"""What the bricks list, and a later reading of those fragments from every brick."""


@dataclass(frozen=True)
class MarksSearch:
    """Searches set `number`. Without `wait`, writes in flight may count as missing data."""

    view: Callable[[], model.View]
    sender: Sender
    volume: model.Volume
    number: int
    wait: bool = True

    async def pages(
        self, deadline: float, ignored: Collection[str] = (), silent: Collection[str] = ()
    ) -> AsyncIterator[Page | Incomplete[None]]:
        """Yield at least one page. Of the `ignored` bricks, only the first page is read.

        The `silent` bricks have just failed to answer, and are not waited for again.
        """
        wanted = MarksWanted(set=self.number, search=secrets.token_hex(8))
        found = await self._read(
            wanted, [brick.id for brick in self._bricks if brick.id not in silent]
        )
        compared: set[tuple[str, Version]] = set()
        while True:
            yield await self.page_of({b: _without(compared, m) for b, m in found.items()})
            left = {b for b, marks in found.items() if marks.more and b not in ignored}
            if not left:
                return
            if loop_time() >= deadline:
                yield self._gap(left, "is too long to be examined in time")
                return
            compared.update(each for marks in found.values() for each in marks.versions.items())
            following = await self._read(wanted, left)
            if failed := left - {brick for brick, marks in following.items() if not marks.lost}:
                yield self._gap(failed, "could not be read to its end")
                return
            found = {b: following.get(b) or replace(m, versions={}) for b, m in found.items()}

    async def page_of(self, first: Found) -> Page:
        """Read from every brick of a disperse set the fragments that any of them has listed."""
        gfids = sorted({gfid for marks in first.values() for gfid in marks.versions})
        if not gfids:
            return first, first
        await asyncio.sleep(IN_FLIGHT_S if self.wait else 0)
        later = await self._read(MarksWanted(set=self.number, gfids=gfids), first)
        # A brick may be able to read these fragments although it could not read its whole index.
        return first, {**later, **{brick: marks for brick, marks in first.items() if marks.lost}}

    @property
    def _bricks(self) -> tuple[model.Brick, ...]:
        return self.volume.subvols[self.number].bricks

    def _gap(self, bricks: Collection[str], what: str) -> Incomplete[None]:
        name = next(brick_name(self.view(), b) for b in self._bricks if b.id in bricks)
        return Incomplete(None, f"the heal backlog of brick {name} {what}")

    async def _read(self, wanted: MarksWanted, bricks: Collection[str]) -> Found:
        chosen = [brick for brick in self._bricks if brick.id in bricks]

        async def of_peer(peer: str) -> Found:
            own: MarksWanted = {**wanted, "bricks": [b.id for b in chosen if b.peer_id == peer]}
            replies = await HEAL_MARKS.send(
                self.sender, self.volume, own, peers=[peer], timeout_s=QUERY_S
            )
            return replies.merged()

        parts = await asyncio.gather(*map(of_peer, sorted({brick.peer_id for brick in chosen})))
        found = {brick: marks for part in parts for brick, marks in part.items()}
        stale = {brick.id for brick, _ in restored_copies.of_volume(self.view(), self.volume)}
        return found | dict.fromkeys(stale & found.keys(), Marks(lost=True, stale=True))


def _without(compared: Collection[tuple[str, Version]], marks: Marks) -> Marks:
    """Leave out the fragments that another brick has listed on an earlier page."""
    return replace(marks, versions=dict(e for e in marks.versions.items() if e not in compared))
