"""Starts self-heal for the writes that this peer's bricks missed while its daemon was down.

A client that mounted or switched graphs in that time could not look up the ports of these bricks,
and wrote without them. The self-heal daemons never lost their connections, so they would not notice
before their next periodic crawl (cluster.heal-timeout, ten minutes).
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

from gd2raft.core import model
from gd2raft.daemon.volume_queries import VolumeQueries
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext

CLIENTS_BACK_S = 5.0
"""How long clients get to reconnect. A client looks up a missing port every 3 s."""


class HealAfterRestart:
    def __init__(self, queries: VolumeQueries) -> None:
        self._queries = queries
        self._done = False

    def controller(self) -> Controller:
        # It starts at once, while the only processes are those adopted from the previous daemon.
        return Controller(
            name="self-heal after restart", reconcile=self._reconcile, needs_current_state=False
        )

    async def _reconcile(self, context: FeatureContext) -> float | None:
        if self._done or not context.processes.keys():
            self._done = True  # Self-heal notices a newly started brick without help.
            return None
        await asyncio.sleep(CLIENTS_BACK_S)
        if not context.current:  # No other peer is known to be online yet.
            return 0.0
        for volume, number, peers in _local_subvolumes(context):
            await self._queries.launch_heal(volume, number, peers)
        self._done = True
        return None


def _local_subvolumes(context: FeatureContext) -> Iterator[tuple[model.Volume, int, list[str]]]:
    """Yield the volume, number and peers of each redundant subvolume with a brick on this peer."""
    view, me = context.view(), context.peer_id
    for volume in filter(None, map(view.volume, sorted(view.bricks_of(me).volumes))):
        if volume.state is not model.VolumeState.STARTED or volume.kind == "distribute":
            continue
        for number, subvol in enumerate(volume.subvols):
            if me in (peers := {brick.peer_id for brick in subvol.bricks}):
                yield volume, number, sorted(peers)
