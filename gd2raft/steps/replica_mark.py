"""replica.mark and replica.fill: keep new, empty copies from being trusted, and heal them.

Each good copy is marked as a heal source for the new copies, just as the replicate xlator marks it
when a brick was down. The mark is set directly on the brick before any client learns of the new
copies. Every client that sees them therefore also sees the mark and reads only from the good
copies, while self-heal fills the new ones starting at the root.

glusterd does the same through its own client once the new bricks are running. It was observed to
set the pending counts for data, metadata and entries to 1 on the root of each good brick.
"""

import asyncio
import os
import uuid

from gd2raft.brick import pending_marks
from gd2raft.brick.marks import against
from gd2raft.commands.step_kinds import (
    FILL_REPLICA,
    MARK_REPLACED,
    MARK_REPLICA,
    MarkReplaced,
    MarkReplica,
)
from gd2raft.core import model
from gd2raft.core.monitoring.conditions import lost_bricks
from gd2raft.core.options.option_values import truth
from gd2raft.process.disk_calls import DISKS
from gd2raft.queries.built_in import HEAL_MARKS, MarksWanted
from gd2raft.steps.brick_paths import explained, volume_id_of
from gd2raft.steps.step import DiskAway, Facts, StepCode, StepContext, StepFailed
from gd2raft.steps.threads import in_thread

FILL_POLL_S = 0.5


async def do(context: StepContext, arguments: MarkReplica) -> Facts:
    if not (isinstance(arguments, MarkReplaced) and await _is_heal_source(context, arguments)):
        await in_thread(_mark, arguments)
    return {}


async def _is_heal_source(context: StepContext, arguments: MarkReplaced) -> bool:
    """Return whether the lost peer's brick has survived with changes that other bricks lack.

    Marking the other bricks as sources for it would then put the root in split-brain. An index
    that is too long to be read at once may list such changes too.
    """
    volume = context.view().volume(arguments.volume)
    assert volume is not None, "the volume is locked"
    for number, subvol in enumerate(volume.subvols):
        if bricks := [b.id for b in subvol.bricks if volume.pending_name(b) in arguments.clients]:
            wanted, peers = MarksWanted(set=number, bricks=bricks), [arguments.successor]
            replies = await HEAL_MARKS.send(context.features, volume, wanted, peers=peers)
            return any(marks.pending or marks.more for marks in replies.merged().values())
    return False


async def undo(context: StepContext, arguments: MarkReplica) -> Facts:
    volume = context.view().volume(arguments.volume)
    if volume is None or arguments.lasting:
        return {}
    # The mark is irrelevant once the brick has left the volume.
    if any((b.peer_id, b.path) == (context.peer_id, arguments.path) for b in volume.bricks()):
        await in_thread(_unmark, arguments, uuid.UUID(volume.id).bytes)
    return {}


async def fill(context: StepContext, arguments: MarkReplica) -> Facts:
    """Keep adding the root to the self-heal index until healing starts.

    Once is not enough. A self-heal daemon that still has the graph without the new copies finds
    nothing wrong with the root and removes it from the index.
    """
    volume = context.view().volume(arguments.volume)
    if volume is not None and _starts_later(context, volume, arguments):
        await in_thread(pending_marks.index_root, arguments.path)
        return {}
    problem = "the self-heal daemon has not started to heal them"
    deadline = asyncio.get_running_loop().time() + FILL_REPLICA.timeout_s - 10
    while asyncio.get_running_loop().time() < deadline:
        if await DISKS.run(arguments.path, _begun, arguments):
            return {}
        await in_thread(pending_marks.index_root, arguments.path)
        try:
            await context.heal(arguments.volume)
        except StepFailed as error:  # The self-heal daemon may still be starting.
            problem = str(error)
        await asyncio.sleep(FILL_POLL_S)
    raise StepFailed(
        f"self-heal of the new copies of {arguments.path} has not started: {problem}",
        hint="the pending heals are kept and retried; check `gd2 volume status "
        f"{arguments.volume}` to see whether the self-heal daemon is running",
    )


def _starts_later(context: StepContext, volume: model.Volume, arguments: MarkReplica) -> bool:
    """Return whether the heal waits for self-heal to be enabled, or for another brick of the set."""
    new = {b for b in volume.bricks() if volume.pending_name(b) in arguments.clients}
    others = [b for s in volume.subvols if new & set(s.bricks) for b in s.bricks if b not in new]
    is_off = truth(volume.options.get("cluster.self-heal-daemon", "on")) is False
    return is_off or bool(lost_bricks(context.view(), others))


def _begun(arguments: MarkReplica) -> bool:
    """Return whether healing has started, which clears part of the mark on the root."""
    names = {against(client) for client in arguments.clients}
    marks = names.intersection(os.listxattr(arguments.path))
    return all(os.getxattr(arguments.path, name) != pending_marks.PENDING for name in marks)


def _mark(arguments: MarkReplica) -> None:
    with explained(arguments.path):
        pending_marks.mark(arguments.path, arguments.clients)


def _unmark(arguments: MarkReplica, volume_id: bytes) -> None:
    if volume_id_of(arguments.path) != volume_id:
        raise DiskAway(
            f"brick path {arguments.path} does not contain a brick of volume {arguments.volume}; "
            "its disk is unmounted or has failed",
            hint="mount the disk, or check dmesg for its errors",
        )
    with explained(arguments.path):
        pending_marks.unmark(arguments.path, arguments.clients)


STEPS = (
    StepCode(MARK_REPLICA, do, undo),
    StepCode(MARK_REPLACED, do, undo),
    StepCode(FILL_REPLICA, fill),
)
