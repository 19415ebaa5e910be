"""Collects what this peer knows about a volume's clients, from its bricks and from port 24007."""

import asyncio
import time
from collections.abc import Callable, Mapping

from gd2raft.core import model
from gd2raft.core.addresses import canonical
from gd2raft.core.monitoring.network.reachability import BrickClients, VolumeClients
from gd2raft.core.options.option_values import truth
from gd2raft.gluster import tls_refusals
from gd2raft.gluster.services import FeatureServices
from gd2raft.process import ProcessManager
from gd2raft.sunrpc.backend import CLIENT_GROUP
from gd2raft.sunrpc.brickop import BrickOpClient, BrickOpFailed, StatusOf
from gd2raft.sunrpc.server import SunRpcServer

ASK_S, PATIENT_S = 1.0, 10.0
RETURNING_S = 12.0
"""Time after the daemon's start during which mounts may still be reconnecting."""
CONNECTING_S = 3.0
"""Time after fetching its volfile during which a client may still be connecting to the bricks."""


async def volume_clients(
    volume: model.Volume,
    peer_id: str,
    processes: ProcessManager,
    server: SunRpcServer,
    features: FeatureServices,
) -> VolumeClients:
    """Return the volume's clients, omitting bricks that are down or do not answer."""
    now, group = time.time(), CLIENT_GROUP + volume.name
    own = [b for b in volume.bricks() if b.peer_id == peer_id and processes.status(b.path).online]
    connected = await asyncio.gather(
        *(connected_clients(volume, brick, processes) for brick in own)
    )
    refused = await asyncio.gather(*(_refused(volume, b, processes, server) for b in own))
    served = [client for client in server.clients() if client.group == group]
    return VolumeClients(
        bricks={
            brick.id: BrickClients(
                processes.port_of(brick.path),
                frozenset(host for host, _ in clients),
                server.recent.asked(brick.served_as, now),
                frozenset(host for host, name in clients if name.startswith("fuse")),
                turned_away,
            )
            for brick, clients, turned_away in zip(own, connected, refused, strict=True)
            if clients is not None
        },
        mounted=frozenset(c.peer_host for c in served if now - c.connected_at > CONNECTING_S),
        gave_up=server.recent.gave_up(group, [b.served_as for b in own], now)
        if own
        else frozenset(),
        served=frozenset(c.peer_host for c in served)
        if now - server.started_at > RETURNING_S
        else None,
        too_old=server.recent.too_old(group, now),
        without_password=frozenset(c.peer_host for c in served if not c.of_root),
        of_snapshots=frozenset(
            c.peer_host for c in server.clients() if features.listed_for(c) == volume.name
        ),
    )


async def mounted_from(
    volume: str,
    path: str,
    served_as: str,
    processes: ProcessManager,
    is_service: Callable[[str], bool],
) -> set[str]:
    """Return the addresses of a brick's clients, excluding services. Raises BrickOpFailed."""
    if not processes.status(path).online:
        return set()
    client = BrickOpClient(processes.socket_of(path), timeout_s=PATIENT_S)
    reported = (await client.status(volume, served_as, StatusOf.CLIENTS)).output
    return {host for host, name in clients_in(reported) if not is_service(name)}


async def connected_clients(
    volume: model.Volume, brick: model.Brick, processes: ProcessManager
) -> list[tuple[str, str]] | None:
    """Return the address and the process name of a brick's clients, or None without an answer."""
    client = BrickOpClient(processes.socket_of(brick.path), timeout_s=ASK_S)
    try:
        reply = await client.status(volume.name, brick.served_as, StatusOf.CLIENTS)
    except BrickOpFailed:
        return None
    return None if reply.op_ret else clients_in(reply.output)


async def _refused(
    volume: model.Volume, brick: model.Brick, processes: ProcessManager, server: SunRpcServer
) -> dict[str, str]:
    """Return TLS failures of the clients that recently requested the brick's port."""
    asked = server.recent.asked(brick.served_as, time.time())
    if not asked or not (brick.tls or truth(volume.options.get("server.ssl", "off"))):
        return {}
    found = await asyncio.to_thread(tls_refusals.in_log, processes.log_of(brick.path))
    return {client: cause for client, cause in found.items() if client in asked}


def clients_in(reported: Mapping[str, str]) -> list[tuple[str, str]]:
    """Return each client's address and process name. IPv6 addresses arrive without brackets."""
    return [
        (canonical(end.rpartition(":")[0]), reported.get(key.replace(".hostname", ".name"), ""))
        for key, end in reported.items()
        if key.endswith(".hostname")
    ]
