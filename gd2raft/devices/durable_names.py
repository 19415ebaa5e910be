"""The mount options with which a change of names survives a power cut.

A brick ignores a client's fsync of a directory, so its file system must not need one.
"""

from collections.abc import Iterable, Iterator, Sequence

from gd2raft.mount_table import Mount

OPTIONS = {"xfs": ("wsync", "dirsync"), "ext4": ("dirsync", "sync"), "ext3": ("dirsync", "sync")}
"""The first option is the advised one. XFS shows sync after a remount, but still loses names."""
IMPOSSIBLE = ("btrfs",)
"""These accept dirsync and sync, but lose names with both."""
SCRATCH = "/tmp"
"""A boot may empty it, so a brick there is a trial unless it has a file system of its own."""


def missing(fstype: str, options: Iterable[str]) -> list[str]:
    """Return the options that a mount still needs."""
    accepted = OPTIONS.get(fstype, ())
    return list(accepted[:1]) if set(accepted).isdisjoint(options) else []


def troubles(table: Sequence[Mount], bricks: Iterable[str]) -> Iterator[str]:
    """Describe each mount that can lose names of these bricks. No disk is accessed.

    The text names no brick, so that an acknowledged notice does not return with each new volume.
    """
    points, held = {mount.point: mount for mount in table}, set[str]()
    for brick in bricks:
        point = brick
        while point not in points and point not in (SCRATCH, "/"):
            point = point.rpartition("/")[0] or "/"
        if point in points and point != SCRATCH:
            held.add(point)
    for point in sorted(held):
        mount, subject = points[point], f"{point}, which holds bricks,"
        if mount.fstype in IMPOSSIBLE:
            yield f"{subject} is {mount.fstype}, where no option protects the last renames"
        for option in missing(mount.fstype, mount.options.split(",")):
            yield f"{subject} is mounted without {option}"
