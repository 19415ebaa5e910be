"""Gathers the kept copies of a volume from all of its bricks."""

import asyncio
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.plan import NotFound
from gd2raft.core.wording import listed
from gd2raft.features.kept import items, queries
from gd2raft.features.kept.items import Item, Piece
from gd2raft.features.kept.shelves import BUSY
from gd2raft.queries.kind import Sender


class Catalog(NamedTuple):
    """The items, newest first, and the reason for each brick that could not be read, by id.

    `busy` means that one of those bricks may only need more time.
    """

    items: dict[str, Item]
    unread: dict[str, str]
    busy: bool

    def gaps(self, view: model.View, volume: model.Volume) -> list[str]:
        unread = (brick for brick in volume.bricks() if brick.id in self.unread)
        return [f"brick {brick_name(view, b)} was not read: {self.unread[b.id]}" for b in unread]

    def find(self, view: model.View, volume: model.Volume, wanted: str) -> Item:
        if (item := self.items.get(wanted)) is None:
            gaps = listed(self.gaps(view, volume), 3, "; ")
            message = f"volume {volume.name} has no kept copy {wanted[:40]}"
            raise NotFound(
                f"{message} ({gaps})" if gaps else message,
                hint=f"`gd2 volume kept {volume.name} list` shows the ids",
                code="kept-not-found",
            )
        return item


async def gather(sender: Sender, volume: model.Volume) -> Catalog:
    pieces: list[Piece] = []
    unread: dict[str, str] = {}
    busy: list[str] = []

    async def read(brick: model.Brick) -> None:
        after = ""
        more = True
        while more:
            wanted = queries.Listing(brick.id, after)
            replies = await queries.LIST.send(sender, volume, wanted, peers=[brick.peer_id])
            if (page := replies.values.get(brick.peer_id)) is None:
                unread[brick.id] = replies.failures[brick.peer_id].error
                return
            if page.busy:
                unread[brick.id] = BUSY
                busy.append(brick.id)
            pieces.extend(page.pieces)
            after = page.pieces[-1].key if page.pieces else ""
            more = page.more

    await asyncio.gather(*map(read, volume.bricks()))
    found = sorted(items.grouped(pieces), key=lambda item: (item.path, item.id))
    found.sort(key=lambda item: item.pieces[0].run, reverse=True)
    return Catalog({item.id: item for item in found}, unread, bool(busy))
