"""The query through which a peer confirms that another peer's machine is silent."""

from __future__ import annotations

import asyncio
import errno

import msgspec

from gd2raft.core import model
from gd2raft.core.volumes.volume_services import is_service
from gd2raft.feature_context import FeatureContext
from gd2raft.features.dead_peers.rules import SILENT_S, Testimony, unfit_client
from gd2raft.gluster.diagnostics.query import Query
from gd2raft.gluster.volume_clients import connected_clients

CONNECT_S = 1.0
QUERY_S = 3.0


class Question(msgspec.Struct, frozen=True):
    """`address` and `port` belong to a brick on `peer`. `bricks` has the ids of the set's others."""

    peer: str
    address: str
    port: int
    bricks: list[str]


async def _testify(context: FeatureContext, volume: model.Volume, question: Question) -> Testimony:
    machines = {}
    unfit = set()

    async def count_machines(brick: model.Brick) -> None:
        clients = await connected_clients(volume, brick, context.processes)
        if clients is not None:
            hosts = {host for host, name in clients if not is_service(name, context.services)}
            machines[brick.id] = len(hosts)
            unfit.add(unfit_client(context.view(), volume.subvol_of(brick), hosts))

    own = [brick for brick in context.bricks(volume) if brick.id in question.bricks]
    # The held connection alone would also be silent if a firewall blocked only the peer port.
    is_unreachable, _ = await asyncio.gather(
        is_unanswered(question.address, question.port), asyncio.gather(*map(count_machines, own))
    )
    silent_s = context.links.silent_s(question.peer)
    is_silent = is_unreachable and silent_s is not None and silent_s >= SILENT_S
    return Testimony(is_silent, machines, max(unfit, default=""))


async def is_unanswered(address: str, port: int) -> bool:
    """Return whether a new connection gets no answer. A refusal is the answer of a live machine."""
    try:
        async with asyncio.timeout(CONNECT_S):
            _, writer = await asyncio.open_connection(address, port)
    except OSError as error:
        return isinstance(error, TimeoutError) or error.errno == errno.EHOSTUNREACH
    writer.close()
    return False


QUERY = Query("peer-silence", _testify, Question, members_only=True)
