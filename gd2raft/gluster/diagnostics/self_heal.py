"""Self-heal queries: pending entries per brick, the daemon's statistics, and starting a heal."""

import asyncio
from collections.abc import Iterable, Mapping

from gd2raft.brick import heal_index, interrupted_writes
from gd2raft.core import model
from gd2raft.core.copies.heal_sets import healed_on
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import QueryFailed
from gd2raft.process.disk_calls import DISKS
from gd2raft.queries.built_in import Crawls, EntryCount, HealLaunched, HealWanted, Nothing
from gd2raft.sunrpc.brickop import HealOp
from gd2raft.sunrpc.messages import BrickOpReply

COUNT_TIMEOUT_S = 8.0
LAUNCH_TIMEOUT_S = 10.0
STARTED = "Started"


async def count(
    context: FeatureContext, volume: model.Volume, arguments: Nothing
) -> dict[str, EntryCount]:
    """Return {"entries": n} for each brick: the changes that other copies may be missing.

    The entries are counted in the brick's index on disk, so the brick may be down.
    """

    async def of_brick(brick: model.Brick) -> tuple[str, EntryCount]:
        running = bool(context.processes.status(brick.path).pid)
        try:
            return brick.id, await DISKS.run(
                brick.path, _count, volume, brick, running, timeout_s=COUNT_TIMEOUT_S
            )
        except TimeoutError:
            return brick.id, {"error": "its disk does not respond"}
        except OSError as error:
            return brick.id, {"error": f"{brick.path}: {error.strerror}"}

    return dict(await asyncio.gather(*map(of_brick, context.bricks(volume))))


def _count(volume: model.Volume, brick: model.Brick, running: bool) -> EntryCount:
    found = EntryCount(entries=heal_index.count(volume, brick))
    members = heal_index.members_of(volume, brick)
    if any(interrupted_writes.find(brick.path, members, running=running)):
        found["interrupted"] = True
    return found


async def statistics(
    context: FeatureContext, volume: model.Volume, arguments: Nothing
) -> dict[str, Crawls]:
    """Return {"crawls": [...]} for each local brick: the self-heal daemon's latest crawls."""
    sets = healed_on(volume, context.peer_id)
    reply = await ask_daemon(context, volume, HealOp.STATISTICS, sets)
    return {
        brick.id: {"crawls": crawls_of(reply.output, f"{place}-{child}")}
        for place, number in enumerate(sets)
        for child, brick in enumerate(volume.subvols[number].bricks)
        if brick.peer_id == context.peer_id
    }


CRAWL = {
    "type": "crawl_type",
    "healed": "healed_cnt",
    "split-brain": "sb_cnt",
    "failed": "heal_failed_cnt",
    "began": "strt_time",
    "ended": "end_time",
    "in-progress": "inprogress",
}


def crawls_of(output: Mapping[str, str], brick: str) -> list[dict[str, str]]:
    """Parse the crawls of one brick.

    `brick` is SET-CHILD, as the daemon numbers them. Times are strings in ctime format.

    >>> crawls_of({"statistics-0-1-count": "1", "statistics_healed_cnt-0-1-0": "2"}, "0-1")[0]["healed"]
    '2'
    """
    return [
        {
            name: output.get(f"statistics_{key}-{brick}-{n}", "").strip()
            for name, key in CRAWL.items()
        }
        for n in range(int(output.get(f"statistics-{brick}-count", "0")))
    ]


async def launch(
    context: FeatureContext, volume: model.Volume, arguments: HealWanted
) -> HealLaunched:
    """Start a heal of the subvolumes that are assigned to this peer."""
    known = healed_on(volume, context.peer_id)
    numbers = [number for number in arguments["sets"].get(context.peer_id, []) if number in known]
    if not numbers:
        return {}
    op = HealOp.FULL if arguments["type"] == "full" else HealOp.INDEX
    reply = await ask_daemon(context, volume, op, numbers)
    statuses = sorted(
        {str(value) for key, value in reply.output.items() if key.endswith("-status")}
    )
    # op_ret is also -1 if just one brick is offline.
    if reply.op_ret != 0 and not any(text.startswith(STARTED) for text in statuses):
        why = reply.error or ", ".join(statuses) or "it gave no reason"
        raise QueryFailed(
            f"the self-heal daemon did not start healing: {why}; see its log, glustershd.log"
        )
    return {"output": {k: str(v) for k, v in reply.output.items()}}


async def ask_daemon(
    context: FeatureContext,
    volume: model.Volume,
    op: HealOp,
    sets: Iterable[int],
    timeout_s: float = LAUNCH_TIMEOUT_S,
) -> BrickOpReply:
    return await context.operate(
        f"shd/{volume.name}",
        lambda client: client.heal(op, [f"{volume.name}-{volume.kind}-{n}" for n in sets]),
        timeout_s,
        down="the self-heal daemon is not running",
    )
