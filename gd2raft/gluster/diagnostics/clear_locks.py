"""Clears the locks that clients hold on a path.

This frees a client that is blocked on a lock whose holder will never return.
"""

import ctypes
import os
from pathlib import Path

from gd2raft.brick.inside_volume import inside
from gd2raft.core import model
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.client_mount import through_mount
from gd2raft.queries.built_in import LocksCleared, LocksWanted

CLIENT_PID = -4
"""The special client pid that GlusterFS exempts from server.root-squash."""
ATTRIBUTE_BYTES_MAX = 65536


async def clear(
    context: FeatureContext, volume: model.Volume, arguments: LocksWanted
) -> LocksCleared:
    """Clear the locks, and return the bricks' reports."""
    return await through_mount(
        context,
        volume,
        CLIENT_PID,
        lambda root: _clear(root, arguments["path"], arguments["key"]),
        shared=False,
    )


def _clear(root: Path, path: str, key: str) -> LocksCleared:
    try:
        with inside(root, path) as place:
            report = _read_once(place, key)
    except FileNotFoundError, NotADirectoryError:
        return {"missing": True}
    return {
        "lines": [
            line.strip()
            for line in report.decode(errors="replace").rstrip("\0").splitlines()
            if line.strip()
        ]
    }


def _read_once(file: Path, key: str) -> bytes:
    """os.getxattr would ask again with a larger buffer, and then find no locks to report."""
    value = ctypes.create_string_buffer(ATTRIBUTE_BYTES_MAX)
    arguments = bytes(file), os.fsencode(key), value, ctypes.c_size_t(len(value))
    if (size := ctypes.CDLL(None, use_errno=True).getxattr(*arguments)) < 0:
        raise OSError(number := ctypes.get_errno(), os.strerror(number))
    return value.raw[:size]
