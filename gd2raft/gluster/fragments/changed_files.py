"""Finds the files and directories of a brick that have changed since some time. All functions block.

XFS lists the change times of all its inodes in the order in which they are on the disk. On any other
file system, each handle in .glusterfs is visited. A rename hides nothing from either search.
"""

import contextlib
import ctypes
import errno
import fcntl
import os
import struct
import time
import uuid
from collections.abc import Iterator

import msgspec

from gd2raft.brick.heal_index import file_of
from gd2raft.brick.tree import GFID, GONE, gfid_of, handle_directories
from gd2raft.core.volumes.volume_paths import Gfid

PAGE_S = 1.0
PAGE_FILES = 1000
INODES_AT_ONCE = 1024
XFS_IOC_BULKSTAT = 0x8040587F
XFS_HANDLE_TYPE = 0x81
_REQUEST = struct.Struct("=Q4xII44x")
"""struct xfs_bulk_ireq: the next inode, and the numbers of inodes wanted and returned."""
_INODE = struct.Struct("=Q40xq8xI124x")
"""struct xfs_bulkstat: the number, the change time and the generation."""
_UNREACHABLE = (*GONE, errno.ESTALE, errno.ENODATA, errno.ENAMETOOLONG)
_libc = ctypes.CDLL(None, use_errno=True)


class Page(msgspec.Struct, frozen=True):
    """`position` continues the search, and is None at its end."""

    gfids: list[Gfid] = []
    position: str | None = None


def page(brick: str, since: float, position: str = "") -> Page:
    """Search the next part of the brick. Raises OSError."""
    if "/" not in position:
        with contextlib.suppress(OSError):  # It is not XFS, or a container forbids the calls.
            return _collect(_search_by_inode(brick, int(since), int(position or 0)))
        position = ""
    return _collect(_search_by_handle(brick, int(since), position))


def _collect(parts: Iterator[Page]) -> Page:
    gfids = []
    deadline = time.monotonic() + PAGE_S
    for part in parts:
        gfids += part.gfids
        if len(gfids) >= PAGE_FILES or time.monotonic() > deadline:
            return Page(gfids, part.position)
    return Page(gfids)


def _search_by_handle(brick: str, since: int, after: str) -> Iterator[Page]:
    for directory in handle_directories(brick, after):
        names = os.listdir(f"{brick}/.glusterfs/{directory}")
        yield Page([name for name in names if _has_changed(brick, name, since)], directory)


def _search_by_inode(brick: str, since: int, first: int) -> Iterator[Page]:
    buffer = bytearray(_REQUEST.size + INODES_AT_ONCE * _INODE.size)
    root = os.open(brick, os.O_RDONLY | os.O_DIRECTORY)
    try:
        while True:
            _REQUEST.pack_into(buffer, 0, first, INODES_AT_ONCE, 0)
            fcntl.ioctl(root, XFS_IOC_BULKSTAT, buffer)
            first, _, count = _REQUEST.unpack_from(buffer)
            if not count:
                return
            inodes = _INODE.iter_unpack(buffer[_REQUEST.size :][: count * _INODE.size])
            for inode, changed, generation in inodes:
                if changed >= since:
                    gfid = _gfid(root, inode, generation)  # Other bricks may share the file system.
                    is_own = gfid and _has_changed(brick, gfid, since)
                    yield Page([gfid] if is_own else [], str(inode + 1))
            yield Page([], str(first))
    finally:
        os.close(root)


def _gfid(root: int, inode: int, generation: int) -> str:
    handle = struct.pack("=IiQI", 12, XFS_HANDLE_TYPE, inode, generation)
    with _unless_gone():
        file = _checked(_libc.open_by_handle_at(root, handle, os.O_PATH | os.O_CLOEXEC))
        try:
            return str(uuid.UUID(bytes=os.getxattr(f"/proc/self/fd/{file}", GFID)))
        finally:
            os.close(file)
    return ""


def _has_changed(brick: str, gfid: str, since: int) -> bool:
    with _unless_gone():
        file = file_of(brick, gfid)
        return os.lstat(file).st_ctime >= since and gfid_of(os.fsencode(file)) == gfid
    return False


@contextlib.contextmanager
def _unless_gone() -> Iterator[None]:
    """Skip an inode that has been deleted or has no valid gfid."""
    try:
        with contextlib.suppress(ValueError):
            yield
    except OSError as error:
        if error.errno not in _UNREACHABLE:
            raise


def _checked(result: int) -> int:
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result
