"""Queries that each brick process answers: status, profile and top."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping

from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.nested_dict import nested
from gd2raft.gluster.diagnostics.profile import profile_of, top_of
from gd2raft.gluster.diagnostics.query import Answer, QueryFailed
from gd2raft.gluster.diagnostics.throughput import Measurements
from gd2raft.queries.built_in import (
    Details,
    Nothing,
    ProcessSharing,
    ProfileWanted,
    StatusWanted,
    TopWanted,
)
from gd2raft.sunrpc.brickop import BrickOpClient, StatusOf
from gd2raft.sunrpc.messages import BrickOpReply

TIMEOUT_S = 8.0
STATUS = {
    "clients": StatusOf.CLIENTS,
    "mem": StatusOf.MEM,
    "inode": StatusOf.INODE,
    "fd": StatusOf.FD,
    "callpool": StatusOf.CALLPOOL,
}
INFO_OPS = {"info": 1, "info-incremental": 2, "info-cumulative": 3, "info-clear": 4}
"""The io-stats operations: report both totals, only the last interval, only the totals since
startup, or clear the counters.
"""
CLEAR = "clear"
TOPS = {
    CLEAR: 0,
    "open": 1,
    "read": 2,
    "write": 3,
    "opendir": 4,
    "readdir": 5,
    "read-perf": 6,
    "write-perf": 7,
}


async def each(
    context: FeatureContext,
    volume: model.Volume,
    ask: Callable[[BrickOpClient, str], Awaitable[BrickOpReply]],
    shape: Callable[[Mapping[str, str]], Answer],
    timeout_s: float = TIMEOUT_S,
) -> Answer:
    """Call `ask` with each local brick's name, and return the results by brick id.

    Each result is the reply converted by `shape`, or an error.
    """

    async def one(brick: model.Brick) -> Answer:
        try:
            reply = await context.operate(
                brick.path,
                lambda client: ask(client, brick.served_as),
                timeout_s,
                down="the brick is not online",
            )
        except QueryFailed as error:
            return {"error": str(error)}
        if reply.op_ret != 0:
            return {"error": reply.error or "the brick refused it"}
        return shape(reply.output)

    bricks = {brick.id: brick for brick in context.bricks(volume)}
    return dict(zip(bricks, await asyncio.gather(*map(one, bricks.values())), strict=True))


async def sharing(context: FeatureContext, volume: model.Volume, _: Nothing) -> ProcessSharing:
    """Report whether the process of a local brick also serves a brick of another volume."""
    own = {brick.path for brick in context.bricks(volume)}
    return {"shared": any(context.processes.keys_of_process(path) - own for path in own)}


async def status(
    context: FeatureContext, volume: model.Volume, arguments: StatusWanted
) -> dict[str, Details]:
    """Return the status of each local brick. `of` is a key of STATUS."""
    of = STATUS[arguments["of"]]
    return await each(
        context, volume, lambda client, name: client.status(volume.name, name, of), nested
    )


async def profile(
    context: FeatureContext, volume: model.Volume, arguments: ProfileWanted
) -> dict[str, Details]:
    """Return each local brick's profile.

    `option` is a key of INFO_OPS. The suffix `-peek` leaves the current interval running.
    """
    option = arguments["option"]
    values = {
        "volname": volume.name,
        "info-op": str(INFO_OPS[option.removesuffix("-peek")]),
        "peek": "1" if option.endswith("-peek") else "0",
    }
    return await each(
        context, volume, lambda client, name: client.xlator_info(name, values), profile_of
    )


async def top(
    context: FeatureContext, volume: model.Volume, arguments: TopWanted
) -> dict[str, Details]:
    """Return each local brick's top list.

    `of` is a key of TOPS, where `clear` resets the counters. `count` is the number of files.
    """
    of = arguments["of"]
    values = {
        "volname": volume.name,
        "top-op": str(TOPS[of]),
        "list-cnt": str(arguments["count"]),
    }
    if of == CLEAR:
        values["clear-stats"] = "1"
    found = await each(
        context, volume, lambda client, name: client.xlator_info(name, values), top_of
    )
    if blocks := arguments.get("blocks", 0):
        chosen, size = arguments.get("bricks", found), arguments.get("block-bytes", 0)
        bricks = [b for b in context.bricks(volume) if b.id in chosen and "files" in found[b.id]]
        run = context.instance(Measurements).run
        results = await asyncio.gather(*(run(b, size, blocks, of == "read-perf") for b in bricks))
        for brick, result in zip(bricks, results, strict=True):
            found[brick.id] |= result
    return found
