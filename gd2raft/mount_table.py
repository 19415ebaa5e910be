"""What is mounted on this machine, by the kernel's table: asking a file system could hang."""

from __future__ import annotations

import os
import re
from pathlib import Path

TABLE = Path("/proc/self/mountinfo")
_ESCAPE = re.compile(rb"\\([0-7]{3})")


def mount_points() -> list[str]:
    """Real paths. The table has blanks and backslashes in octal, other bytes as they are."""
    fields = (line.split(b" ")[4] for line in TABLE.read_bytes().split(b"\n") if line)
    return [os.fsdecode(_ESCAPE.sub(lambda m: bytes([int(m[1], 8)]), field)) for field in fields]


def is_mounted(folder: str | Path) -> bool:
    """Symbolic links above `folder` are followed (/var/run is one); it is not touched itself."""
    parent, name = os.path.split(folder)
    return os.path.join(os.path.realpath(parent), name) in mount_points()
