"""Describes and reads kept files on a brick, without following links. This module blocks."""

import contextlib
import errno
import os
import stat
import struct
import uuid
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from gd2raft.brick.inside_volume import inside
from gd2raft.brick.marks import EC_CONFIG, EC_SIZE
from gd2raft.core.volumes.brick_layout import KEPT
from gd2raft.features.kept.items import Kind, Node

ACLS = ("system.posix_acl_access", "system.posix_acl_default")
_TIMES = struct.Struct(">BQ6q")
"""trusted.glusterfs.mdata: a version, flags, and the ctime, mtime and atime that clients see."""


class Shelf(NamedTuple):
    """A brick as a place for kept copies."""

    id: str
    path: str
    dispersed: bool = False
    arbiter: bool = False

    def at(self, *names: str) -> bytes:
        """Return the full path of exchanged names below the directory of kept copies."""
        return b"/".join(
            (os.fsencode(f"{self.path}/{KEPT}"), *(n.encode("latin-1") for n in names))
        )


def is_visible(xattr: str) -> bool:
    return xattr.startswith("user.") or xattr in ACLS


def _xattrs(file: bytes | int) -> dict[str, bytes]:
    follow = isinstance(file, int)
    found = {}
    for name in os.listxattr(file, follow_symlinks=follow):
        try:
            value = os.getxattr(file, name, follow_symlinks=follow)
        except OSError as error:
            if error.errno not in (errno.ENODATA, errno.EOPNOTSUPP):
                raise
        else:
            found[os.fsencode(name).decode("latin-1")] = value
    return found


def node_of(file: bytes | int, shelf: Shelf | None = None, path: str = "") -> Node:
    """Describe a file on a brick, or without `shelf` an open file in a mount."""
    status = os.fstat(file) if isinstance(file, int) else os.lstat(file)
    xattrs = _xattrs(file)

    def number(name: str) -> int:
        return int.from_bytes(xattrs.get(f"trusted.{name}", b"")[:8])

    kind = _kind(status, xattrs, shelf)
    gfid = xattrs.get("trusted.gfid", b"")
    target = os.readlink(file) if kind == "symlink" and isinstance(file, bytes) else b""
    return Node(
        path=path,
        kind=kind,
        mode=status.st_mode,
        uid=status.st_uid,
        gid=status.st_gid,
        times_ns=_times_ns(status, xattrs.get("trusted.glusterfs.mdata", b"")),
        xattrs={name: value for name, value in xattrs.items() if is_visible(name)},
        length=number("ec.size") if kind == "fragment" else status.st_size,
        gfid=str(uuid.UUID(bytes=gfid)) if len(gfid) == 16 else "",
        target=target.decode("latin-1"),
        device=status.st_rdev,
        version=str(number("ec.version")) if kind == "fragment" else "",
        block_size=number("glusterfs.shard.block-size"),
        file_size=number("glusterfs.shard.file-size"),
    )


def _kind(status: os.stat_result, xattrs: Mapping[str, bytes], shelf: Shelf | None) -> Kind:
    if stat.S_ISDIR(status.st_mode):
        return "directory"
    if not stat.S_ISREG(status.st_mode):
        return "symlink" if stat.S_ISLNK(status.st_mode) else "special"
    if shelf is None:
        return "file"
    links = (
        stat.S_IMODE(status.st_mode) == stat.S_ISVTX and "trusted.glusterfs.dht.linkto" in xattrs
    )
    if not status.st_size and (links or shelf.arbiter):
        return "stub"
    encoded = any(xattrs.get(EC_SIZE, b""))
    marked = "trusted.gfid" in xattrs or EC_CONFIG in xattrs
    return "fragment" if shelf.dispersed and (encoded or (marked and status.st_size)) else "file"


def _times_ns(status: os.stat_result, recorded: bytes) -> tuple[int, int]:
    """Return the access and modification time. GlusterFS's own record overrides the disk's."""
    if len(recorded) == _TIMES.size:
        *_, modified_s, modified_ns, accessed_s, accessed_ns = _TIMES.unpack(recorded)
        if modified_s or accessed_s:
            return accessed_s * 10**9 + accessed_ns, modified_s * 10**9 + modified_ns
    return status.st_atime_ns, status.st_mtime_ns


@contextlib.contextmanager
def _entry(shelf: Shelf, path: str) -> Iterator[bytes]:
    """Yield a name for a kept file that leads through no symbolic link."""
    above, _, name = path.encode("latin-1").rpartition(b"/")
    if name in (b"", b".", b".."):
        raise OSError(errno.ENOENT, os.strerror(errno.ENOENT))
    with inside(os.fsdecode(shelf.at()), os.fsdecode(above)) as directory:
        yield os.fsencode(directory) + b"/" + name


def walk(shelf: Shelf, top: str, after: str = "") -> Iterator[Node]:
    """Yield a kept file or tree with parents first, and continue after the node `after`."""
    waiting = [top]
    passed = after.split("/")
    while waiting:
        parts = (path := waiting.pop()).split("/")
        if parts < passed and parts != passed[: len(parts)]:
            continue
        with _entry(shelf, path) as file:
            node = node_of(file, shelf, path)
            names = os.listdir(file) if node.kind == "directory" else []
        waiting += (f"{path}/{name.decode('latin-1')}" for name in sorted(names, reverse=True))
        if parts > passed:
            yield node


@contextlib.contextmanager
def _opened(shelf: Shelf, path: str) -> Iterator[int]:
    with _entry(shelf, path) as file:
        if not stat.S_ISREG(os.lstat(file).st_mode):
            raise OSError(errno.EINVAL, "it is not a regular file")
        descriptor = os.open(file, os.O_RDONLY | os.O_NOFOLLOW | os.O_NOATIME)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def _next_data(descriptor: int, offset: int) -> int | None:
    try:
        return os.lseek(descriptor, offset, os.SEEK_DATA)
    except OSError as error:
        if error.errno != errno.ENXIO:
            raise
        return None


def read(shelf: Shelf, path: str, offset: int, size: int) -> bytes | int:
    """Return a range's data, or the length of the hole at `offset` if that covers the range."""
    with _opened(shelf, path) as descriptor:
        start = _next_data(descriptor, offset)
        hole = (1 << 62 if start is None else start) - offset
        return hole if hole >= size else os.pread(descriptor, size, offset)


def extents(shelf: Shelf, path: str) -> list[tuple[int, int]]:
    """Return the start and the end of each part of a sparse file that has data."""
    found = []
    end = 0
    with _opened(shelf, path) as descriptor:
        while (start := _next_data(descriptor, end)) is not None:
            found.append((start, end := os.lseek(descriptor, start, os.SEEK_HOLE)))
    return found
