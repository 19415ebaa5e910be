"""Finds the mounted subdirectories, and looks them up until some bricks have them."""

import asyncio
import contextlib
import os
import re
from collections import defaultdict
from collections.abc import Iterable, Sequence

from gd2raft.core import model
from gd2raft.core.unknown import at_least
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics import statedump
from gd2raft.gluster.evidence import brick_listing, open_files
from gd2raft.gluster.mount_readiness import without_port
from gd2raft.healing.new_replicas import CLIENT_PID, HEALS_NAMES, graph_of_set, look_up
from gd2raft.process.mount import UNCACHED, MountFailed

CREATE_S, AGAIN_S = 20.0, 0.3


async def mounted(context: FeatureContext, volume: model.Volume) -> list[str] | None:
    """Return the subdirectories of a local brick's clients, or None if it has none. Raises OSError.

    A brick that has just left the volume is being stopped, and may give no statedump any more.
    """
    uses = at_least(await open_files.look(context, volume, 0))
    staying = {brick.path for brick in context.bricks(volume)}
    reliable = [use for use in uses if use.path in staying and use.connections]
    if not any(use.connections for use in uses):
        return None
    return await mounted_on(context, reliable or uses)


async def mounted_on(context: FeatureContext, uses: Sequence[open_files.BrickUse]) -> list[str]:
    use = max(uses, key=lambda each: len(each.connections), default=None)
    dump = await statedump.read(context, use.path, "fd") if use and use.connections else ""
    return normalized(re.findall(r"^conn\.\d+\.subdir=(.+)", dump, re.MULTILINE))


def normalized(paths: Iterable[str]) -> list[str]:
    return sorted({os.path.normpath("/" + path.lstrip("/")) for path in paths} - {"/"})


async def create(
    context: FeatureContext, volume: model.Volume, bricks: Sequence[model.Brick], paths: list[str]
) -> list[str]:
    """Return the paths that are not known to exist on all these bricks after CREATE_S."""
    by_graph = defaultdict[str, list[model.Brick]](list)
    for brick in bricks:
        subvol = volume.subvol_of(brick)
        has_source = volume.kind == "replicate" and any(b not in bricks for b in subvol.bricks)
        by_graph[graph_of_set(volume, brick) if has_source else ""].append(brick)
    left = await asyncio.gather(
        *(_create(context, volume, own, paths, graph) for graph, own in by_graph.items())
    )
    return sorted(set[str]().union(*left))


async def _create(
    context: FeatureContext,
    volume: model.Volume,
    bricks: Sequence[model.Brick],
    paths: list[str],
    graph: str,
) -> list[str]:
    """`graph` is that of one replica set, or "" for the whole volume."""
    options = (HEALS_NAMES, *UNCACHED) if graph else UNCACHED
    with contextlib.suppress(MountFailed, TimeoutError):
        async with asyncio.timeout(CREATE_S):
            while await without_port(context.view(), bricks):  # noqa: ASYNC110
                await asyncio.sleep(AGAIN_S)
            async with context.mounts.mounted(
                volume.name,
                client_pid=CLIENT_PID,
                timeout_s=CREATE_S,
                volfile_id=graph,
                options=options,
            ) as root:
                while paths:
                    paths = await context.disks.run(root, look_up, root, paths)
                    await asyncio.sleep(AGAIN_S)  # A dispersed set heals in the background.
                    lacking = await asyncio.gather(*(_lacking(context, b, paths) for b in bricks))
                    paths = sorted(set[str]().union(*lacking))
    return paths


async def _lacking(context: FeatureContext, brick: model.Brick, paths: list[str]) -> set[str]:
    names = {os.fsencode(path).decode("latin-1"): path for path in paths}
    wanted = brick_listing.ListingQuery(brick=brick.path, paths=list(names))
    replies = await brick_listing.LIST.send(context, None, wanted, peers=[brick.peer_id])
    entries = replies.values[brick.peer_id].entries if replies.values else {}
    return {path for name, path in names.items() if not entries.get(name)}
