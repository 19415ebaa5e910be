"""Lists mounts from the kernel's mount table, because accessing a file system could hang."""

from __future__ import annotations

import os
import re
from pathlib import Path

TABLE = Path("/proc/self/mountinfo")
_ESCAPE = re.compile(rb"\\([0-7]{3})")


def mount_points() -> list[str]:
    """Return the real paths of all mount points, decoding the table's octal escapes."""
    fields = (line.split(b" ")[4] for line in TABLE.read_bytes().split(b"\n") if line)
    return [os.fsdecode(_ESCAPE.sub(lambda m: bytes([int(m[1], 8)]), field)) for field in fields]


def is_mounted(directory: str | Path) -> bool:
    """Return whether the path is a mount point, without accessing it.

    Symbolic links in its parent directories, such as /var/run, are followed.
    """
    parent, name = os.path.split(directory)
    return os.path.join(os.path.realpath(parent), name) in mount_points()
