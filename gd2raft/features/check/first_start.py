"""Starts the first check of a volume that was created over existing files.

Self-heal does not copy a file before a client has used it. Until a repair adopts such files, each
of them has one copy, and only a check makes health say so.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import os
import time

from gd2raft.brick.tree import gfid_of
from gd2raft.core.plan import CommandError
from gd2raft.core.volumes.brick_layout import is_internal
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.check import commands, records

SETTLE_S, COMMAND_S, DISK_S = 30.0, 60.0, 30.0
NAMES_MAX = 1000


class FirstStart:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._due: dict[str, float] = {}
        self._done: set[str] = set()

    async def reconcile(self) -> float | None:
        context, now = self._context, time.monotonic()
        volumes = [v for v in context.started_volumes() if v.kind != "distribute"]
        self._done.intersection_update(volume.id for volume in volumes)
        unchecked = [
            v
            for v in volumes
            if v.id not in self._done and not records.run_of(context.view(), v.name)
        ]
        self._due = {volume.id: self._due.get(volume.id, now + SETTLE_S) for volume in unchecked}
        for volume in (each for each in unchecked if self._due[each.id] <= now):
            with contextlib.suppress(CommandError, TimeoutError):
                reads = (
                    context.disks.run(b.path, _has_foreign_files, b.path, timeout_s=DISK_S)
                    for b in context.bricks(volume)
                )
                if any(await asyncio.gather(*reads)):
                    await context.run_command(
                        commands.CHECK.name, commands.VolumeCheck(volume=volume.name), COMMAND_S
                    )
                self._done.add(volume.id)
        return SETTLE_S if self._due.keys() - self._done else None


def _has_foreign_files(brick: str) -> bool:
    with contextlib.suppress(OSError), os.scandir(brick) as found:
        entries = (e for e in itertools.islice(found, NAMES_MAX) if not is_internal(e.name))
        return not all(gfid_of(os.fsencode(entry.path)) for entry in entries)
    return False


CONTROLLER = Controller(
    name="check after the first start",
    reconcile=lambda context: context.instance(FirstStart).reconcile(),
    watches_own_volumes=True,
)
