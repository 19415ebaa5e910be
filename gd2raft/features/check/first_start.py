"""Starts the first check of a volume that was created over existing files.

Self-heal does not copy a file before a client has used it. Until a repair adopts such files, each
of them has one copy, and only a check makes health say so.
"""

import asyncio
import contextlib
import itertools
import os
import time

from gd2raft.brick.tree import gfid_of
from gd2raft.core import model
from gd2raft.core.plan import CommandError
from gd2raft.core.volumes.brick_layout import is_internal
from gd2raft.extension.controller import Key, KeyedController
from gd2raft.feature_context import FeatureContext
from gd2raft.features.check import commands, records

SETTLE_S = 30.0
COMMAND_S = 60.0
DISK_S = 30.0
NAMES_MAX = 1000


class FirstStart:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._due: dict[Key, float] = {}
        self._done: set[Key] = set()
        self._starting = asyncio.Lock()

    async def reconcile(self, key: Key) -> float | None:
        context = self._context
        now = time.monotonic()
        if key in self._done:
            return None
        if (left_s := self._due.setdefault(key, now + SETTLE_S) - now) > 0:
            return left_s
        reads = (
            context.disks.run(brick.path, _has_foreign_files, brick.path, timeout_s=DISK_S)
            for brick in _unchecked(context, key.subject)[key]
        )
        try:
            if any(await asyncio.gather(*reads)):
                async with self._starting:
                    request = commands.VolumeCheck(volume=key.subject)
                    await context.run_command(commands.CHECK.name, request, COMMAND_S)
        except CommandError, TimeoutError:
            return SETTLE_S
        self._done.add(key)
        return None

    def forget(self, key: Key) -> None:
        self._due.pop(key, None)
        self._done.discard(key)


def _unchecked(context: FeatureContext, name: str) -> dict[Key, list[model.Brick]]:
    """Return this peer's bricks of a started, redundant volume that has never been checked."""
    volume = context.view().volume(name)
    if not volume or volume.state is not model.VolumeState.STARTED or volume.kind == "distribute":
        return {}
    bricks = [] if records.run_of(context.view(), name) else context.bricks(volume)
    return {Key(name, version=volume.id): bricks} if bricks else {}


def _has_foreign_files(brick: str) -> bool:
    with contextlib.suppress(OSError), os.scandir(brick) as found:
        entries = (e for e in itertools.islice(found, NAMES_MAX) if not is_internal(e.name))
        return not all(gfid_of(os.fsencode(entry.path)) for entry in entries)
    return False


CONTROLLER = KeyedController(
    name="check after the first start",
    keys=_unchecked,
    reconcile=lambda context, key: context.instance(FirstStart).reconcile(key),
    watches_own_volumes=True,
    forget=lambda context, key: context.instance(FirstStart).forget(key),
)
