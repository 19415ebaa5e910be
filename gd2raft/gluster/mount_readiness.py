"""Clients that mount while the machines or the volume are starting get the volfile once their mount
can succeed.

After a power cut the first machine is up before the others, and mounts from itself: a client that
finds too few bricks gives up within a second, and its mount stays failed until somebody comes. It
must not know how a volfile is made.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Sequence

import structlog

from gd2raft.core import model
from gd2raft.core.addresses import host_of, port_of
from gd2raft.core.volumes.availability import mountable
from gd2raft.gluster.brick_readiness import AGAIN_S, ASK_S
from gd2raft.membership import Membership
from gd2raft.store.interface import StoreError
from gd2raft.sunrpc.portmap import port_of_brick

STARTING_S = 300.0
"""So long after this daemon's start others may still be starting."""
WAIT_S = 75.0
"""Less than the 90 s that systemd gives a mount: then its client says itself what is missing."""
BRICKS_S = 10.0
"""For the bricks of peers that have come online. Clients may reach a peer that this one can't ask."""
CATCH_UP_S = 3.0
"""For the news of a volume's start: it is acknowledged before peers without its bricks have it."""

log = structlog.get_logger("gluster")


class MountReadiness:
    def __init__(self, membership: Membership) -> None:
        self._membership = membership
        self._began = time.monotonic()
        self._waits: dict[str, asyncio.Task[None]] = {}  # by volume, for all its clients

    async def wait(self, name: str) -> None:
        """Return when enough peers and bricks are there, or it has taken too long."""
        store = self._membership.store
        if self._started(name) is None and store.status().quorum:
            with contextlib.suppress(StoreError):
                await store.linearizable(timeout_s=CATCH_UP_S)
        volume = self._started(name)
        if volume is None or time.monotonic() > self._began + STARTING_S:
            return
        if mountable(volume, self._away(volume)):
            return
        if volume.name not in self._waits:
            log.info("a client waits for bricks that are still starting", volume=volume.name)
            task = self._waits[volume.name] = asyncio.create_task(self._poll(volume.name))
            task.add_done_callback(lambda _: self._waits.pop(volume.name))
        await asyncio.shield(self._waits[volume.name])

    async def _poll(self, name: str) -> None:
        until = time.monotonic() + WAIT_S
        while time.monotonic() < until:
            if (volume := self._started(name)) is None:
                return
            view = self._membership.view()
            # without a quorum, peers that serve may not be seen online
            silent = {brick.id for brick in await without_port(view, list(volume.bricks()))}
            if mountable(volume, silent):
                return
            if mountable(volume, silent & self._away(volume)):
                until = min(until, time.monotonic() + BRICKS_S)
            await asyncio.sleep(AGAIN_S)

    def _started(self, name: str) -> model.Volume | None:
        volume = self._membership.view().volume(name)
        return volume if volume and volume.state is model.VolumeState.STARTED else None

    def _away(self, volume: model.Volume) -> set[str]:
        """Bricks whose peers are not online."""
        online = self._membership.online()
        return {brick.id for brick in volume.bricks() if brick.peer_id not in online}


async def without_port(view: model.View, bricks: Sequence[model.Brick]) -> list[model.Brick]:
    """Those that a client would not find now."""

    async def port(brick: model.Brick) -> int:
        peer = view.peer(brick.peer_id)
        if peer is None:
            return 0
        at = peer.client_addresses[0]
        return await port_of_brick(host_of(at), brick.path, ASK_S, port_of(at))

    ports = await asyncio.gather(*map(port, bricks))
    return [brick for brick, found in zip(bricks, ports, strict=True) if not found]
