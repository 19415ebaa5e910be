"""Reads the modification time of each copy of a file from its brick."""

from __future__ import annotations

import asyncio
import os
import stat
import struct
from collections.abc import Mapping
from typing import Any

from gd2raft.core import model
from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import Answer

TIMES = "trusted.glusterfs.mdata"
"""Set by features.ctime: version, flags, then ctime, mtime and atime in seconds and nanoseconds."""
_MTIME = struct.Struct(">25xqq")


async def times(
    context: FeatureContext, volume: model.Volume, arguments: Mapping[str, Any]
) -> Answer:
    """Return the mtime of `file` (a path or gfid:ID) by brick id, in ns since the epoch."""
    file = str(arguments["file"])
    if file.startswith("gfid:"):
        file = handle_of(file.removeprefix("gfid:"))
    found = {b.id: await asyncio.to_thread(_mtime, b.path, file) for b in context.bricks(volume)}
    return {brick: mtime for brick, mtime in found.items() if mtime is not None}


def _mtime(brick: str, file: str) -> int | None:
    try:
        path = os.path.realpath(f"{brick}/{file}")
        found = os.stat(path)
        link_file = stat.S_IMODE(found.st_mode) == stat.S_ISVTX  # DHT keeps the data elsewhere.
        if link_file or not path.startswith(f"{os.path.realpath(brick)}/"):
            return None
        if TIMES not in os.listxattr(path):
            return None  # glfsheal cannot have made the times equal.
        seconds, nanoseconds = _MTIME.unpack_from(os.getxattr(path, TIMES))
    except (OSError, ValueError, struct.error):
        return None
    return int(seconds * 10**9 + nanoseconds)
