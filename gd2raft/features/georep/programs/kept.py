"""Keeps the secondary's version of the files that a repair is about to replace or delete.

This runs inside the jail. It reads the volume as clients see it, and writes through gsyncd's mount,
so the copy of a sharded file is an ordinary file. The copies of one repair are in

    /.gd2-georep-kept/TIME/files/PATH        the whole file
    /.gd2-georep-kept/TIME/attributes/PATH   an empty file, if only its attributes are replaced
"""

from __future__ import annotations

import contextlib
import errno
import os
import shutil
import stat
import time
from collections.abc import Callable
from pathlib import Path

DIRECTORY, KEPT_DAYS = ".gd2-georep-kept", 14
TIME_FORMAT = "%Y%m%dT%H%M%SZ"
BLOCK_BYTES = 1 << 20
ROOM_FACTOR = 2
"""The free space must be this many times a file's size, because a full secondary stops the session."""


class Keeper:
    """`unshard` removes the attributes with which a sharded volume marks each new file as empty."""

    def __init__(self, view: Path, volume: Path, unshard: Callable[[Path], None]) -> None:
        self._view, self._volume, self._unshard = view, volume, unshard
        self._top = volume / DIRECTORY
        self._own = self._top / time.strftime(TIME_FORMAT, time.gmtime())

    def keep(self, files: list[tuple[str, bool]]) -> dict[str, str]:
        """Copy each path, whole or only its attributes. Return the reason for each that failed."""
        failed = {}
        for path, whole in files:
            try:
                self._keep(path, whole)
            except OSError as error:
                failed[path] = error.strerror or str(error)
        return failed

    def expire(self, now: float | None = None) -> dict[str, str]:
        """Delete the copies that are old by both sites' clocks, and return their paths as keys.

        Without the primary's time, delete nothing and return this site's time.
        """
        if now is None:
            return {"time": str(time.time())}
        oldest = time.strftime(TIME_FORMAT, time.gmtime(min(now, time.time()) - KEPT_DAYS * 86400))
        deleted = {}
        with contextlib.suppress(OSError):
            for name in os.listdir(self._top):
                if name < oldest:
                    shutil.rmtree(self._top / name, ignore_errors=True)
                    if not os.path.lexists(self._top / name):
                        deleted[f"/{DIRECTORY}/{name}"] = ""
            self._top.rmdir()
        return deleted

    def _keep(self, path: str, whole: bool) -> None:
        source = self._view / path
        if any(parent.is_symlink() for parent in (self._view / p for p in Path(path).parents)):
            return  # The link is a difference of its own, and what it points to is not replaced.
        try:
            status = source.lstat()
        except (FileNotFoundError, NotADirectoryError):
            return
        target = self._own / ("files" if whole else "attributes") / path
        self._top.mkdir(mode=0o700, exist_ok=True)
        target.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        if stat.S_ISDIR(status.st_mode):
            target.mkdir(exist_ok=True)
            for name in os.listdir(source) if whole else ():
                self._keep(f"{path}/{name}", whole)
        elif os.path.lexists(target):
            return  # It was copied with its directory.
        elif stat.S_ISLNK(status.st_mode):
            target.symlink_to(os.readlink(source))
        elif whole and stat.S_ISREG(status.st_mode):
            self._copy_contents(source, status, target)
        else:
            target.touch(0o600)
        _copy_attributes(source, status, target)

    def _copy_contents(self, source: Path, status: os.stat_result, target: Path) -> None:
        needed = min(status.st_size, status.st_blocks * 512)
        if ROOM_FACTOR * needed > shutil.disk_usage(self._volume).free:
            raise OSError(errno.ENOSPC, "it would take more than half of the free space")
        try:
            with source.open("rb") as reader, target.open("xb") as writer:
                while block := reader.read(BLOCK_BYTES):
                    if block.count(0) == len(block):
                        writer.seek(len(block), os.SEEK_CUR)
                    else:
                        writer.write(block)
                writer.truncate()
                os.fsync(writer.fileno())
            self._unshard(target)
        except OSError:
            target.unlink(missing_ok=True)
            raise


def _copy_attributes(source: Path, status: os.stat_result, target: Path) -> None:
    os.lchown(target, status.st_uid, status.st_gid)
    if stat.S_ISLNK(status.st_mode):
        return
    os.chmod(target, stat.S_IMODE(status.st_mode))
    for name in os.listxattr(source):
        if name.startswith(("user.", "system.posix_acl_")):
            os.setxattr(target, name, os.getxattr(source, name))
    os.utime(target, ns=(status.st_atime_ns, status.st_mtime_ns))
