"""Mounts, grows and unmounts a brick's file system, and creates and removes its mount point."""

import asyncio
import os
from collections.abc import Iterable
from pathlib import Path

from gd2raft import mount_table
from gd2raft.devices import command_lines
from gd2raft.devices.run_command import ProvisionFailed, Words, run
from gd2raft.mount_table import Mount, is_mounted
from gd2raft.process import mount_commands, procfs
from gd2raft.process.disk_calls import DISKS

UMOUNT_S = 20.0
GROW_S = 60.0
SECTOR = 512


async def mount(words: Words, directory: str) -> None:
    """Create the mount point and run the mount command. Raises ProvisionFailed."""
    await DISKS.run(directory, make_point, directory)
    await run(words)


def find(directory: str) -> Mount:
    """Return the mount at a brick's mount point. Raises ProvisionFailed if there is none."""
    if not is_mounted(directory):
        raise ProvisionFailed(f"nothing is mounted at {directory}")
    parent, name = os.path.split(directory)
    return mount_table.holding(mount_table.mounts(), os.path.join(os.path.realpath(parent), name))


async def grow(mount: Mount, size: int) -> None:
    """Durably make a file system fill its block device, which must have at least `size` bytes."""
    sectors = await asyncio.to_thread(Path(f"/sys/dev/block/{mount.device}/size").read_text)
    # xfs_growfs succeeds if there is nothing to do, so it would not reveal this.
    if int(sectors) * SECTOR < size:
        raise ProvisionFailed(
            f"the kernel still has the old size of {mount.source}",
            hint="see dmesg; for a logical volume, run `lvchange --refresh` on it",
        )
    await run(command_lines.grow(mount.fstype, mount.source, mount.point), GROW_S)
    await run(command_lines.flush(mount.point), GROW_S)


async def restrict(found: Iterable[Mount]) -> None:
    """Add nosuid and nodev to existing mounts. Raises ProvisionFailed after trying all of them."""
    failures = []
    visible = {each.point: each for each in found}  # Later mounts cover earlier ones.
    for each in visible.values():
        if mount_commands.is_restricted(each):
            continue
        try:
            await run((*mount_commands.restricting(each), each.point))
        except ProvisionFailed as error:
            if is_mounted(each.point):
                failures.append(error)
    if failures:
        raise failures[0]


def make_point(directory: str) -> None:
    try:
        os.makedirs(directory, mode=0o755, exist_ok=True)
    except OSError as error:
        raise ProvisionFailed(
            f"the brick's mount point {directory} can't be created: {error.strerror}",
            hint="check that the disk that holds it is not full or read-only",
        ) from error


async def unmount(directory: str, *, keep_point: bool = False) -> None:
    """Unmount a brick and remove its mount point. Raises ProvisionFailed if it is in use."""
    if is_mounted(directory):
        try:
            await run(command_lines.umount(directory), UMOUNT_S)
        except ProvisionFailed as error:
            error.hint = await asyncio.to_thread(_advice_on_bricks, directory) or error.hint
            raise
    try:
        # A read-only file system refuses to remove even a missing directory.
        if not keep_point and os.path.lexists(directory):
            await DISKS.run(directory, os.rmdir, directory)
    except FileNotFoundError:
        pass
    except OSError as error:
        raise ProvisionFailed(
            f"{directory} can't be removed: {error.strerror}",
            hint="files were written there while nothing was mounted: move them away",
        ) from error


def _advice_on_bricks(directory: str) -> str:
    """Name a brick process that has kept files open, as a shared one can after a detach.

    Once the bitrot signer has disconnected from a brick's changelog, GlusterFS believes that it has
    already shut that brick down, and never closes it.
    """
    for pid, _ in procfs.bricks():
        if any(path.startswith(f"{directory}/") for path in procfs.open_files(pid).values()):
            return (
                f"the brick process {pid} still has its files open. If `gd2 peer ok-to-stop` allows "
                f"it for this peer, run `kill -KILL {pid}` there, and its other bricks restart"
            )
    return ""
