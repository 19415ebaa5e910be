"""The records of disk copies, which are point-in-time copies of the file systems of bricks.

A volume snapshot has one disk copy per brick, and the bricks of a clone are disk copies. Each peer
keeps its disks in line with its records (devices/snapshots/keeper.py). It mounts the copies that are
wanted, and it deletes a record only after the copy is gone, so a crash leaves nothing behind.

Keys:
    copies/PEER-ID/ID   DiskCopy;   guard key: copies/PEER-ID
"""

from collections.abc import Iterable
from typing import Literal

import msgspec

from gd2raft.core import model, plan
from gd2raft.core.model import Record

Backend = Literal["btrfs", "loop", "lvm", "directory"]
"""The back end "directory" only holds the replaced files of a restored brick."""


class Location(Record, frozen=True, kw_only=True, omit_defaults=True):
    """Identifies a subvolume, an image file, a logical volume or a directory.

    disk: The UUID of the btrfs file system or of the volume group, or the id of the loop device.
    name: The subvolume's path from the top level, the logical volume's name, or an absolute path.
    group: The last known name of the volume group. It is trusted only if `disk` is empty.
    subdir: The brick's directory, relative to the root of the copy.
    fstype, options: How the file system is mounted.
    """

    backend: Backend
    disk: str = ""
    name: str
    group: str = ""
    subdir: str = ""
    fstype: str = ""
    options: str = ""


class CopyDamage(Record, frozen=True, kw_only=True, omit_defaults=True):
    """The brick was known to be damaged when it was copied. See known_damage.py for `spreads`."""

    spreads: bool = False


class DiskCopy(Record, frozen=True, kw_only=True, omit_defaults=True):
    """A copy of one brick, on the same disk as the brick.

    id: 32 hexadecimal digits.
    owner: What the copy belongs to, for messages, such as "snapshot s1".
    volume, source: The volume and the path of the brick that was copied.
    mount, path: The directory that the copy's mounts use, and the brick directory at or below it.
    mark: The volume id that the brick directory is given when it is mounted.
    space: The key of the space on a device (devices.Space) whose disk holds the copy, if any.
    undersized: The brick had yet to grow to its recorded size when it was copied.
    is_brick: The copy is a brick of the volume `owner`, and is deleted together with that brick.
    keep_data: Deleting the record only unmounts the copy, because gd2raft did not create it.
    leaving: The peer is to delete the copy and then this record.
    lost: The peer's latest check did not find the copy or its disk.
    location, pause_ms: Where the copy is, and how long the brick was paused for it.
    """

    id: str
    peer_id: str
    owner: str
    volume: str
    source: str
    mount: str = ""
    path: str = ""
    mark: str = ""
    space: str = ""
    undersized: bool = False
    mounted: bool = False
    is_brick: bool = False
    keep_data: bool = False
    leaving: bool = False
    location: Location | None = None
    pause_ms: float = 0.0
    lost: bool = False
    damage: CopyDamage | None = None

    @property
    def key(self) -> str:
        return f"{prefix(self.peer_id)}{self.id}"

    @property
    def natural_path(self) -> str:
        """The brick directory if the copy is mounted at `mount`. `path` may differ from it."""
        return f"{self.mount}/{self.location.subdir if self.location else ''}".rstrip("/")


def prefix(peer_id: str) -> str:
    return f"{model.COPIES}{peer_id}/"


def find(view: model.View, peer_id: str, copy_id: str) -> DiskCopy | None:
    return model.read(view.reader, f"{prefix(peer_id)}{copy_id}", DiskCopy)


def of_peer(view: model.View, peer_id: str) -> list[DiskCopy]:
    return model.read_all(view.reader, prefix(peer_id), DiskCopy)


def under(view: model.View, brick: model.Brick) -> DiskCopy | None:
    """Return the copy that holds the brick of a clone. It has the id of the brick."""
    copy = find(view, brick.peer_id, brick.id.replace("-", ""))
    return copy if copy is not None and copy.is_brick else None


def is_mounted_by_daemon(view: model.View, brick: model.Brick) -> bool:
    """Return whether the brick is on a device or in a copy, rather than in a user's directory."""
    return bool(brick.device) or under(view, brick) is not None


def changed(view: model.View, copy: DiskCopy, **fields: object) -> plan.Change:
    return plan.put(view, copy.key, msgspec.structs.replace(copy, **fields))


def given_back(view: model.View, bricks: Iterable[model.Brick]) -> tuple[plan.Change, ...]:
    """Mark the copies that hold these removed bricks as leaving."""
    held = filter(None, (under(view, brick) for brick in bricks))
    return tuple(changed(view, copy, leaving=True, mounted=False) for copy in held)
