"""Asks the bricks of a set whether it can give up one of them for an empty successor right now.

The rule is `availability.awaited_by_move`. This module gathers its evidence.
"""

from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.copies import availability, stored_evidence
from gd2raft.core.copies.rating import Fault, Unconfirmed, copies_of, without_damage
from gd2raft.core.findings import brick_name
from gd2raft.core.monitoring.bricks.codes import DISK_FAILED
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.evidence import brick_ports
from gd2raft.gluster.survey import Surveyor


class Awaited(NamedTuple):
    """Another brick of the set, which must be complete before the move."""

    brick: model.Brick
    fault: Fault


def describe(view: model.View, awaited: list[Awaited]) -> str:
    return ", and ".join(f"{brick_name(view, brick)} {fault.why}" for brick, fault in awaited)


async def awaited_bricks(
    context: FeatureContext, volume: model.Volume, brick: model.Brick, *, can_wait: bool
) -> list[Awaited]:
    """Return the bricks whose faults make the set need `brick`. No set needs a dead brick."""
    # Waiting repairs no damage, so the step brick.redundant judges that.
    faults = without_damage(await Surveyor.of_daemon(context).faults(volume, {brick.id}))
    if not can_wait:
        # A brick that serves, and that nothing accuses, is no reason to refuse an administrator.
        faults = {b: fault for b, fault in faults.items() if not isinstance(fault, Unconfirmed)}
    lacking = availability.awaited_by_move(volume, copies_of(faults), brick, can_wait=can_wait)
    if not lacking or not await _may_work(context, volume, brick, faults.get(brick.id)):
        return []
    return [Awaited(each, faults[each.id]) for each in lacking]


async def _may_work(
    context: FeatureContext, volume: model.Volume, brick: model.Brick, fault: Fault | None
) -> bool:
    """Return whether the brick is a usable copy, or will become one without a command."""
    if brick.peer_id not in context.online():
        # Bricks outlive their daemon, so a peer that is offline may still serve.
        return await brick_ports.is_listening(context, volume, brick)
    if DISK_FAILED.name in stored_evidence.codes_around(context.view(), [volume]).get(brick.id, ()):
        return False  # Its process can keep running without serving.
    # A copy that was rolled back never recovers, so two of them must not wait for each other.
    return fault is None or fault.passing or isinstance(fault, Unconfirmed)
