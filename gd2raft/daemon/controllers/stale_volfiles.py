"""Keeps mounts from the volfiles of a peer that can't follow the pool, because the disk of its
state is full or read-only.

A client that lacks a new brick misses the files that were moved there, and makes them a second
time. So it is hung up on: a mount that runs goes to its next volfile server, a new one fails.
Volumes that have not changed are served on, and so are all while no leader answers.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from typing import Any

import structlog

from gd2raft.core import model
from gd2raft.gluster.volfile_server import is_of_mount, volume_of
from gd2raft.membership import Membership
from gd2raft.peers.peer_client import PeerClient
from gd2raft.sunrpc.backend import CLIENT_GROUP
from gd2raft.sunrpc.server import SunRpcServer
from gd2raft.tasks import Worker

ASK = "revision"
ASK_S, LOOK_EVERY_S = 2.0, 2.0

log = structlog.get_logger("gluster")


class StaleVolfiles(Worker):
    def __init__(self, membership: Membership, peers: PeerClient, server: SunRpcServer) -> None:
        self._membership = membership
        self._peers = peers
        self._server = server
        self._logged: set[str] = set()

    async def answer(
        self, _here: object, volume: model.Volume, _: Mapping[str, Any]
    ) -> dict[str, Any]:
        """The ask: when the volume changed last."""
        return {ASK: self._revision(volume.name)}

    async def withholds(self, key: str) -> bool:
        """Whether who asks for this volfile has to be hung up on."""
        if not is_of_mount(key):
            return False
        self.start()
        return await self._is_stale(volume_of(key))

    async def _run(self) -> None:
        """As long as anything is connected: a peer at rest is not woken for it."""
        while self._server.connected:
            await asyncio.sleep(LOOK_EVERY_S)
            if self._membership.store.status().disk_full:
                await self._hang_up()

    async def _hang_up(self) -> None:
        groups = {client.group for client in self._server.clients()}
        names = [g.removeprefix(CLIENT_GROUP) for g in groups if g.startswith(CLIENT_GROUP)]
        stale = {name for name in names if await self._is_stale(name)}
        self._server.hang_up(lambda key: volume_of(key) in stale)

    async def _is_stale(self, name: str) -> bool:
        status = self._membership.store.status()
        if not status.disk_full or status.leader in ("", self._membership.peer_id):
            self._logged.clear()
            return False
        answered = await self._peers.ask(status.leader, name, ASK, {}, ASK_S)
        if answered.value.get(ASK, 0) <= self._revision(name):
            return False
        if name not in self._logged:
            self._logged.add(name)
            log.warning(
                "the volume has changed, and the disk of this peer's state can't take that: its clients have to use another volfile server",
                volume=name,
            )
        return True

    def _revision(self, name: str) -> int:
        item = self._membership.store.get(model.volume_key(name))
        return item.modified if item else 0
