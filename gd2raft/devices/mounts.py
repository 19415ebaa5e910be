"""Mounting and unmounting the file system of a brick, with its folder."""

from __future__ import annotations

import os

from gd2raft.devices import command_lines
from gd2raft.devices.run_command import ProvisionFailed, Words, run
from gd2raft.mount_table import is_mounted

UMOUNT_S = 20.0


async def mount(words: Words, folder: str) -> None:
    """Raises ProvisionFailed."""
    try:
        os.makedirs(folder, mode=0o755, exist_ok=True)
    except OSError as error:
        raise ProvisionFailed(f"{folder} can't be made: {error.strerror}") from error
    await run(words)


async def unmount(folder: str) -> None:
    """Raises ProvisionFailed, while somebody uses it."""
    if is_mounted(folder):
        await run(command_lines.umount(folder), UMOUNT_S)
    try:
        # a file system that is read-only refuses to remove even what isn't there
        if os.path.lexists(folder):
            os.rmdir(folder)
    except FileNotFoundError:
        pass
    except OSError as error:
        raise ProvisionFailed(
            f"{folder} can't be removed: {error.strerror}",
            hint="something was written there while nothing was mounted: move it away",
        ) from error
