"""Lists mounts from the kernel's mount table, because accessing a file system could hang."""

import functools
import os
import re
from collections.abc import Sequence
from pathlib import Path

import msgspec

TABLE = Path("/proc/self/mountinfo")
_ESCAPE = re.compile(rb"\\([0-7]{3})")


class Mount(msgspec.Struct, frozen=True):
    """One line of the table.

    `device` is MAJOR:MINOR, and `root` is the directory of the file system that appears at `point`.
    `options` holds those of the mount and of the file system.
    """

    device: str
    root: str
    point: str
    fstype: str
    source: str
    options: str


def mounts() -> list[Mount]:
    """Return all mounts, with later ones after those that they cover."""
    return list(_parsed(TABLE.read_bytes()))


def mounts_of(pid: int) -> list[Mount]:
    """Return the mounts that another process sees. Raises OSError if it has exited."""
    return list(_parsed(Path(f"/proc/{pid}/mountinfo").read_bytes()))


@functools.lru_cache(maxsize=1)
def _parsed(table: bytes) -> tuple[Mount, ...]:
    """Parse the table only when it has changed, because each brick's status needs it."""
    found = []
    for fields in _lines(table):
        fstype, source, options = map(_decoded, fields[fields.index(b"-", 6) + 1 :][:3])
        device, root, point, own = map(_decoded, fields[2:6])
        merged = ",".join(dict.fromkeys(f"{own},{options}".split(",")))
        found.append(Mount(device, root, point, fstype, source, merged))
    return tuple(found)


def holding(table: Sequence[Mount], path: str) -> Mount:
    """Return the mount that shows `path`, which must not contain symbolic links."""
    above = (
        each for each in reversed(table) if f"{path}/".startswith(f"{each.point.rstrip('/')}/")
    )
    return max(above, key=lambda each: len(each.point), default=table[0])


def mount_points() -> list[str]:
    """Return the real paths of all mount points."""
    return [_decoded(fields[4]) for fields in _lines(TABLE.read_bytes())]


def _lines(table: bytes) -> list[list[bytes]]:
    return [line.split(b" ") for line in table.split(b"\n") if line]


def _decoded(field: bytes) -> str:
    if b"\\" in field:
        field = _ESCAPE.sub(lambda m: bytes([int(m[1], 8)]), field)
    return os.fsdecode(field)


def is_mounted(directory: str | Path) -> bool:
    """Return whether the path is a mount point, without accessing it.

    Symbolic links in its parent directories, such as /var/run, are followed.
    """
    parent, name = os.path.split(directory)
    return os.path.join(os.path.realpath(parent), name) in mount_points()
