"""Adds nosuid and nodev to the mounts that the daemon has found in place of its own.

Mounts outlive the daemon, so they may come from an earlier release, from glusterd or from the lines
that glusterd and heketi have added to /etc/fstab.
"""

import asyncio
from collections.abc import Callable, Collection

from gd2raft import mount_table
from gd2raft.commands.disk_copies import MOUNTS
from gd2raft.devices import mounts
from gd2raft.devices.snapshots import mounting
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.exposed_mounts import GLUSTER_RUN

CHECK_EVERY_S = 60.0


def controller(brick_mounts: Callable[[], Collection[str]]) -> Controller:
    """`brick_mounts` returns the mount points of this peer's bricks on devices."""

    async def reconcile(_: FeatureContext) -> float:
        table = await asyncio.to_thread(mount_table.mounts)
        if any(mount.point.startswith(f"{MOUNTS}/") for mount in table):
            await mounting.close_to_other_users()
        of_bricks = brick_mounts()
        await mounts.restrict(
            mount
            for mount in table
            if mount.point.startswith(f"{GLUSTER_RUN}/") or mount.point in of_bricks
        )
        return CHECK_EVERY_S

    return Controller(name="mount restrictions", reconcile=reconcile, needs_current_state=False)
