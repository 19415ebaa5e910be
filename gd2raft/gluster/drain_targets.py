"""Builds the request with which a drain moves a brick, for the move itself and for its preview.

A brick in a directory gets the same path on the new peer. If that peer's disk were not mounted, the
brick would fill the file system below it, so the path must be under the mount point of the old one.
"""

import shlex

from gd2raft.commands.volume_replace_brick import VolumeReplaceBrick
from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.plan import Refused
from gd2raft.core.records import Drain
from gd2raft.core.storage import drains
from gd2raft.gluster.evidence.brick_disks import USAGE, of_bricks
from gd2raft.gluster.evidence.open_files import Inquirer


async def move_request(
    context: Inquirer, volume: model.Volume, brick: model.Brick, drain: Drain | None
) -> VolumeReplaceBrick:
    """Raises Refused if the new directory would be on the wrong disk."""
    if brick.device or drain is None:
        return VolumeReplaceBrick(
            volume=volume.name, src_peerid=brick.peer_id, src_brickpath=brick.path
        )
    mount = await _checked_mount_point(context, volume, brick, drain)
    return VolumeReplaceBrick(
        volume=volume.name,
        src_peerid=brick.peer_id,
        src_brickpath=brick.path,
        dst_peerid=drain.to,
        dst_brickpath=brick.path,
        flags={
            "create-brick-dir": True,
            "allow-root-dir": True,
            "allow-mount-as-brick": mount == brick.path,
        },
    )


async def _checked_mount_point(
    context: Inquirer, volume: model.Volume, brick: model.Brick, drain: Drain
) -> str:
    view = context.view()
    if view.peer(drain.to) is None:
        again = shlex.join(("gd2", "peer", "drain", view.host(brick.peer_id), "to", "NEWHOST"))
        raise Refused(
            "the peer that was to receive it has left the pool",
            hint=f"name another one with `{again}`",
            code="peer-not-found",
        )
    new = drains.successor_in_directory(brick, drain.to)
    alike = [each for each in volume.subvol_of(brick).bricks if each.path == brick.path]
    usages = await of_bricks(context, USAGE, [new, *alike], volume)
    if new.id not in usages:
        raise Refused(
            f"the disk of {brick_name(view, new)} cannot be examined",
            hint="bring that peer and its disk online",
            code="peer-offline",
        )
    found = usages[new.id].mount_point
    if brick.id in usages:
        expected = {usages[brick.id].mount_point}
    else:  # The other bricks with the same path show where a dead one was mounted.
        expected = {usages[each.id].mount_point for each in alike if each.id in usages}
    if found in drain.mount_points or expected == {found}:
        return found
    old = "the mount point of the old brick is unknown"
    if len(expected) == 1:
        old = f"the old brick is below {expected.pop()}"
    accept = shlex.join(("gd2", "peer", "drain", view.host(brick.peer_id), "mount-point", found))
    raise Refused(
        f"{brick_name(view, new)} would be below the mount point {found}, but {old}",
        hint=f"mount the brick's disk on {view.host(drain.to)}, and the brick moves automatically. "
        f"If {found} is the right file system, run `{accept}`",
        code="other-mount-point",
    )
