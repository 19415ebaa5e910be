"""Starts self-heal for the writes that this peer's bricks missed while its daemon was down.

A client that mounted or got a new graph meanwhile could not ask for their ports, and wrote without
them. The self-heal daemons never lost their connections, so they would look only at their next
round (cluster.heal-timeout, ten minutes).
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

from gd2raft.core import model
from gd2raft.daemon.volume_queries import VolumeQueries
from gd2raft.membership import Membership
from gd2raft.process import ProcessManager
from gd2raft.tasks import Worker

CLIENTS_BACK_S = 5.0
"""A client asks for a port every 3 s."""


class MissedWrites(Worker):
    def __init__(
        self, membership: Membership, processes: ProcessManager, queries: VolumeQueries
    ) -> None:
        self._processes = processes
        self._membership = membership
        self._queries = queries

    async def _run(self) -> None:
        if not self._processes.keys():  # none was adopted; self-heal sees a brick that starts
            return
        await asyncio.sleep(CLIENTS_BACK_S)
        while not self._membership.current:  # noqa: ASYNC110  (until then nobody is seen online)
            await asyncio.sleep(CLIENTS_BACK_S)
        for volume, number, peers in self._own_sets():
            await self._queries.launch_heal(volume, number, peers)

    def _own_sets(self) -> Iterator[tuple[model.Volume, int, list[str]]]:
        """Those with a brick here that can be healed: volume, number of the set, its peers."""
        view, me = self._membership.view(), self._membership.peer_id
        for volume in filter(None, map(view.volume, sorted(view.bricks_of(me).volumes))):
            if volume.state is not model.VolumeState.STARTED or volume.kind == "distribute":
                continue
            for number, subvol in enumerate(volume.subvols):
                if me in (peers := {brick.peer_id for brick in subvol.bricks}):
                    yield volume, number, sorted(peers)
