"""Mounts a volume briefly for queries that only a client can answer."""

from collections.abc import Callable
from pathlib import Path

from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import QueryFailed
from gd2raft.process.disk_calls import DISKS
from gd2raft.process.mount import MountFailed

MOUNT_S = 12.0


async def through_mount[T](
    context: FeatureContext,
    volume: model.Volume,
    client_pid: int,
    look: Callable[[Path], T],
    *,
    shared: bool = True,
) -> T:
    """Run `look`, which may block, on the root of a mount of the volume. Raises QueryFailed.

    `client_pid` tells GlusterFS's xlators which privileges the mount has. A `shared` mount is kept
    briefly for the next query, and bricks list it as a client during that time.
    """
    mount = (
        context.mounts.shared(volume, client_pid=client_pid, timeout_s=MOUNT_S)
        if shared
        else context.mounts.mounted(volume.name, client_pid=client_pid, timeout_s=MOUNT_S)
    )
    try:
        async with mount as root:
            return await DISKS.run(root, look, root)
    except MountFailed as error:
        raise QueryFailed(str(error), error.hint) from error
    except OSError as error:
        raise QueryFailed(
            f"volume {volume.name} does not answer: {error.strerror}; check its bricks with "
            "`gd2 volume status`"
        ) from error
