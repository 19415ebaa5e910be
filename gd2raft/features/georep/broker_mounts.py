"""Creates and removes the mounts that the mountbroker gives to unprivileged users.

The user receives ROOT/mb_hive/NAME, a link to a mount point whose parent directory only that user
can enter. glusterd uses the same links, so either daemon can unmount what the other has mounted.
The mounts outlive the daemon, and the links are the only record of them.
"""

import asyncio
import contextlib
import os
import pwd
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

from gd2raft.devices import run_command
from gd2raft.mount_table import is_mounted
from gd2raft.process import log_errors
from gd2raft.process.mount import MountFailed, MountPlace

LINKS = "mb_hive"
PREFIX = "gd2raft-"
MOUNT_S = 60.0
UNUSED_AFTER_S = 90.0
"""gsyncd enters its mount at once, so an older mount that is not busy has been abandoned."""


class BrokerMount(NamedTuple):
    link: Path
    point: Path
    uid: int

    @property
    def volume(self) -> str:
        """The name of the mounted volume, or "" if glusterd made the mount."""
        return self.point.name if self.point.parent.name.startswith(PREFIX) else ""

    def is_old(self) -> bool:
        try:
            return time.time() - self.link.lstat().st_mtime > UNUSED_AFTER_S
        except FileNotFoundError:
            return False


async def mount(place: MountPlace, root: Path, user: pwd.struct_passwd, volume: str) -> Path:
    """Mount the volume for the user, and return the link. Raises MountFailed or OSError."""
    await asyncio.to_thread(_prepare, root)
    private = Path(await asyncio.to_thread(tempfile.mkdtemp, prefix=PREFIX, dir=root))
    made = BrokerMount(root / LINKS / private.name, private / volume, user.pw_uid)
    log_file = str(place.logdir / f"{volume}-mountbroker.log")
    offset = log_errors.size_of(log_file)
    options = (f"--user-map-root={user.pw_name}", "--aux-gfid-mount", "--acl", "--client-pid=-1")
    command = place.command(volume, log_file, options)
    try:
        await asyncio.to_thread(made.point.mkdir)
        await asyncio.to_thread(made.link.symlink_to, Path("..", made.point.relative_to(root)))
        await run_command.run([*command, str(made.point)], MOUNT_S)
    except (OSError, run_command.ProvisionFailed) as error:
        await unmount(made, "--lazy")
        why = log_errors.errors_since(log_file, offset) or error
        raise MountFailed(
            f"cannot mount volume {volume}: {why}; check that its bricks are online with `gd2 "
            f"volume status {volume}`"
        ) from error
    # Until now, the user could not tamper with the mount point.
    await asyncio.to_thread(os.chown, private, user.pw_uid, 0)
    return made.link


def find(root: Path, link: Path) -> BrokerMount | None:
    """Return the mount behind one of the mountbroker's links, without accessing the mount."""
    if link.parent != root / LINKS:
        return None
    try:
        point = Path(os.path.normpath(link.parent / os.readlink(link)))
        return BrokerMount(link, point, point.parent.lstat().st_uid)
    except OSError, ValueError:
        return None


def find_all(root: Path) -> list[BrokerMount]:
    return [made for link in (root / LINKS).glob("*") if (made := find(root, link))]


async def unmount(made: BrokerMount, *flags: str) -> bool:
    """Remove the mount and its directories. Return False if it is busy."""
    if is_mounted(made.point):
        try:
            await run_command.run(["umount", "--no-canonicalize", *flags, str(made.point)])
        except run_command.ProvisionFailed:
            return not is_mounted(made.point)
    await asyncio.to_thread(_remove, made)
    return True


def _remove(made: BrokerMount) -> None:
    made.link.unlink(missing_ok=True)
    with contextlib.suppress(OSError):
        made.point.rmdir()
    if made.volume:
        with contextlib.suppress(OSError):
            made.point.parent.rmdir()


def _prepare(root: Path) -> None:
    for directory in (root, root / LINKS):
        with contextlib.suppress(FileExistsError):
            directory.mkdir()
            directory.chmod(0o711)
        status = directory.stat()
        if status.st_uid != os.geteuid() or status.st_mode & 0o022:
            raise MountFailed(
                f"users other than root can change {directory}; run: chown root {directory} && "
                f"chmod 711 {directory}"
            )
