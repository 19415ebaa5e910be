"""The steps that make, restore and look after disk copies (see commands/disk_copies.py).

diskcopy.prepare does everything that is slow or can fail before the bricks are paused. It saves
where the copy will be in an undo note, so its undo can remove the copy after any crash.
"""

import contextlib
from pathlib import Path

import msgspec

from gd2raft.commands import disk_copies as kinds
from gd2raft.commands.disk_copies import AttachCopy, FollowCopies, MakeCopy, RestoreBrick
from gd2raft.core.storage.disk_copies import Location
from gd2raft.devices import command_lines
from gd2raft.devices.run_command import ProvisionFailed, run
from gd2raft.devices.snapshots import backends, mounting, restore
from gd2raft.devices.snapshots.backend import Unsuitable, name_of
from gd2raft.gluster.brick_quiescing import Quiescers
from gd2raft.steps import notes
from gd2raft.steps.step import (
    Facts,
    StepCode,
    StepContext,
    StepRefused,
    nothing_to_undo,
)
from gd2raft.steps.threads import in_thread

FLUSH_S = 60.0
PREVIEW_S = 6.0
LITTLE_KIB = 1024


class Note(msgspec.Struct, frozen=True):
    """`mount` is a mount point of the source, or "" if the source is another copy."""

    source: Location
    target: Location
    mount: str


async def prepare(context: StepContext, wanted: MakeCopy) -> Facts:
    copy = wanted.copy
    try:
        source, mount = await _source_of(wanted)
        if mount:
            await backends.check_in_one_piece(copy.source, source)
        if wanted.as_image:
            target = backends.IMAGES.image_of(source, copy.id)
        else:
            await backends.of(source).check(source)
            target = backends.of(source).beside(source, name_of(context.peer_id, copy.id))
    except Unsuitable as error:
        context.storage.copies.watch.check_soon()
        brick = f"{context.view().host(context.peer_id)}:{copy.source}"
        raise StepRefused(
            f"brick {brick} cannot be copied for {copy.owner}: {error}", hint=error.hint
        ) from error
    await in_thread(notes.write, context, copy.id, Note(source, target, mount))
    if mount and not (source.backend == "lvm" and _little_is_unwritten()):
        await run(command_lines.flush(mount), FLUSH_S)  # This leaves less to do in the pause.
    return {}


def _little_is_unwritten() -> bool:
    """Return whether the whole machine has so little to write that lvcreate's own flush is quick."""
    with open("/proc/meminfo") as file:
        sizes = [line.split()[1] for line in file if line.startswith(("Dirty:", "Writeback:"))]
    return bool(sizes) and sum(map(int, sizes)) < LITTLE_KIB


async def _source_of(wanted: MakeCopy) -> tuple[Location, str]:
    if wanted.parent is not None:
        return backends.location_of(wanted.parent), ""
    site = await backends.detect(wanted.copy.source)
    if wanted.as_image and site.location.backend != "loop":
        raise Unsuitable("its image is not mounted", hint="`gd2 health` shows why")
    return site.location, site.mounts[0].point if site.mounts else wanted.copy.source


async def discard(context: StepContext, wanted: MakeCopy) -> Facts:
    async with context.storage.copies.lock(wanted.copy.id):
        if (note := notes.read(context, wanted.copy.id, Note)) is not None:
            await mounting.unmount(wanted.copy, note.target, detach=False)
            await backends.remove(note.target)
            await in_thread(notes.remove, context, wanted.copy.id)
    return {}


async def pause(context: StepContext, wanted: MakeCopy) -> Facts:
    await context.storage.pauses.pause(wanted.copy.id, wanted.copy.source)
    return {}


async def resume(context: StepContext, wanted: MakeCopy) -> Facts:
    await context.storage.pauses.release(wanted.copy.id)
    return {}


async def take(context: StepContext, wanted: MakeCopy) -> Facts:
    """Make the copy and let the brick continue. Fail unless it was paused all the while."""
    identity, pauses = wanted.copy.id, context.storage.pauses
    async with context.storage.copies.lock(identity):
        try:
            note = _prepared(context, wanted)
            backend = backends.of(note.source)
            if note.mount:
                pauses.left_s(identity)
            await backend.duplicate(note.source, note.target, note.mount)
            if note.mount:
                pauses.left_s(identity)
        finally:
            paused_s = await pauses.release(identity)
            paused_s = max(paused_s, await context.features.instance(Quiescers).end(identity))
        await backend.settle(note.target)
    return {"location": msgspec.to_builtins(note.target), "pause_ms": round(paused_s * 1000, 1)}


async def mount(context: StepContext, wanted: MakeCopy) -> Facts:
    async with context.storage.copies.lock(wanted.copy.id):
        await mounting.mount(wanted.copy, _prepared(context, wanted).target)
    return {}


async def attach(context: StepContext, wanted: AttachCopy) -> Facts:
    await context.storage.copies.attach(wanted.copy)
    return {}


async def unattach(context: StepContext, wanted: AttachCopy) -> Facts:
    # A failure must not leave the command stuck, because the keeper tries again and reports it.
    with contextlib.suppress(ProvisionFailed):
        await context.storage.copies.follow([wanted.copy.id])
    return {}


def _prepared(context: StepContext, wanted: MakeCopy) -> Note:
    if (note := notes.read(context, wanted.copy.id, Note)) is None:
        raise StepRefused(f"the copy of brick {wanted.copy.source} was abandoned", hint="try again")
    return note


async def restore_brick(context: StepContext, wanted: RestoreBrick) -> Facts:
    await unrestore_brick(context, wanted)  # In case this step runs a second time.
    if await context.brick_online(wanted.path, 0):
        raise StepRefused(
            f"brick {wanted.path} is still running", hint="stop its volume, and try again"
        )
    name, scratch = name_of(context.peer_id, wanted.replaced), context.rundir / "restore"
    is_clone = any(copy.path == wanted.path for copy in context.storage.copies.copies())
    exchange = await restore.prepare(wanted.path, wanted.parent, name, scratch, is_clone)
    await in_thread(notes.write, context, wanted.replaced, exchange)
    async with (
        context.storage.mount_lock(wanted.path),
        context.storage.copies.lock(wanted.parent.id),
    ):
        await restore.apply(exchange, wanted.parent)
    return {"location": msgspec.to_builtins(exchange.old)}


async def preview_restore(wanted: RestoreBrick) -> Facts:
    """Make the checks of a restore. It may mount the copy for a moment."""
    name, scratch = f"gd2_preview_{wanted.replaced}", Path(kinds.MOUNTS).parent
    is_clone = wanted.path.startswith(f"{kinds.MOUNTS}/")
    exchange = await restore.prepare(wanted.path, wanted.parent, name, scratch, is_clone)
    await restore.check_room(exchange, PREVIEW_S)
    return {}


async def unrestore_brick(context: StepContext, wanted: RestoreBrick) -> Facts:
    if (exchange := notes.read(context, wanted.replaced, restore.Exchange)) is not None:
        # After a crash, the daemon is mounting whatever has the brick's name at the same time.
        async with context.storage.mount_lock(wanted.path):
            await restore.undo(exchange)
        await in_thread(notes.remove, context, wanted.replaced)
    return {}


async def follow(context: StepContext, wanted: FollowCopies) -> Facts:
    await context.storage.copies.follow(wanted.copies)
    return {}


STEPS = (
    StepCode(kinds.PREPARE_COPY, prepare, discard),
    StepCode(kinds.PAUSE_BRICK, pause, resume),
    StepCode(kinds.TAKE_COPY, take, nothing_to_undo),
    StepCode(kinds.MOUNT_COPY, mount, nothing_to_undo),
    StepCode(kinds.ATTACH_COPY, attach, unattach),
    StepCode(kinds.RESTORE_BRICK, restore_brick, unrestore_brick),
    StepCode(kinds.FOLLOW_COPIES, follow),
)
