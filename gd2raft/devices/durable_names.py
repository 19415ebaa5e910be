"""Decides whether a change of names on a brick survives a power cut, and arranges that on ext4.

A brick ignores a client's fsync of a directory, so its file system must not need one. XFS needs a
mount option for that. On ext4, the attribute D (`chattr +D`) does the same for one directory and
is inherited by its new subdirectories. A new brick gets it before anything else is created. A used
brick gets it from a walk that ends at `.glusterfs`, so that directory stands for the whole brick.
"""

import contextlib
import os
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

import msgspec

from gd2raft import mount_table
from gd2raft.core.volumes.brick_layout import INDICES
from gd2raft.devices.snapshots import inode_attributes
from gd2raft.mount_table import Mount

OPTIONS = {"xfs": ("wsync", "dirsync"), "ext4": ("dirsync", "sync"), "ext3": ("dirsync", "sync")}
"""The first option is the advised one. XFS shows sync after a remount, but still loses names."""
WITH_ATTRIBUTE = ("ext4", "ext3")
IMPOSSIBLE = ("btrfs",)
"""These accept dirsync and sync, but lose names with both."""
IN_MEMORY = ("tmpfs", "ramfs")
SCRATCH = "/tmp"
"""A boot may empty it, so a brick there is a trial unless it has a file system of its own."""
DIRSYNC = 0x10000
"""The attribute D in <linux/fs.h>."""
MARKER = ".glusterfs"


class Disk(msgspec.Struct, frozen=True):
    """The file system of a directory. `is_root` means that it is the machine's root file system.

    `loses_names` is false for a file system about which nothing is known.
    """

    point: str
    fstype: str
    is_root: bool
    loses_names: bool


def missing(fstype: str, options: Iterable[str]) -> list[str]:
    """Return the options that a mount still needs."""
    accepted = OPTIONS.get(fstype, ())
    return list(accepted[:1]) if set(accepted).isdisjoint(options) else []


def disk_of(path: str) -> Disk:
    """Examine a directory, which need not exist yet. This blocks.

    Raises OSError if its parent is missing, which usually means that its disk is not mounted.
    """
    os.stat(os.path.dirname(path))
    table = mount_table.mounts()
    mount = mount_table.holding(table, os.path.realpath(path))
    is_root = mount.device == mount_table.holding(table, "/").device
    loses_names = mount.fstype in IN_MEMORY or _loses_names(mount, path)
    return Disk(mount.point, mount.fstype, is_root, loses_names)


def _loses_names(mount: Mount, brick: str) -> bool:
    if not missing(mount.fstype, mount.options.split(",")):
        return mount.fstype in IMPOSSIBLE
    return not (mount.fstype in WITH_ATTRIBUTE and has_attribute(f"{brick}/{MARKER}"))


def is_unused(path: str) -> bool:
    """Return whether a directory on ext4 has no subdirectory that would lack a new attribute."""
    directory = Path(path)
    return directory.stat().st_nlink == 2 + (directory / "lost+found").is_dir()


def has_attribute(directory: str) -> bool:
    try:
        with inode_attributes.opened(directory, os.O_RDONLY | os.O_DIRECTORY) as descriptor:
            return bool(inode_attributes.read(descriptor).flags & DIRSYNC)
    except OSError:
        return False


def set_attribute(directory: str, *, on: bool) -> None:
    """Set or clear the attribute D of one directory. Raises OSError."""
    with inode_attributes.opened(directory, os.O_RDONLY | os.O_DIRECTORY) as descriptor:
        _change(descriptor, on=on)


def _change(directory: int, *, on: bool) -> bool:
    """Set or clear the attribute of an open directory, and return whether that has changed it."""
    current = inode_attributes.read(directory)
    flags = current.flags | DIRSYNC if on else current.flags & ~DIRSYNC
    inode_attributes.write(directory, current._replace(flags=flags))
    return flags != current.flags


def needs_walk(brick: str, is_wanted: bool) -> bool:
    """Return whether the attribute of a brick is not as wanted. Raises OSError without its disk."""
    marker = f"{brick}/{MARKER}"
    os.stat(marker)
    if has_attribute(marker) == is_wanted:
        return False
    disk = disk_of(brick)
    return disk.fstype in WITH_ATTRIBUTE and (disk.loses_names or not is_wanted)


def walk(brick: str, *, on: bool) -> Iterator[None]:
    """Change the attribute of a brick in use, and yield after each directory. Raises OSError.

    A client can move a directory to a place that the walk has passed, so the walk is repeated until
    it finds nothing to change.
    """
    device = os.stat(brick).st_dev
    marker = f"{brick}/{MARKER}"
    has_changed = True
    while has_changed:
        has_changed = False
        for path, children, _, directory in os.fwalk(brick, onerror=_unless_gone):
            if os.fstat(directory).st_dev != device or path == f"{brick}/{INDICES}":
                children.clear()
            elif path != marker:
                with contextlib.suppress(PermissionError):  # It is immutable, and so are its names.
                    has_changed |= _change(directory, on=on)
            yield
    set_attribute(marker, on=on)


def _unless_gone(error: OSError) -> None:
    if not isinstance(error, FileNotFoundError | NotADirectoryError):
        raise error


def troubles(table: Sequence[Mount], bricks: Iterable[str]) -> Iterator[str]:
    """Describe each mount that can lose names of these running bricks.

    No disk is read, because a running brick keeps `.glusterfs` in memory. The text names
    no brick, so that an acknowledged notice does not return with each new volume.
    """
    points, held = {mount.point: mount for mount in table}, set[str]()
    for brick in bricks:
        point = brick
        while point not in points and point not in (SCRATCH, "/"):
            point = point.rpartition("/")[0] or "/"
        if point in points and point != SCRATCH and _loses_names(points[point], brick):
            held.add(point)
    for point in sorted(held):
        mount, subject = points[point], f"{point}, which holds bricks,"
        if mount.fstype in IMPOSSIBLE:
            yield f"{subject} is {mount.fstype}, where no option protects the last renames"
        elif mount.fstype in WITH_ATTRIBUTE:
            yield f"{subject} has neither dirsync nor the attribute D on all of its bricks"
        else:
            yield f"{subject} is mounted without {OPTIONS[mount.fstype][0]}"
