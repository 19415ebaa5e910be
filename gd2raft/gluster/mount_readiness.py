"""Delays the volfile for a client that mounts during startup, until its mount can succeed.

After a power cut, the first machine is up before the others and mounts from itself. A client that
finds too few bricks gives up within a second, and its mount stays failed until an administrator
intervenes. This module must not depend on how a volfile is generated.
"""

import asyncio
import contextlib
import time
from collections.abc import Sequence

import structlog

from gd2raft.core import model
from gd2raft.core.addresses import host_of, port_of
from gd2raft.core.copies.availability import mountable
from gd2raft.gluster.rebalance.brick_readiness import AGAIN_S
from gd2raft.membership import Membership
from gd2raft.store.interface import StoreError
from gd2raft.sunrpc.portmap import port_of_brick

ASK_S = 1.0
STARTING_S = 300.0
"""Time after this daemon's start during which other peers may still be starting."""
WAIT_S = 75.0
"""Maximum delay. It is below systemd's 90 s mount timeout, so the client can report the cause."""
BRICKS_S = 10.0
"""Wait for the bricks of online peers. Clients may reach a peer that this daemon cannot."""
CATCH_UP_S = 3.0
"""Wait to learn of a volume start, which is acknowledged before peers without bricks see it."""

log = structlog.get_logger("gluster")


class MountReadiness:
    def __init__(self, membership: Membership) -> None:
        self._membership = membership
        self._began = time.monotonic()
        self._waits: dict[str, asyncio.Task[None]] = {}  # One per volume, shared by its clients.

    async def wait(self, name: str) -> None:
        """Wait until enough peers and bricks are available, or until the timeout."""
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
            log.info("a client is waiting for bricks that are still starting", volume=volume.name)
            task = self._waits[volume.name] = asyncio.create_task(self._poll(volume.name))
            task.add_done_callback(lambda _: self._waits.pop(volume.name))
        await asyncio.shield(self._waits[volume.name])

    async def _poll(self, name: str) -> None:
        until = time.monotonic() + WAIT_S
        while time.monotonic() < until:
            if (volume := self._started(name)) is None:
                return
            view = self._membership.view()
            # Without a quorum, working peers may not appear online.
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
        """Return the ids of the bricks whose peers are offline."""
        online = self._membership.online()
        return {brick.id for brick in volume.bricks() if brick.peer_id not in online}


async def without_port(view: model.View, bricks: Sequence[model.Brick]) -> list[model.Brick]:
    """Return the bricks whose port a client could not look up right now."""

    async def port(brick: model.Brick) -> int:
        peer = view.peer(brick.peer_id)
        if peer is None:
            return 0
        at = peer.client_addresses[0]
        return await port_of_brick(host_of(at), brick.served_as, ASK_S, port_of(at))

    ports = await asyncio.gather(*map(port, bricks))
    return [brick for brick, found in zip(bricks, ports, strict=True) if not found]
