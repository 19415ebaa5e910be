"""Mounts a copy so that its brick directory appears at the path in its record.

Usually the copy is mounted at `mount`, and the brick is a directory in it. If the brick is deeper or
higher in its file system than the path suggests, the copy is mounted out of sight below `mount`, and
the brick directory is bound to the path.

The directory `mount` is created before a copy is attached, and removed after it is detached. After a
crash, it therefore shows that a logical volume may still be active.
"""

import contextlib
import os
import uuid

from msgspec.structs import replace

from gd2raft.commands.disk_copies import MOUNTS
from gd2raft.core.storage.disk_copies import DiskCopy, Location
from gd2raft.devices import mounts
from gd2raft.devices.run_command import DeviceAway
from gd2raft.devices.snapshots import backends
from gd2raft.mount_table import is_mounted
from gd2raft.process import mount_commands
from gd2raft.process.disk_calls import DISKS

HIDDEN = ".gd2-root"
VOLUME_ID = "trusted.glusterfs.volume-id"


async def close_to_other_users() -> None:
    """A copy is mounted writable, and a restore would bring a local user's changes into the volume."""
    with contextlib.suppress(FileNotFoundError):
        await DISKS.run(MOUNTS, os.chmod, MOUNTS, 0o700)


async def mount(copy: DiskCopy, location: Location) -> None:
    direct = replace(copy, location=location).natural_path == copy.path
    root = copy.mount if direct else f"{copy.mount}/{HIDDEN}"
    if not is_mounted(root):
        await DISKS.run(root, mounts.make_point, root)
        await close_to_other_users()
        await mounts.mount((*await backends.of(location).attach(location), root), root)
    if copy.mark:
        brick = f"{root}/{location.subdir}"
        await DISKS.run(brick, os.setxattr, brick, VOLUME_ID, uuid.UUID(copy.mark).bytes)
    if not (direct or is_mounted(copy.path)):
        words = mount_commands.of_directory(f"{root}/{location.subdir}")
        await mounts.mount((*words, copy.path), copy.path)


async def unmount(copy: DiskCopy, location: Location, *, detach: bool = True) -> None:
    """Unmount a copy and remove its mount points. Raises ProvisionFailed if it is in use."""
    if not (copy.mount and os.path.lexists(copy.mount)):
        return
    if not is_mounted(copy.mount):
        await mounts.unmount(copy.path, keep_point=copy.path == copy.mount)
        await mounts.unmount(f"{copy.mount}/{HIDDEN}")
    if detach:
        await mounts.unmount(copy.mount, keep_point=True)
        with contextlib.suppress(DeviceAway):
            await backends.of(location).detach(location)
    await mounts.unmount(copy.mount)
    if os.path.basename(copy.mount).startswith("brick"):
        with contextlib.suppress(OSError):  # Other bricks of the volume may still be mounted there.
            await DISKS.run(copy.mount, os.rmdir, os.path.dirname(copy.mount))
