"""The mount options with which a change of names survives a power cut.

A brick ignores a client's fsync of a directory, so its file system must not need one.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from pathlib import PurePosixPath

from gd2raft.core.wording import some
from gd2raft.mount_table import Mount

OPTIONS = {"xfs": "wsync", "ext4": "dirsync", "ext3": "dirsync"}
IMPOSSIBLE = ("btrfs",)
"""These accept dirsync and sync, but lose names with both."""


def missing(fstype: str, options: Iterable[str]) -> list[str]:
    """Return the options that a mount still needs."""
    if fstype not in OPTIONS or {OPTIONS[fstype], "dirsync", "sync"}.intersection(options):
        return []
    return [OPTIONS[fstype]]


def troubles(table: Sequence[Mount], bricks: Iterable[str]) -> Iterator[str]:
    """Describe each mount that can lose names of these bricks. No disk is accessed."""
    points, held = {mount.point: mount for mount in table}, dict[str, list[str]]()
    for brick in bricks:
        above = (brick, *map(str, PurePosixPath(brick).parents))
        if point := next(filter(points.__contains__, above), ""):
            held.setdefault(point, []).append(brick)
    for point, paths in held.items():
        mount, subject = points[point], f"{point}, which holds {some(paths, 3)},"
        if mount.fstype in IMPOSSIBLE:
            yield f"{subject} is {mount.fstype}, where a power cut can undo the last renames"
        for option in missing(mount.fstype, mount.options.split(",")):
            yield f"{subject} is mounted without {option}"
