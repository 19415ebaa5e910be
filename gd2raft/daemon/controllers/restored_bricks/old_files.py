"""Looks after the files that refills have set aside on this peer's bricks.

If a refill does not fit beside them, the brick stays offline while the files that equal a current
copy are deleted. The others can be last copies, so health names them until they are purged.
"""

import asyncio
import os
import stat
from collections.abc import AsyncIterator

import structlog
from msgspec.structs import replace

from gd2raft.brick import set_aside
from gd2raft.commands import stale_copies
from gd2raft.core import model
from gd2raft.core.copies import content_comparison, new_copies
from gd2raft.core.copies.content_comparison import Readings, Span
from gd2raft.core.copies.copy_comparison import Listing, Member
from gd2raft.core.restored_bricks import restored_copies
from gd2raft.core.restored_bricks.restored_copies import OldFiles
from gd2raft.daemon.controllers.restored_bricks import publication
from gd2raft.extension.controller import Key, KeyedController
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.restored_bricks.local_brick import LocalBrick
from gd2raft.gluster.restored_bricks.start_check import StartCheck
from gd2raft.steps import brick_aside, brick_compare
from gd2raft.tasks import loop_time

LOOK_S = 5.0
"""An administrator may delete the files by hand, which health shows after this time."""
DISK_S = 10.0
RETRY_S = 1.0
PATIENCE_S = 60.0
"""If nothing can be compared for this long, the brick starts without more room."""

log = structlog.get_logger("generations")


class NoProof(Exception):
    """Too few bricks answer."""


class Measured(dict[Key, list[str]]):
    """The directories that each brick had when it was last measured."""

    def __init__(self, _: FeatureContext) -> None:
        super().__init__()


class RoomMaker:
    """Deletes those files in the directory of one refill that equal a current copy."""

    def __init__(self, context: FeatureContext, local: LocalBrick, directory: str) -> None:
        self._context = context
        self._local = local
        self._directory = directory
        self._fragments = local.volume.subvol_of(local.brick).data_count
        own = stale_copies.member_of(context.view(), local.volume, local.brick, returning=True)
        self._own = replace(own, path=directory)

    async def delete_equal_files(self) -> None:
        """Raises NoProof and OSError."""
        async for files in self._pages():
            while files:
                files = await self._advance(files)

    async def _pages(self) -> AsyncIterator[list[Span]]:
        after = "/"
        while True:
            (page,) = (await self._ask([], after=after, walk=self._directory)).values()
            yield [
                Span(path, entry.gfid, 0, entry.size)
                for path, entry in page.entries.items()
                if entry.kind == stat.S_IFREG and entry.size and entry.gfid
            ]
            if not page.more:
                return
            after = next(reversed(page.entries))

    async def _advance(self, files: list[Span]) -> list[Span]:
        """Read the next parts of some files, and return what is left to read."""
        spans = content_comparison.next_spans(files)
        found = await self._ask(self._sources(), spans=spans)
        equal = []
        rests = []
        for number, (file, span) in enumerate(zip(files, spans, strict=False)):
            readings = {member: listing.readings[number] for member, listing in found.items()}
            if not is_equal(readings, self._own, self._fragments):
                continue
            if rest := content_comparison.rest_of(file, span, readings):
                rests.append(rest)
            else:
                equal.append(file.path)
        if equal:
            place = self._local.brick.path
            await self._context.disks.run(place, set_aside.delete_files, self._directory, equal)
        return rests + files[len(spans) :]

    def _sources(self) -> list[Member]:
        view = self._context.view()
        volume = self._local.volume
        unfilled = set(new_copies.unfilled(view, volume.name)) - new_copies.compared(view, volume)
        sources = []
        for brick in self._local.witnesses:
            is_doubtful = (
                brick.reset or brick.index in unfilled or restored_copies.find(view, brick)
            )
            if brick.type is model.BrickType.BRICK and not is_doubtful:
                sources.append(stale_copies.member_of(view, volume, brick, returning=False))
        if len(sources) < self._fragments:
            raise NoProof
        return sources

    async def _ask(self, sources: list[Member], **wanted: object) -> dict[Member, Listing]:
        needed = 1 + self._fragments if sources else 1
        deadline = loop_time() + PATIENCE_S
        while loop_time() < deadline:
            found, _ = await brick_compare.listings(self._context, [self._own, *sources], **wanted)
            if self._own in found and len(found) >= needed:
                return dict(found)
            place = self._local.brick.path
            if self._directory not in await self._context.disks.run(
                place, set_aside.directories, place
            ):
                break  # It has been purged.
            await asyncio.sleep(RETRY_S)
        raise NoProof


def is_equal(readings: Readings, own: Member, fragments: int) -> bool:
    """Return whether all other bricks have the same file, with the same bytes in a span."""
    files = set()
    for reading in readings.values():
        # Self-heal does not copy a file that has lost its name.
        if (entry := reading.entry) is None or not reading.is_named:
            return False
        files.add((entry.gfid, entry.size, entry.version, entry.attributes))
    if len(files) > 1:
        return False
    if own.fragment is not None:
        return content_comparison.fragment_fits(readings, own, fragments) is True
    others = [reading for member, reading in readings.items() if member != own]
    return bool(others) and all(content_comparison.are_equal(readings[own], o) for o in others)


async def _make_room(context: FeatureContext, local: LocalBrick) -> None:
    path = local.brick.path
    try:
        for directory in await context.disks.run(path, set_aside.directories, path):
            await RoomMaker(context, local, directory).delete_equal_files()
    except NoProof:
        log.warning("cannot compare a brick's old files with a current copy", brick=path)
    except OSError as error:
        log.warning("cannot delete a brick's old files", brick=path, error=str(error))
    await context.disks.run(path, set_aside.end_asking_for_room, path)
    local.awaits_room = False
    context.processes.retry([path])


async def _reconcile(context: FeatureContext, key: Key) -> float | None:
    path = key.part
    if (local := context.instance(StartCheck).bricks.at(path)) is None:
        return None
    measured = context.instance(Measured)
    try:
        if not await context.disks.run(path, os.path.isdir, f"{path}/.glusterfs", timeout_s=DISK_S):
            return DISK_S  # Its disk is not mounted yet.
        if await local.needs_room():
            await _make_room(context, local)
        found = await context.disks.run(path, set_aside.directories, path, timeout_s=DISK_S)
        if measured.get(key) != found:
            old = await context.disks.run(path, set_aside.measure, path, local.volume.name)
            local.old_files = old if found else OldFiles()
            measured[key] = found
            context.wake(publication.NAME)
        await context.disks.run(path, set_aside.delete_given_up, path)
    except OSError:  # Health reports a disk that fails or hangs.
        return DISK_S
    return LOOK_S if found else None


def _keys(context: FeatureContext, name: str) -> list[Key]:
    """Return the bricks that can have been refilled, because they have begun a new epoch."""
    if (volume := context.view().volume(name)) is None:
        return []
    return [Key(name, brick.path, brick.epoch) for brick in context.bricks(volume) if brick.epoch]


def _forget(context: FeatureContext, key: Key) -> None:
    context.instance(Measured).pop(key, None)


CONTROLLER = KeyedController(
    name=brick_aside.CONTROLLER_NAME,
    keys=_keys,
    reconcile=_reconcile,
    watches_own_volumes=True,
    forget=_forget,
    needs_current_state=False,
)
