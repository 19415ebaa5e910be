"""The query through which a peer reports the state of its bricks of a volume."""

import asyncio
import contextlib
import time

import msgspec

from gd2raft.core import model
from gd2raft.core.copies.brick_survey import BrickReport
from gd2raft.core.copies.heal_sources import Marks
from gd2raft.core.volumes.volume_services import is_service
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics import self_heal
from gd2raft.gluster.diagnostics.query import Query, QueryFailed
from gd2raft.gluster.evidence import heal_marks
from gd2raft.gluster.volume_clients import clients_in
from gd2raft.queries.built_in import EntryCount
from gd2raft.sunrpc.brickop import StatusOf

BRICK_TIMEOUT_S = 5.0


class Subvolumes(msgspec.Struct, frozen=True):
    """The numbers of the subvolumes to report."""

    numbers: list[int]


async def report(
    context: FeatureContext, volume: model.Volume, wanted: Subvolumes
) -> dict[str, BrickReport]:
    """Return a BrickReport for each local brick of the subvolumes, by brick id."""
    if not all(0 <= number < len(volume.subvols) for number in wanted.numbers):
        raise QueryFailed("the volume has changed during the check; try again")
    found: dict[str, BrickReport] = {}
    for part in await asyncio.gather(*(_subvolume(context, volume, n) for n in wanted.numbers)):
        found |= part
    return found


async def _subvolume(
    context: FeatureContext, volume: model.Volume, number: int
) -> dict[str, BrickReport]:
    own = [b for b in volume.subvols[number].bricks if b.peer_id == context.peer_id]
    # Clients are counted first. Once they are all connected, no new marks can appear.
    mounts = await asyncio.gather(*(_mounts(context, volume, brick) for brick in own))
    counts: dict[str, EntryCount] = {}
    if volume.kind == "distribute":
        marks = {brick.id: Marks() for brick in own}
    else:
        only = msgspec.structs.replace(volume, subvols=(volume.subvols[number],))
        marks, counts = await asyncio.gather(
            heal_marks.read(context, volume, {"set": number}), self_heal.count(context, only, {})
        )
    found = {}
    for brick, connected in zip(own, mounts, strict=True):
        status = context.processes.status(brick.path)
        found[brick.id] = BrickReport(
            online=status.online,
            running=bool(status.pid) or status.state == "starting",
            error=status.last_error,
            online_s=time.time() - status.since if status.online else 0.0,
            mounts=None if connected is None else len(connected),
            hosts=len(set(connected or ())),
            entries=counts.get(brick.id, {}).get("entries", 0),
            marks=marks.get(brick.id),
        )
    return found


async def _mounts(
    context: FeatureContext, volume: model.Volume, brick: model.Brick
) -> list[str] | None:
    """Return the client's address for each connection, or None if the brick does not answer."""
    with contextlib.suppress(QueryFailed):
        reply = await context.operate(
            brick.path,
            lambda client: client.status(volume.name, brick.served_as, StatusOf.CLIENTS),
            BRICK_TIMEOUT_S,
            down="the brick is not online",
        )
        if reply.op_ret == 0:
            clients = clients_in(reply.output)
            return [host for host, name in clients if not is_service(name, context.services)]
    return None


BRICK_COPIES = Query("brick-copies", report, Subvolumes)
