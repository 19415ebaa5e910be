"""The interface of a back end, which stores copies as subvolumes, images or logical volumes."""

import os
import re
from typing import Protocol

import msgspec

from gd2raft.core.storage.disk_copies import Location
from gd2raft.core.storage.placement import shown
from gd2raft.devices.run_command import ProvisionRefused, Words
from gd2raft.mount_table import Mount

FULL_PERCENT = 90.0
"""No copy is made on a file system that is this full. Thin pools have a lower limit."""


class Usage(msgspec.Struct, frozen=True):
    """What `snapshot status` shows about a copy.

    `size` is in bytes, and `data_percent` is the share of it that holds data. On btrfs both
    describe the whole file system.
    """

    device: str
    group: str
    size: int
    data_percent: float


class Room(msgspec.Struct, frozen=True):
    """The size and the free space, in bytes, of the storage that `what` describes."""

    what: str
    size: int
    free: int


class Unsuitable(ProvisionRefused):
    """The brick's file system cannot be copied. The message is the reason, without the brick."""


class Backend(Protocol):
    """Methods raise ProvisionFailed, or DeviceAway if the disk is missing.

    A copy that was interrupted either does not exist or can be removed with `remove`.
    """

    def beside(self, source: Location, name: str) -> Location:
        """Return the location of a copy with this name on the disk of `source`."""
        ...

    async def check(self, source: Location) -> None:
        """Raise Unsuitable if the disk cannot hold one more copy."""
        ...

    async def room_below(self, location: Location) -> Room | None:
        """Return the storage that can fill up while the file system on it still has free space."""
        ...

    async def duplicate(
        self, source: Location, target: Location, mount: str, *, live: bool = False
    ) -> None:
        """Copy `source` as quickly as possible. `mount` is a directory in it, if it is mounted.

        A `live` copy is going to replace the file system of a brick.
        """
        ...

    async def settle(self, target: Location) -> None:
        """Make a copy durable. This can wait until its source is no longer paused."""
        ...

    async def exists(self, location: Location) -> bool: ...

    async def rename(self, location: Location, target: Location) -> None: ...

    async def remove(self, location: Location) -> None:
        """Delete an unmounted copy if it exists."""
        ...

    async def attach(self, location: Location) -> Words:
        """Make the copy ready to be mounted. Return the mount command without its directory."""
        ...

    async def detach(self, location: Location) -> None:
        """Undo `attach` after the unmount."""
        ...

    async def usage(self, location: Location) -> Usage: ...

    async def copies(self, near: Location) -> list[Location]:
        """List everything on the disk that `beside` could have named."""
        ...


class Site(msgspec.Struct, frozen=True):
    """Where a brick is stored.

    `mounts` lists the mounts that show `location` or a part of it, in the order of mounting. Their
    `root` is relative to the location. `is_alone` means that it holds nothing but the brick.
    """

    location: Location
    mounts: tuple[Mount, ...]
    is_alone: bool


def name_of(peer_id: str, copy_id: str) -> str:
    """Return the name of a copy. It names the peer, because peers may share a disk."""
    return f"gd2_{peer_id[:8]}_{copy_id}"


def id_in(name: str, peer_id: str) -> str:
    """Return the id of this peer's copy that the name contains, or "".

    >>> id_in("/d/" + name_of("p", 32 * "a") + ".copy", "p") == 32 * "a", id_in("brick", "p")
    (True, '')
    """
    found = re.search(re.escape(name_of(peer_id, "")) + "([0-9a-f]{32})", name)
    return found[1] if found else ""


def room_in(what: str, directory: str | os.PathLike[str]) -> Room:
    """Measure the file system of a directory. This blocks."""
    found = os.statvfs(directory)
    return Room(what, found.f_blocks * found.f_frsize, found.f_bavail * found.f_frsize)


def check_room(room: Room) -> None:
    if room.size and (percent := 100 * (room.size - room.free) / room.size) >= FULL_PERCENT:
        raise Unsuitable(
            f"{room.what} is {percent:.0f} % full ({shown(room.free)} are free), and a copy would "
            "keep deleted data from being freed",
            hint="delete old snapshots or enlarge the file system",
        )
