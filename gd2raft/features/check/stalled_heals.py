"""Finds the files that self-heal fails on for any reason, so that health can name them.

GlusterFS only logs such a failure, and tries again after ten minutes. While a brick's index does not
shrink, this controller starts passes of self-heal and counts those that each entry survives.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import os
import random
import time
import uuid
from collections import Counter

from gd2raft.brick import heal_index, interrupted_writes, marks
from gd2raft.brick.tree import GFID, Tree, gfid_of
from gd2raft.core import model
from gd2raft.core.copies.entries import readable, shard_of
from gd2raft.core.kv import Event
from gd2raft.core.monitoring import conditions
from gd2raft.core.volumes import heal_blockers, heal_progress
from gd2raft.core.volumes.brick_layout import INDEX
from gd2raft.core.volumes.heal_progress import Listed, Progress, Reading
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.core.wording import some
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.check import records
from gd2raft.observe.stalled_files import StalledFiles
from gd2raft.queries.built_in import HEAL_LAUNCH, HEAL_STATISTICS, HealWanted, Nothing

INTERVAL_S = 10.0
"""All passes together must outlast the locks of a dead client, which expire after 42 seconds."""
RETRY_S, DISK_S, JITTER_S = 60.0, 20.0, 1.0
ENTRIES_MAX, NAMES_MAX, NAME_CHARS_MAX = 1000, 3, 200
HEALING = ("HEAL_PENDING", conditions.WRITES_INTERRUPTED)


class StalledHeals:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._progress: dict[str, Progress] = {}
        self._launched_at: dict[str, float] = {}
        self._read_at = 0.0

    async def reconcile(self) -> float | None:
        pending = self._pending()
        paths = {brick.path for _, brick in pending}
        self._progress = {path: self._progress.get(path, Progress()) for path in paths}
        self._launched_at = {path: at for path, at in self._launched_at.items() if path in paths}
        files = self._context.instance(StalledFiles)
        names = {path: text for path, text in files.names.items() if path in paths}
        if pending and time.monotonic() >= self._read_at + INTERVAL_S:
            since, self._read_at = self._read_at, time.monotonic()
            for volume, brick in pending:
                with contextlib.suppress(OSError):  # Health reports a disk that fails or hangs.
                    names[brick.path] = await self._watch(volume, brick, since)
        files.report({path: text for path, text in names.items() if text})
        # The passes of two peers can each get one of a file's locks, and then both skip the file.
        left_s = max(0.0, self._read_at + INTERVAL_S - time.monotonic())
        return left_s + random.uniform(0, JITTER_S) if pending else None

    def _pending(self) -> list[tuple[model.Volume, model.Brick]]:
        """Return this peer's bricks that wait for self-heal without any known obstacle."""
        view, found = self._context.view(), []
        for condition in conditions.stored(view, self._context.peer_id).found:
            volume = view.volume(condition.volume) if condition.code in HEALING else None
            for subvol in volume.subvols if volume else ():
                brick = next((b for b in subvol.bricks if b.id == condition.brick), None)
                if volume and brick and heal_blockers.can_heal(view, volume, subvol):
                    found.append((volume, brick))
        return found

    async def _watch(self, volume: model.Volume, brick: model.Brick, since: float) -> str:
        """Read the index, start the next pass, and return the names of the stalled files."""
        number = next(n for n, subvol in enumerate(volume.subvols) if brick in subvol.bricks)
        launched_at, dispersed = self._launched_at.get(brick.path, 0.0), volume.kind == "disperse"
        passed = launched_at > since and (dispersed or await self._is_idle(volume, number))
        pid = self._context.processes.status(brick.path).pid
        async with asyncio.timeout(DISK_S):
            reading = await asyncio.to_thread(_read, volume, brick, pid)
        progress = self._progress[brick.path] = heal_progress.advance(
            self._progress[brick.path], reading, passed=passed, sequential=dispersed
        )
        undecided = len(progress.passes) > len(progress.stalled)
        due = undecided or (progress.stalled and time.monotonic() > launched_at + RETRY_S)
        if due and not self._has_doubtful_fragments(volume):
            wanted = HealWanted(type="index", sets={brick.peer_id: [number]})
            if (
                await HEAL_LAUNCH.send(self._context, volume, wanted, peers=[brick.peer_id])
            ).values:
                self._launched_at[brick.path] = time.monotonic()
        if not progress.stalled:
            return ""
        async with asyncio.timeout(DISK_S):
            return await asyncio.to_thread(_names, brick.path, progress.stalled)

    async def _is_idle(self, volume: model.Volume, number: int) -> bool:
        """Return whether all self-heal daemons of a replica set have finished their passes."""
        bricks = volume.subvols[number].bricks
        peers = sorted({brick.peer_id for brick in bricks})
        replies = await HEAL_STATISTICS.send(self._context, volume, Nothing(), peers=peers)
        found = replies.merged()
        crawls = (crawl for b in bricks for crawl in found.get(b.id, {}).get("crawls", ()))
        return not replies.failures and all(crawl["in-progress"] != "1" for crawl in crawls)

    def _has_doubtful_fragments(self, volume: model.Volume) -> bool:
        """Return whether a pass could rebuild fragments that a repair would verify first."""
        run = records.run_of(self._context.view(), volume.name)
        if run is None or volume.kind != "disperse":
            return False
        return run.is_running or bool({"size", "missing"}.intersection(run.standing.counts))


def _read(volume: model.Volume, brick: model.Brick, pid: int) -> Reading:
    members = heal_index.members_of(volume, brick)
    listed = heal_index.pending(brick.path, members)
    gfids, opened = list(itertools.islice(listed, ENTRIES_MAX)), _open_gfids(pid)
    further, files = sum(1 for _ in listed), {}
    gfids += [gfid for gfid in opened if os.path.lexists(f"{brick.path}/{INDEX}/{gfid}")]
    for gfid in gfids or interrupted_writes.find(brick.path, members, running=True):
        with contextlib.suppress(FileNotFoundError):
            status = os.lstat(file := os.fsencode(heal_index.file_of(brick.path, gfid)))
            dirty = marks.fragment_dirty(file)
            stamp = status.st_mtime_ns, status.st_size
            files[gfid] = Listed(stamp, gfid in opened, max(dirty) > 1)
    return Reading(files, further)


def _open_gfids(pid: int) -> set[str]:
    """Return the gfids of the files that clients or self-heal have open on a brick process."""
    found = Counter({ROOT_GFID: -1})  # The brick itself keeps its root open.
    for number in os.listdir(f"/proc/{pid}/fd"):
        with contextlib.suppress(OSError, ValueError):
            found[str(uuid.UUID(bytes=os.getxattr(f"/proc/{pid}/fd/{number}", GFID)))] += 1
    return set(+found)


def _names(brick: str, gfids: list[str]) -> str:
    with contextlib.closing(Tree(brick)) as tree:
        names = [_name(tree, gfid)[:NAME_CHARS_MAX] for gfid in gfids[:NAMES_MAX]]
    return some([*names, *gfids[NAMES_MAX:]], NAMES_MAX)


def _name(tree: Tree, gfid: str) -> str:
    """Return a file's path. For a shard, that is the user's file if this brick knows it."""
    try:
        handle = tree.handle(gfid)
        paths = tree.names_of(handle) if gfid_of(handle) else [tree.directory_path(gfid) or ""]
    except OSError:
        paths = []
    path = next(iter(paths), "")
    if shard := shard_of(path):
        return f"{_name(tree, shard[0])} (shard {shard[1]})"
    return readable(path) or f"<gfid:{gfid}>"


def _is_relevant(context: FeatureContext, event: Event) -> bool:
    own = conditions.stored(context.view(), context.peer_id).found
    healing = any(condition.code in HEALING for condition in own)
    return healing or event.key == conditions.key_of(context.peer_id)


CONTROLLER = Controller(
    name="search for stalled heals",
    reconcile=lambda context: context.instance(StalledHeals).reconcile(),
    watches=(conditions.FOUND,),
    watches_own_volumes=True,
    is_relevant=_is_relevant,
)
