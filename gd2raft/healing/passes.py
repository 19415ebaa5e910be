"""Starts a pass of the self-heal daemon over the heal index, and decides when that is allowed."""

import signal
from collections.abc import Sequence

import structlog

from gd2raft.core import model
from gd2raft.core.volumes import known_damage
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics import self_heal
from gd2raft.gluster.diagnostics.query import QueryFailed
from gd2raft.queries.built_in import HEAL_LAUNCH, HealWanted
from gd2raft.queries.kind import QUERY_S
from gd2raft.sunrpc.brickop import HealOp

HANGS_S = 20.0

log = structlog.get_logger("healing")


async def hurry(
    context: FeatureContext,
    volume: model.Volume,
    *numbers: int,
    peers: Sequence[str] = (),
    timeout_s: float = QUERY_S,
) -> list[str]:
    """Start a pass now for a caller that waits for these sets, and return the peers' errors.

    `peers` defaults to all peers of the sets.
    """
    if known_damage.doubts_fragments(context.view(), volume):
        return []
    peers = peers or sorted({b.peer_id for n in numbers for b in volume.subvols[n].bricks})
    wanted = HealWanted(type="index", sets={peer: list(numbers) for peer in peers})
    replies = await HEAL_LAUNCH.send(context, volume, wanted, peers=peers, timeout_s=timeout_s)
    return list(replies.errors.values())


async def start_here(context: FeatureContext, volume: model.Volume, number: int) -> bool:
    """Start a pass on this peer, and return whether its self-heal daemon has answered.

    A daemon that hangs is killed, so that it is restarted. Otherwise it would heal no volume, and
    keep its locks.
    """
    if known_damage.doubts_fragments(context.view(), volume):
        return False
    key = f"shd/{volume.name}"
    pid = context.processes.status(key).pid
    try:
        await self_heal.ask_daemon(context, volume, HealOp.INDEX, [number], HANGS_S)
    except QueryFailed as error:
        log.debug("could not start a pass of self-heal", volume=volume.name, why=str(error))
        silent = error.__cause__ and isinstance(error.__cause__.__cause__, TimeoutError)
        if silent and context.processes.status(key).pid == pid:
            log.warning("the self-heal daemon does not answer, so it is restarted", pid=pid)
            context.processes.signal(key, signal.SIGKILL)
        return False
    return True
