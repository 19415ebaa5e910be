"""The extended attributes that rsync cannot copy, and that the receiver sets with root's rights."""

from __future__ import annotations

import contextlib
import os

from .brick_files import BY_GFID, Brick

SHARD_SIZE, FILE_SIZE = "trusted.glusterfs.shard.block-size", "trusted.glusterfs.shard.file-size"
OF_SHARDS = (SHARD_SIZE, FILE_SIZE)
CAPABILITY = "security.capability"
NOT_COPIED = ("security.selinux", "security.ima", "security.evm")
"""These describe the brick's own copy of a file."""


def is_copied(name: str) -> bool:
    """Exclude the rest of trusted.*, which holds GlusterFS's own state and its commands."""
    is_label = name.startswith("security.") and name not in NOT_COPIED
    return is_label or name in (*OF_SHARDS, "system.posix_acl_default")


def read(brick: Brick, gfid: str) -> dict[str, bytes]:
    """Return a file's attributes. The brick shows cheaply that most files have none."""
    names = brick.attribute_names(gfid) if brick.status(gfid) else None
    if names is not None and not any(map(is_copied, names)):
        return {}
    path, found = BY_GFID + gfid, {}
    for name in filter(is_copied, os.listxattr(path, follow_symlinks=False)):
        if name != CAPABILITY:
            found[name] = os.getxattr(path, name, follow_symlinks=False)
    with contextlib.suppress(OSError):  # A mount hides this one.
        found[CAPABILITY] = os.getxattr(brick.place(gfid), CAPABILITY, follow_symlinks=False)
    return found
