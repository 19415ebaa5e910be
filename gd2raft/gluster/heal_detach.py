"""Lets a shared self-heal daemon lose a stopped volume's bricks before that volume is detached.

GlusterFS frees the graph of a detached volume while it may still report the end of the graph's last
connection, which crashes the daemon. Its restart begins a pass on every other volume, and a pass
can copy a damaged replica of a dirty file over the good ones. glusterd avoids the crash by stopping
the bricks on all peers first. Our peers stop theirs independently, so each one waits here.
"""

import asyncio
import contextlib

from gd2raft.core import model
from gd2raft.core.copies.heal_sets import healed_on
from gd2raft.sunrpc.brickop import BrickOpClient, BrickOpFailed, HealOp

PATIENCE_S = 3.0
"""A brick whose daemon is offline keeps running, and its volume must be detached anyway."""
POLL_S = 0.02
DISCONNECTED = "Brick is not connected"


async def until_disconnected(volume: model.Volume, peer_id: str, daemon: BrickOpClient) -> None:
    """Wait for a while until the daemon has no connection to a stopped replicated volume."""
    numbers = healed_on(volume, peer_id)
    sets = [f"{volume.name}-{volume.kind}-{number}" for number in numbers]
    brick_count = sum(len(volume.subvols[number].bricks) for number in numbers)
    with contextlib.suppress(TimeoutError, BrickOpFailed):
        async with asyncio.timeout(PATIENCE_S):
            while await _count_disconnected(daemon, sets) < brick_count:  # noqa: ASYNC110
                await asyncio.sleep(POLL_S)


async def _count_disconnected(daemon: BrickOpClient, sets: list[str]) -> int:
    reply = await daemon.heal(HealOp.COUNT, sets)
    return list(reply.output.values()).count(DISCONNECTED)
