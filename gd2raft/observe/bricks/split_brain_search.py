"""Finds files in split-brain by comparing the marks on their copies.

GlusterFS reports a split-brain in a datagram, and only when it has locked the file. If the crawls of
two bricks each get one lock, both skip the file for ten minutes. This search needs no lock and no
self-heal daemon, and it changes nothing. Split-brains of directories are left to GlusterFS.
"""

import asyncio
import contextlib
import os
import re
import stat
import uuid
from collections.abc import Callable, Mapping, Sequence

import msgspec

from gd2raft.brick import heal_index, marks
from gd2raft.core import model
from gd2raft.core.monitoring.conditions import lost_bricks
from gd2raft.core.restored_bricks import restored_copies
from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.feature_context import FeatureContext
from gd2raft.process.disk_calls import DISKS, Budget
from gd2raft.queries.kind import QueryKind
from gd2raft.tasks import loop_time, wait_event

ASK_S = 10.0
FIRST_S, INTERVAL_S_MAX = 2.0, 60.0
"""The interval doubles for as long as files are pending heal."""
PAGE_FILES, ROUND_S = 1000, 2.0
"""A round examines pages of a brick's index for this long, and the next round continues there."""
LISTING = Budget("split-brain search", 1)
_GFID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")

Blame = tuple[frozenset[str], frozenset[str]]
"""The ids of the bricks that a copy marks as lacking its data, and as lacking its metadata."""
Pending = tuple[model.Volume, model.Brick]
"""A brick of this peer that has files pending heal."""


class FileMarksQuery(msgspec.Struct, frozen=True):
    subvolume: int
    gfids: list[uuid.UUID]


class FileMarks(msgspec.Struct, frozen=True):
    """The marks of the wanted files, by brick id and gfid. Missing files are left out."""

    bricks: dict[str, dict[str, Blame]]


QUERY = QueryKind("file-marks", FileMarksQuery, FileMarks)


def is_split(copies: Mapping[str, Blame]) -> bool:
    """Return whether every copy of a file is blamed, so that self-heal has no source.

    As in GlusterFS, a copy that blames itself cannot blame others.
    """
    for kind in (0, 1):
        credible = (blame[kind] for brick, blame in copies.items() if brick not in blame[kind])
        if frozenset[str]().union(*credible) >= copies.keys():
            return True
    return False


async def answer(
    context: FeatureContext, volume: model.Volume, wanted: FileMarksQuery
) -> FileMarks:
    """Read the marks of the wanted files from this peer's bricks."""
    bricks = volume.subvols[wanted.subvolume].bricks
    names = {volume.pending_name(brick): brick.id for brick in bricks}
    return FileMarks(
        {
            brick.id: await DISKS.run(
                brick.path, _read, brick.path, wanted.gfids, names, timeout_s=ASK_S
            )
            for brick in bricks
            if brick.peer_id == context.peer_id
        }
    )


def _read(path: str, gfids: Sequence[uuid.UUID], names: Mapping[str, str]) -> dict[str, Blame]:
    found = {}
    for gfid in map(str, gfids):
        file = f"{path}/{handle_of(gfid)}"
        with contextlib.suppress(OSError):
            if not stat.S_ISREG(os.lstat(file).st_mode):
                continue
            counts = {names[name]: n[:2] for name, n in marks.read(file).items() if name in names}
            found[gfid] = (
                frozenset(brick for brick, (data, _) in counts.items() if data),
                frozenset(brick for brick, (_, metadata) in counts.items() if metadata),
            )
    return found


def _indexed(path: str) -> list[str]:
    """Leave out whatever another program has put into the index."""
    return list(filter(_GFID.fullmatch, heal_index.listed(path)))


class SplitBrainSearch:
    """Searches while files are pending heal, and calls `on_change` when `found` changes."""

    def __init__(self, context: FeatureContext, on_change: Callable[[], None]) -> None:
        self.found: dict[str, frozenset[str]] = {}  # Gfids by the path of a brick.
        self._context = context
        self._on_change = on_change
        self._paths: frozenset[str] = frozenset()
        self._unexamined: dict[str, list[str]] = {}
        self._wake = asyncio.Event()

    def watch(self, paths: frozenset[str]) -> None:
        """Set the bricks that have files pending heal."""
        if paths != self._paths:
            self._paths = paths
            self.found = {path: self.found[path] for path in self.found.keys() & paths}
            self._unexamined = {p: left for p, left in self._unexamined.items() if p in paths}
            self._wake.set()

    async def run(self, pending: Callable[[], Sequence[Pending]]) -> None:
        interval_s = FIRST_S
        while True:
            await wait_event(self._wake, interval_s if self._paths else None)
            interval_s = FIRST_S if self._wake.is_set() else min(2 * interval_s, INTERVAL_S_MAX)
            self._wake.clear()
            await asyncio.sleep(FIRST_S)  # Self-heal repairs most files sooner.
            for volume, brick in pending():
                with contextlib.suppress(OSError):  # Health reports a disk that fails or hangs.
                    await self.advance(volume, brick)

    async def advance(self, volume: model.Volume, brick: model.Brick) -> None:
        """Examine the files that were in split-brain before, and then the next ones in the index."""
        path, deadline = brick.path, loop_time() + ROUND_S
        known = self.found.get(path, frozenset())
        if (found := await self._search(volume, brick, sorted(known))) is None:
            return
        if not (left := self._unexamined.get(path)):
            left = await DISKS.run(path, _indexed, path, timeout_s=ASK_S, budget=LISTING)
            self._unexamined[path] = left
        while left and len(found) < PAGE_FILES:
            if (more := await self._search(volume, brick, left[-PAGE_FILES:])) is None:
                break
            found |= more
            del left[-PAGE_FILES:]
            if loop_time() >= deadline:
                break
        if found != known:
            self.found[path] = found
            self._on_change()

    async def _search(
        self, volume: model.Volume, brick: model.Brick, gfids: Sequence[str]
    ) -> frozenset[str] | None:
        """Return the gfids that are in split-brain, or None if a copy cannot be examined."""
        number, subvol = next((n, s) for n, s in enumerate(volume.subvols) if brick in s.bricks)
        view = self._context.view()
        if subvol.type is not model.SubvolumeType.REPLICATE or lost_bricks(view, subvol.bricks):
            return None
        if any(restored_copies.find(view, each) is not None for each in subvol.bricks):
            return None  # The marks of a rolled-back brick describe the past.
        if not gfids:
            return frozenset()
        peers = sorted({each.peer_id for each in subvol.bricks})
        wanted = FileMarksQuery(number, [uuid.UUID(gfid) for gfid in gfids])
        replies = await QUERY.send(self._context, volume, wanted, peers=peers, timeout_s=ASK_S)
        if replies.failures:
            return None
        marks: dict[str, dict[str, Blame]] = {}
        for reply in replies.values.values():
            marks |= reply.bricks
        everywhere = (g for g in gfids if all(g in marks.get(b.id, ()) for b in subvol.bricks))
        return frozenset(g for g in everywhere if is_split({b: marks[b][g] for b in marks}))
