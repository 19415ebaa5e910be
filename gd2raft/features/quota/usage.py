"""Reads a directory's gfid, current path and quota usage through a mount.

These functions block. This module must not depend on which directories have limits.
"""

import errno
import os
import struct
import uuid
from pathlib import Path

import msgspec

from gd2raft.brick.inside_volume import inside
from gd2raft.features.quota.commands.common import PREFIX

CLIENT_PID = -5
"""The special client pid for setting limits.

The quota xlator refuses its attributes from any other client, and lets this one exceed limits.
"""
SIZE = PREFIX + "size"
GFID = "glusterfs.gfid.string"
ANCESTRY = "glusterfs.ancestry.path"


class Used(msgspec.Struct, frozen=True):
    """The usage of a directory tree, including its root. `bytes` excludes holes in files."""

    bytes: int
    files: int
    directories: int


def by_gfid(root: Path, gfid: str) -> Path:
    return root / ".gfid" / str(uuid.UUID(gfid))


def gfid_of(root: Path, path: str, *, create: bool = False) -> str:
    """Return the gfid of the directory at a path in the volume. `create` makes it if it is missing.

    Raises OSError with ENOENT, ENOTDIR or any error from the volume.
    """
    with inside(root, path, create=create) as place:
        os.close(os.open(place, os.O_RDONLY | os.O_DIRECTORY))
        return str(uuid.UUID(os.getxattr(place, GFID).decode().rstrip("\0")))


def path_of(directory: Path) -> str:
    """Return the current path of a directory that was opened by gfid. Raises OSError."""
    return os.getxattr(directory, ANCESTRY).decode(errors="backslashreplace").rstrip("\0") or "/"


def used_of(directory: Path) -> Used | None:
    """Return the directory's usage, or None if it is not counted yet. Raises OSError."""
    try:
        value = os.getxattr(directory, SIZE)
    except OSError as error:
        if error.errno == errno.ENODATA:
            return None
        raise
    return parse_used(value)


def parse_used(value: bytes) -> Used:
    """Parse the attribute SIZE, which has no counts unless inode quota is supported."""
    size, files, directories = (
        struct.unpack(">qqq", value)
        if len(value) == 24
        else (*struct.unpack(">q", value[:8]), 0, 0)
    )
    return Used(max(0, size), max(0, files), max(0, directories))
