"""Has self-heal remove the hidden names that it leaves on a brick which missed a rename or deletion.

Self-heal moves the old name into a hidden directory. Only that brick's own self-heal daemon empties
it, after its next pass, which may be ten minutes later. Until then, a lookup of the gfid fails once
the file is deleted, which stops geo-replication. If the brick misses a second rename, moving the
name onto its own hidden link does nothing, and the old name returns to all replicas.
"""

from __future__ import annotations

import asyncio
import contextlib
import os

from gd2raft.core import model
from gd2raft.core.volumes import heal_blockers
from gd2raft.core.volumes.brick_layout import HEAL_DIRECTORY
from gd2raft.feature_context import FeatureContext
from gd2raft.queries.built_in import HEAL_LAUNCH, HealWanted
from gd2raft.tasks import wait_event

FIRST_S, INTERVAL_S_MAX = 1.0, 60.0
"""The interval doubles while names remain, because a heal that is still running needs them."""


def directory_of(volume: model.Volume, brick: model.Brick) -> str:
    """Return the hidden directory, or "" if this kind of volume has none."""
    return f"{brick.path}/{HEAL_DIRECTORY}{volume.id}" if volume.kind == "replicate" else ""


def has_names(directory: str) -> bool:
    with contextlib.suppress(OSError), os.scandir(directory) as entries:
        return any(entries)
    return False


class HealLeftovers:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._bricks: list[tuple[model.Volume, model.Brick]] = []
        self._changed = asyncio.Event()

    def watch(self, bricks: list[tuple[model.Volume, model.Brick]]) -> None:
        """Set the bricks of this peer that have hidden names."""
        if bricks != self._bricks:
            self._bricks = bricks
            self._changed.set()

    async def run(self) -> None:
        interval_s = FIRST_S
        while True:
            changed = await wait_event(self._changed, interval_s if self._bricks else None)
            self._changed.clear()
            interval_s = FIRST_S if changed else min(2 * interval_s, INTERVAL_S_MAX)
            for volume, brick in self._bricks:
                await self._start_pass(volume, brick)

    async def _start_pass(self, volume: model.Volume, brick: model.Brick) -> None:
        number = next(n for n, subvol in enumerate(volume.subvols) if brick in subvol.bricks)
        if heal_blockers.can_heal(self._context.view(), volume, volume.subvols[number]):
            wanted = HealWanted(type="index", sets={brick.peer_id: [number]})
            await HEAL_LAUNCH.send(self._context, volume, wanted, peers=[brick.peer_id])
