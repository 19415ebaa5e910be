"""Reads a directory's gfid, current path and quota usage through a mount.

These functions block. This module must not depend on which directories have limits.
"""

from __future__ import annotations

import contextlib
import errno
import os
import struct
import uuid
from pathlib import Path

import msgspec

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


def gfid_of(root: Path, path: str) -> str:
    """Return the gfid of the directory at a path in the volume.

    Raises OSError with ENOENT, ENOTDIR or any error from the volume.
    """
    place = root / path.lstrip("/")
    descriptor = os.open(place, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
    os.close(descriptor)
    return str(uuid.UUID(os.getxattr(place, GFID).decode().rstrip("\0")))


def make_directories(root: Path, path: str) -> None:
    """Create a directory in the volume, with its parents. Raises OSError.

    Symbolic links are not followed, because a user of the volume could point one out of it.
    """
    flags = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW
    with contextlib.ExitStack() as opened:
        parent = os.open(root, flags)
        opened.callback(os.close, parent)
        for name in filter(None, path.split("/")):
            with contextlib.suppress(FileExistsError):
                os.mkdir(name, 0o755, dir_fd=parent)
            parent = os.open(name, flags, dir_fd=parent)
            opened.callback(os.close, parent)


def path_of(directory: Path) -> str:
    """Return the current path of a directory that was opened by gfid. Raises OSError."""
    return os.getxattr(directory, ANCESTRY).decode(errors="replace").rstrip("\0") or "/"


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
