"""Reads the modification time of each copy of a file from its brick."""

import os
import stat
import struct

from gd2raft.brick.inside_volume import inside
from gd2raft.core import model
from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.brick_status import DISK_TIMEOUT_S
from gd2raft.process.disk_calls import DISKS
from gd2raft.queries.built_in import FileWanted

TIMES = "trusted.glusterfs.mdata"
"""Set by features.ctime: version, flags, then ctime, mtime and atime in seconds and nanoseconds."""
_MTIME = struct.Struct(">25xqq")


async def times(
    context: FeatureContext, volume: model.Volume, arguments: FileWanted
) -> dict[str, int]:
    """Return the mtime of `file` (a path or gfid:ID) by brick id, in ns since the epoch."""
    file = arguments["file"]
    found = {
        b.id: await DISKS.run(b.path, _mtime, b.path, file, timeout_s=DISK_TIMEOUT_S)
        for b in context.bricks(volume)
    }
    return {brick: mtime for brick, mtime in found.items() if mtime is not None}


def _path_on_brick(brick: str, file: str) -> str:
    """Translate gfid:ID to a path. The brick's own handle of a directory is a symbolic link."""
    if not file.startswith("gfid:"):
        return file
    handle = os.path.realpath(f"{brick}/{handle_of(file.removeprefix('gfid:'))}")
    return os.path.relpath(handle, os.path.realpath(brick))


def _mtime(brick: str, file: str) -> int | None:
    try:
        with inside(brick, _path_on_brick(brick, file)) as path:
            if stat.S_IMODE(os.stat(path).st_mode) == stat.S_ISVTX:
                return None  # This is a link file, and DHT keeps the data elsewhere.
            if TIMES not in os.listxattr(path):
                return None  # glfsheal cannot have made the times equal.
            seconds, nanoseconds = _MTIME.unpack_from(os.getxattr(path, TIMES))
    except OSError, ValueError, struct.error:
        return None
    return int(seconds * 10**9 + nanoseconds)
