"""Finds out whether a brick still runs although its daemon does not answer.

Only that daemon could look up the brick's port. The other bricks of the set remember the port in
their stamps, so their peers try it.
"""

import msgspec

from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import Query
from gd2raft.gluster.restored_bricks import stamp_file
from gd2raft.process.disk_calls import DISKS
from gd2raft.sunrpc.listening import accepts_connection

READ_S, CONNECT_S, QUERY_S = 3.0, 2.0, 6.0


class PortQuery(msgspec.Struct, frozen=True):
    brick: str


class PortReport(msgspec.Struct, frozen=True):
    listening: bool


async def is_listening(context: FeatureContext, volume: model.Volume, brick: model.Brick) -> bool:
    """Return whether another peer of the brick's set can connect to the brick's last port."""
    peers = {each.peer_id for each in volume.subvol_of(brick).bricks} & context.online()
    replies = await QUERY.send(
        context, volume, PortQuery(brick.id), peers=sorted(peers), timeout_s=QUERY_S
    )
    return any(report.listening for report in replies.values.values())


async def _answer(context: FeatureContext, volume: model.Volume, query: PortQuery) -> PortReport:
    brick = next((each for each in volume.bricks() if each.id == query.brick), None)
    if brick is None:
        return PortReport(listening=False)
    for witness in volume.subvol_of(brick).bricks:
        if witness.peer_id != context.peer_id:
            continue
        port = await DISKS.run(
            witness.path, _remembered_port, volume, witness, brick, timeout_s=READ_S
        )
        if port and await accepts_connection(context.view().brick_host(brick), port, CONNECT_S):
            return PortReport(listening=True)
    return PortReport(listening=False)


def _remembered_port(volume: model.Volume, witness: model.Brick, brick: model.Brick) -> int:
    try:
        found = stamp_file.read(volume, witness)
    except OSError:
        return 0
    if found is None or found.stamp is None or brick.id not in found.stamp.seen:
        return 0
    return found.stamp.seen[brick.id].port


QUERY = Query("brick-port", _answer, PortQuery)
