"""Tells which paths would disappear with the container that the daemon runs in."""

import os
from collections.abc import Sequence

from gd2raft import mount_table

IN_CONTAINER = "_GD2RAFT_CONTAINER"
"""The environment variable that `gd2raft container` sets for its daemon."""
_TEMPORARY = ("tmpfs", "ramfs", "devtmpfs", "overlay", "fuse.fuse-overlayfs")


def is_persistent(path: str, table: Sequence[mount_table.Mount]) -> bool:
    mount = mount_table.holding(table, os.path.realpath(path))
    return mount.point != "/" and mount.fstype not in _TEMPORARY


def would_disappear(path: str) -> bool:
    return IN_CONTAINER in os.environ and not is_persistent(path, mount_table.mounts())
