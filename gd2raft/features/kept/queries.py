"""The queries with which any peer lists, reads and deletes the kept copies on another one."""

import asyncio
import bisect
import contextlib
from collections.abc import Callable, Iterable
from typing import Annotated

import msgspec

from gd2raft.core import model
from gd2raft.core.copies.entries import readable
from gd2raft.feature_context import FeatureContext
from gd2raft.features.kept import brick_files
from gd2raft.features.kept.brick_files import Shelf
from gd2raft.features.kept.items import Node, Piece
from gd2raft.features.kept.removal import Removed
from gd2raft.features.kept.shelves import Shelves, Slow, Unreadable
from gd2raft.features.kept.upkeep import Upkeep
from gd2raft.gluster.diagnostics.query import PeerAction, Query, QueryFailed, VolumeAction
from gd2raft.observe.events import journal
from gd2raft.store.interface import StoreError

DISK_S = 10.0
READ_S = 100.0
PAGE_BYTES = 1 << 20
CHUNK_BYTES = 1 << 20


class Listing(msgspec.Struct, frozen=True):
    """`after` is the key of the last piece of the previous page."""

    brick: str
    after: str = ""


class Pieces(msgspec.Struct, frozen=True):
    """`busy` means that the brick is still being scanned or purged."""

    pieces: list[Piece] = []
    more: bool = False
    busy: bool = False


class Walking(msgspec.Struct, frozen=True):
    brick: str
    path: str
    after: str = ""


class Nodes(msgspec.Struct, frozen=True):
    nodes: list[Node]
    more: bool


class Reading(msgspec.Struct, frozen=True):
    brick: str
    path: str
    offset: Annotated[int, msgspec.Meta(ge=0)]
    size: Annotated[int, msgspec.Meta(gt=0, le=CHUNK_BYTES)]


class Chunk(msgspec.Struct, frozen=True):
    """The data of a range, or the length of a hole that covers it."""

    data: bytes = b""
    hole: int = 0


class Purging(msgspec.Struct, frozen=True):
    brick: str
    items: list[str]


class Purged(msgspec.Struct, frozen=True):
    """`removed` is None if the brick's peer is still deleting."""

    removed: Removed | None = None


def _brick(context: FeatureContext, volume: model.Volume, wanted: str) -> model.Brick:
    for brick in context.bricks(volume):
        if brick.id == wanted:
            return brick
    raise QueryFailed("the brick no longer belongs to the volume")


def _page[T](values: Iterable[T]) -> tuple[list[T], bool]:
    """Return the first values that fit into a reply, and whether there may be more."""
    page = []
    size = 0
    for value in values:
        page.append(value)
        if (size := size + len(msgspec.json.encode(value))) > PAGE_BYTES:
            return page, True
    return page, False


async def _list(context: FeatureContext, volume: model.Volume, wanted: Listing) -> Pieces:
    brick = _brick(context, volume, wanted.brick)
    shelves = context.instance(Shelves)
    try:
        found = await shelves.scan(volume, brick, DISK_S, recent=bool(wanted.after))
    except Slow:
        return Pieces([], busy=True)
    except Unreadable as error:
        raise QueryFailed(str(error)) from error
    if not wanted.after:  # Someone may have deleted files by hand.
        context.instance(Upkeep).measure_soon(volume, brick if found else None)
    start = bisect.bisect_right(found, wanted.after, key=lambda each: each.piece.key)
    return Pieces(*_page(each.piece for each in found[start:]))


async def _on_file[T](
    context: FeatureContext, volume: model.Volume, at: Walking | Reading, job: Callable[[Shelf], T]
) -> T:
    try:
        brick = _brick(context, volume, at.brick)
        return await context.instance(Shelves).work(volume, brick, job, READ_S)
    except Unreadable as error:
        raise QueryFailed(f"cannot read the kept file {readable(at.path)}: {error}") from error


async def _walk(context: FeatureContext, volume: model.Volume, at: Walking) -> Nodes:
    def job(shelf: Shelf) -> Nodes:
        return Nodes(*_page(brick_files.walk(shelf, at.path, at.after)))

    return await _on_file(context, volume, at, job)


async def _read(context: FeatureContext, volume: model.Volume, at: Reading) -> Chunk:
    def job(shelf: Shelf) -> Chunk:
        found = brick_files.read(shelf, at.path, at.offset, at.size)
        return Chunk(hole=found) if isinstance(found, int) else Chunk(found)

    return await _on_file(context, volume, at, job)


async def _purge(context: FeatureContext, volume: model.Volume, wanted: Purging) -> Purged:
    brick = _brick(context, volume, wanted.brick)
    shelves = context.instance(Shelves)
    items = set(wanted.items)
    doomed = None
    try:
        doomed = [f for f in await shelves.scan(volume, brick, DISK_S) if f.piece.item in items]
        return Purged(await shelves.remove(volume, brick, doomed, DISK_S))
    except Unreadable as error:
        if doomed and isinstance(error, Slow) and error.started:
            return Purged()
        raise QueryFailed(str(error)) from error
    finally:
        # Health should be right when the command returns, but that needs a quorum.
        if context.current:
            with contextlib.suppress(TimeoutError, Unreadable, StoreError):
                await asyncio.wait_for(context.instance(Upkeep).measure(volume, brick), 2.0)
        context.instance(Upkeep).measure_soon(volume)


LIST = Query("kept-list", _list, Listing, members_only=True)
WALK = Query("kept-walk", _walk, Walking, members_only=True)
READ = Query("kept-read", _read, Reading, members_only=True)
PURGE = VolumeAction("kept-purge", _purge, Purging)
RECORD = PeerAction("kept-record", journal.record, journal.Event)
ALL = (LIST, WALK, READ, PURGE, RECORD)
