"""Looks up files on a brick by their gfid. Nothing here changes the brick."""

from __future__ import annotations

import contextlib
import errno
import os
import re
import stat
import struct
from pathlib import Path

ROOT = "00000000-0000-0000-0000-000000000001"
SHARDS = "be318638-e8a0-4c6d-977d-7a937aa84806"
"""The gfid of the directory /.shard, which holds all but the first block of each sharded file."""
HEAL_DIRECTORY = ".glusterfs-anonymous-inode-"
INTERNAL_NAMES = (".trashcan", ".glusterfs", ".shard", ".gfid")
"""The beginnings of the names in a volume's root that belong to GlusterFS."""
GFID = r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"
BY_GFID = ".gfid/"
NO_PARENT = f"{BY_GFID}00000000-0000-0000-0000-000000000000/"
"""GlusterFS sometimes records a name without the gfid of its directory."""
TIMES, TIMES_OFFSET = "trusted.glusterfs.mdata", 25
"""The attribute in which a brick keeps a file's times. The mtime and the atime follow the ctime."""


def gfid_of(path: str) -> str:
    """Return the gfid of a path in a mount, or "" if there is no such file."""
    if path.startswith(NO_PARENT):
        return ""
    try:
        return os.getxattr(path, "glusterfs.gfid.string", follow_symlinks=False)[:36].decode()
    except (FileNotFoundError, NotADirectoryError):
        return ""


def is_complete() -> bool:
    """Return whether the mount reaches every set of bricks, so that a missing name is really gone."""
    try:
        return os.getxattr(".", "dht.subvol.status").rstrip(b"\0") == b"1"
    except OSError as error:  # A volume with one set may have no distribute xlator.
        return error.errno in (errno.ENODATA, errno.ENOTSUP)


def first_name(root: Path) -> str:
    """Return a name in the root of a mount that is not GlusterFS's own, or "" if there is none."""
    with os.scandir(root) as entries:
        return next((each.name for each in entries if not each.name.startswith(INTERNAL_NAMES)), "")


class Brick:
    def __init__(self, path: str) -> None:
        self.path, self._top = path, os.path.realpath(path)

    def place(self, gfid: str) -> str:
        """Return a path on the brick that is the file or the directory itself."""
        handle = f"{self._top}/.glusterfs/{gfid[:2]}/{gfid[2:4]}/{gfid}"
        with contextlib.suppress(OSError):  # The handle of a symbolic link is a hard link to it.
            if os.readlink(handle).startswith("../../") and os.lstat(handle).st_nlink == 1:
                return os.path.realpath(handle)
        return handle

    def status(self, gfid: str) -> os.stat_result | None:
        """Return the file's status, or None if the brick lacks it or only points to another brick."""
        try:
            status = os.lstat(self.place(gfid))
        except OSError:
            return None
        may_point = stat.S_ISREG(status.st_mode) and stat.S_IMODE(status.st_mode) == stat.S_ISVTX
        points = may_point and "trusted.glusterfs.dht.linkto" in self.attribute_names(gfid)
        return None if points else status

    def attribute_names(self, gfid: str) -> list[str]:
        try:
            return os.listxattr(self.place(gfid), follow_symlinks=False)
        except OSError:
            return []

    def attribute(self, gfid: str, name: str) -> bytes:
        try:
            return os.getxattr(self.place(gfid), name, follow_symlinks=False)
        except OSError:
            return b""

    def client_times(self, gfid: str) -> tuple[float, float] | None:
        """Return the atime and mtime that clients see, or None if they see those of the disk."""
        try:
            seconds = struct.unpack_from("!4q", self.attribute(gfid, TIMES), TIMES_OFFSET)
        except struct.error:
            return None
        mtime, atime = (seconds[at] + seconds[at + 1] // 1000 / 1e6 for at in (0, 2))
        return atime, mtime

    def gfid_at(self, path: str) -> str:
        """Return the gfid of a path below the brick's directory, or ""."""
        try:
            text = os.getxattr(f"{self._top}/{path}", "trusted.gfid", follow_symlinks=False).hex()
        except OSError:
            return ""
        return "-".join((text[:8], text[8:12], text[12:16], text[16:20], text[20:]))

    def entries(self, gfid: str) -> list[str]:
        """Return the names of a file that is not a directory, each as PARENT-GFID/NAME."""
        names = (n for n in self.attribute_names(gfid) if n.startswith("trusted.gfid2path."))
        return [os.fsdecode(value) for name in names if (value := self.attribute(gfid, name))]

    def names(self, gfid: str) -> list[str]:
        """Return the names of a file or a directory, each as PARENT-GFID/NAME."""
        parent, name = os.path.split(self.directory(gfid))
        return [f"{self.gfid_at(parent)}/{name}"] if name else self.entries(gfid)

    def directory(self, gfid: str) -> str:
        """Return the path of a directory in the volume, or "" if the gfid is not a directory's."""
        status, path = self.status(gfid), self.place(gfid)
        if status and stat.S_ISDIR(status.st_mode) and f"{path}/".startswith(f"{self._top}/"):
            return path.removeprefix(self._top) or "/"
        return ""

    def path_of(self, gfid: str) -> str:
        """Return a path of the file in the volume, or "". A shard has the path of its file."""
        for entry in self.entries(gfid):
            parent, _, name = entry.partition("/")
            whole = self.path_of(name[:36]) if parent == SHARDS else ""
            return whole or f"{self.directory(parent).rstrip('/')}/{name}"
        return self.directory(gfid)

    def with_paths(self, text: str) -> str:
        """Replace each .gfid/ID in a text with its path, if this brick knows it."""

        def path(found: re.Match[str]) -> str:
            known = self.path_of(found[1])
            return (known.rstrip("/") + found[2] or "/") if known else found[0]

        text = re.sub(rf"(?:\.shard|\.gfid/{SHARDS})/({GFID})\.\d+", rf"{BY_GFID}\1", text)
        return re.sub(rf"\.gfid/({GFID})(/?)", path, text)
