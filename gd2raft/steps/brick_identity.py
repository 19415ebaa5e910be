"""Reads a directory's stamp before a command uses the directory as a brick.

brick.inherit checks a brick on the machine that replaces its peer. brick.adopt checks the directory
to which a brick is about to move, and brick.vacated the place that it leaves. None changes anything.
After the move, brick.mark-left notes in a directory that stays behind that it is only a former copy.
"""

import time

from msgspec.structs import replace

from gd2raft.commands.step_kinds import (
    ADOPT_BRICK,
    BRICK_VACATED,
    INHERIT_BRICK,
    MARK_LEFT,
    AdoptBrick,
    HoldBrick,
    InheritBrick,
    MarkLeft,
)
from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.restored_bricks import brick_lists, misplaced
from gd2raft.core.restored_bricks.misplaced import Sighting
from gd2raft.gluster.restored_bricks import brick_list_file, search
from gd2raft.gluster.restored_bricks.start_check import CONNECT_S, StartCheck
from gd2raft.process.disk_calls import DISKS
from gd2raft.steps import brick_paths, brick_use
from gd2raft.steps.step import Facts, StepCode, StepContext, StepFailed, nothing_to_undo
from gd2raft.steps.threads import in_thread
from gd2raft.sunrpc.listening import accepts_connection


async def check_not_another_brick(context: StepContext, volume: model.Volume, path: str) -> None:
    """Raise StepFailed if the directory is that of a brick whose place is elsewhere."""
    owner = _owner(volume, await in_thread(search.marked, path))
    if owner is None or (owner.peer_id, owner.path) == (context.peer_id, path):
        return
    view = context.view()
    seen = Sighting(owner, context.peer_id, path)
    raise StepFailed(
        misplaced.describe(view, volume, seen),
        hint=f"{misplaced.way_back(view, volume, seen).do}; if the directory is only a copy of "
        "that brick, move it away",
    )


async def check_may_start(context: StepContext, volume: model.Volume, path: str) -> None:
    """Raise StepFailed if the directory is another brick's, and cannot be served in this place."""
    brick = misplaced.brick_at(volume, context.peer_id, path)
    owner = _owner(volume, await in_thread(search.marked, path))
    if owner is None or owner == brick:
        return
    with brick_paths.explained(path):
        is_exchanged = brick is not None and await search.is_exchanged(volume, brick, owner.id)
    if not is_exchanged:
        await check_not_another_brick(context, volume, path)


def _owner(volume: model.Volume, directory: search.Marked | None) -> model.Brick | None:
    if directory is None or directory.volume_id != volume.id:
        return None
    return misplaced.brick_with_id(volume, directory.stamp.brick)


def _locked(context: StepContext, name: str, brick_id: str) -> tuple[model.Volume, model.Brick]:
    volume = context.view().volume(name)
    brick = misplaced.brick_with_id(volume, brick_id) if volume else None
    assert volume is not None and brick is not None, "the volume is locked"
    return volume, brick


async def inherit(context: StepContext, arguments: InheritBrick) -> Facts:
    """Refuse a machine that has the disk of another peer, or this brick at another path."""
    volume, brick = _locked(context, arguments.volume, arguments.brick)
    view = context.view()
    directory = await in_thread(search.marked, brick.path)
    if directory is None:
        directory = await _on_other_path(context, volume, brick)
    elif directory.volume_id != volume.id:
        # The disks of two volumes may be swapped. Later steps would advise emptying the directory.
        volume = next((each for each in view.volumes() if each.id == directory.volume_id), volume)
    owner = _owner(volume, directory)
    if directory is None or owner is None or (owner.id, directory.path) == (brick.id, brick.path):
        return {}
    if owner.peer_id == brick.peer_id:
        hint = f"mount that disk so that the directory is at {owner.path}, and repeat the command"
    else:
        hint = (
            f"this disk comes from peer {view.host(owner.peer_id)}, so name that peer in the "
            f"command, or mount the disks of {view.host(brick.peer_id)} instead"
        )
    raise StepFailed(
        f"{directory.path} on the new machine is the directory of brick {brick_name(view, owner)} "
        f"of volume {volume.name}",
        hint=f"{hint}; force does not skip this check",
    )


async def _on_other_path(
    context: StepContext, volume: model.Volume, brick: model.Brick
) -> search.Marked | None:
    """Search for the brick, and for those of other offline peers, which may have been meant."""
    view = context.view()
    peers = {brick.peer_id, *misplaced.offline_peers(view)}
    wanted = [search.missing(view, volume, b) for b in volume.bricks() if b.peer_id in peers]
    by_id = {each.brick.id: each.brick for each in wanted}
    for directory in await search.find(search.disks(context.localstatedir), wanted):
        owner = by_id[directory.stamp.brick]
        is_inherited = (owner.peer_id, owner.path) == (brick.peer_id, directory.path)
        if not is_inherited and not owner.device:
            return directory
    return None


async def adopt(context: StepContext, arguments: AdoptBrick) -> Facts:
    volume, brick = _locked(context, arguments.volume, arguments.brick)
    view, path = context.view(), arguments.path
    name = brick_name(view, brick)
    with brick_paths.explained(path):
        directory = await DISKS.run(path, search.marked, path, timeout_s=search.DISK_S)
    if directory is None:
        raise StepFailed(
            f"{path} is not the directory of a brick, because it has no mark or no stamp",
            hint=f"mount the disk of brick {name}, and name the directory that contains .glusterfs",
        )
    if directory.volume_id != volume.id or directory.stamp.brick != brick.id:
        await check_not_another_brick(context, volume, path)
        raise StepFailed(
            f"{path} is not the directory of brick {name}, because its stamp names another brick",
            hint="name the directory on that brick's own disk; force does not skip this check",
        )
    await in_thread(brick_use.check_unserved, path, context.running_bricks())
    features = context.features
    is_silent = brick.peer_id not in features.online() and brick.peer_id != context.peer_id
    last_port = directory.stamp.own.port
    if is_silent and await accepts_connection(view.host(brick.peer_id), last_port, CONNECT_S):
        raise StepFailed(
            f"brick {name} still runs without its daemon, so {path} can only be a copy of it",
            hint=f"start gd2raft on peer {view.host(brick.peer_id)}, or shut that machine down",
        )
    start_check = features.instance(StartCheck)
    if not arguments.accept_loss and await start_check.is_outdated(volume, brick, directory):
        raise StepFailed(
            f"{path} holds a stale copy of brick {name}, which was written to later",
            hint="name the brick's current directory; if that is lost, "
            + (
                "add accept-loss to give up the later writes"
                if volume.kind == "distribute"
                else "use replace-brick with an empty directory"
            ),
        )
    return {}


async def vacated(context: StepContext, arguments: HoldBrick) -> Facts:
    local = context.features.instance(StartCheck).bricks.at(arguments.path)
    assert local is not None, "the volume is locked"
    if context.features.processes.status(arguments.path).pid:
        name = brick_name(context.view(), local.brick)
        if local.brick.device:
            raise StepFailed(
                f"brick {name} is running, so the disk of its device has not moved",
                hint="name the device whose bricks are offline, and the path that its disk has now",
            )
        raise StepFailed(
            f"brick {name} is running from its own directory, so the other one is only a copy",
            hint=f"to move the brick, stop it with `gd2 volume reset-brick {arguments.volume} "
            f"{name} start`, copy it again, and repeat this command",
        )
    return {}


async def mark_left(context: StepContext, arguments: MarkLeft) -> Facts:
    """Store the volume's new bricks in the directory that an adopted brick has left behind.

    No other brick may be there to tell that the directory is outdated, if an older export is
    restored or the brick's new peer goes offline.
    """
    volume, brick = _locked(context, arguments.volume, arguments.brick)
    view, path = context.view(), arguments.path
    claim = search.missing(view, volume, brick).claim
    listed = replace(brick_lists.of_volume(view, volume, time.time()), left=True)

    def note() -> None:
        if _owner(volume, search.marked(path)) != brick:
            return
        # The former path may be a second mount of the directory that the brick now serves.
        if brick.peer_id != context.peer_id or not search.is_claimed(path, claim):
            brick_list_file.update(path, listed)

    with brick_paths.explained(path):
        await in_thread(note)
    return {}


STEPS = (
    StepCode(INHERIT_BRICK, inherit, nothing_to_undo),
    StepCode(ADOPT_BRICK, adopt, nothing_to_undo),
    StepCode(BRICK_VACATED, vacated, nothing_to_undo),
    StepCode(MARK_LEFT, mark_left),
)
