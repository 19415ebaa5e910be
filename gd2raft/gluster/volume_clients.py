"""What this peer knows of a volume's clients, from its bricks and from its own port 24007."""

from __future__ import annotations

import asyncio
import time

from gd2raft.core import model
from gd2raft.core.addresses import canonical
from gd2raft.core.reachability import BrickClients, VolumeClients
from gd2raft.process import ProcessManager
from gd2raft.sunrpc.brickop import BrickOpClient, BrickOpFailed, StatusOf
from gd2raft.sunrpc.server import SunRpcServer

ASK_S, PATIENT_S = 1.0, 10.0
SERVICES = ("glustershd", "quotad", "bitd", "scrub", "scrubber")
CONNECTING_S = 3.0
"""A client that has had the volfile for less than this may still be on its way to the bricks."""


async def volume_clients(
    volume: model.Volume, peer_id: str, processes: ProcessManager, server: SunRpcServer
) -> VolumeClients:
    """Bricks that don't run or don't answer are left out."""
    now, group = time.time(), f"client/{volume.name}"
    own = [b for b in volume.bricks() if b.peer_id == peer_id and processes.status(b.path).online]
    connected = await asyncio.gather(*(_connected(volume, brick, processes) for brick in own))
    return VolumeClients(
        bricks={
            b.id: BrickClients(processes.port_of(b.path), hosts, server.recent.asked(b.path, now))
            for b, hosts in zip(own, connected, strict=True)
            if hosts is not None
        },
        mounted=frozenset(
            client.peer_host
            for client in server.clients()
            if client.group == group and now - client.connected_at > CONNECTING_S
        ),
        gave_up=server.recent.gave_up(group, [b.path for b in own], now) if own else frozenset(),
    )


async def mounted_from(volume: str, path: str, processes: ProcessManager) -> set[str]:
    """Addresses of a brick's clients, without the pool's services. Raises BrickOpFailed."""
    if not processes.status(path).online:
        return set()
    client = BrickOpClient(processes.socket_of(path), timeout_s=PATIENT_S)
    said = (await client.status(volume, path, StatusOf.CLIENTS)).output
    return {
        canonical(end.rpartition(":")[0])
        for key, end in said.items()
        if key.endswith(".hostname") and said.get(key.replace(".hostname", ".name")) not in SERVICES
    }


async def _connected(
    volume: model.Volume, brick: model.Brick, processes: ProcessManager
) -> frozenset[str] | None:
    client = BrickOpClient(processes.socket_of(brick.path), timeout_s=ASK_S)
    try:
        reply = await client.status(volume.name, brick.path, StatusOf.CLIENTS)
    except BrickOpFailed:
        return None
    # ADDRESS:PORT, without brackets around IPv6
    ends = [value for key, value in reply.output.items() if key.endswith(".hostname")]
    return None if reply.op_ret else frozenset(canonical(end.rpartition(":")[0]) for end in ends)
