"""Answers the query for this peer's clients, from its volfile server and from its bricks."""

import asyncio
import contextlib

from gd2raft.core import model
from gd2raft.core.addresses import canonical
from gd2raft.core.monitoring.clients.client_reports import BrickClient, Holder, Report, Wanted
from gd2raft.core.volumes.volume_services import is_service
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.reconciler import Reconciler
from gd2raft.sunrpc.backend import CLIENT_GROUP
from gd2raft.sunrpc.brickop import BrickOpClient, BrickOpFailed, StatusOf

BRICKS_AT_ONCE = 8


async def answer(gluster: Reconciler, context: FeatureContext, wanted: Wanted) -> Report:
    def is_wanted(volume: str) -> bool:
        return wanted.volume in ("", volume)

    refusals = [each for each in gluster.volfiles.screening.refusals() if is_wanted(each.volume)]
    if not wanted.mounts:
        return Report(refusals=refusals)
    holders = [holder for holder in _holders(gluster) if is_wanted(holder.volume)]
    volumes = [volume for volume in context.started_volumes() if is_wanted(volume.name)]
    at_bricks = await _at_bricks(context, volumes, wanted.bricks_s) if wanted.bricks_s else {}
    return Report(holders, at_bricks, refusals, is_complete=len(at_bricks) == len(volumes))


def _holders(gluster: Reconciler) -> list[Holder]:
    """A mount of a snapshot counts as one of its volume, if it depends on that volume's list."""
    found = []
    for client in gluster.server.clients() if gluster.server else ():
        if client.group.startswith(CLIENT_GROUP) and client.spec_sha256:
            volume = client.group.removeprefix(CLIENT_GROUP)
        else:
            volume = gluster.features.listed_for(client)
        if volume:
            since = client.connected_at
            found.append(Holder(volume, client.peer_host, client.op_version, since, client.of_root))
    return found


async def _at_bricks(
    context: FeatureContext, volumes: list[model.Volume], timeout_s: float
) -> dict[str, list[BrickClient]]:
    """Ask one running brick of each volume. A volume is left out if none answers in time."""
    found: dict[str, list[BrickClient]] = {}
    remaining = iter(volumes)

    async def ask_in_turn() -> None:
        for volume in remaining:
            for brick in context.bricks(volume):
                if volume.name not in found and context.processes.status(brick.path).online:
                    with contextlib.suppress(BrickOpFailed):
                        found[volume.name] = await _mounts_of(context, volume, brick, timeout_s)

    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(timeout_s):
            await asyncio.gather(*(ask_in_turn() for _ in range(BRICKS_AT_ONCE)))
    return found


async def _mounts_of(
    context: FeatureContext, volume: model.Volume, brick: model.Brick, timeout_s: float
) -> list[BrickClient]:
    client = BrickOpClient(context.processes.socket_of(brick.path), timeout_s=timeout_s)
    reported = (await client.status(volume.name, brick.served_as, StatusOf.CLIENTS)).output
    found = []
    for key, end in reported.items():
        number, _, field = key.rpartition(".")
        if field == "hostname" and not is_service(reported.get(f"{number}.name"), context.services):
            op_version = int(reported.get(f"{number}.opversion", "0"))
            found.append(BrickClient(canonical(end.rpartition(":")[0]), op_version))
    return found
