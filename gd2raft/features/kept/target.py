"""Writes restored files into a mount. This module blocks.

A file or a tree is built under a hidden name, and gets its real name only when it is complete. No
call follows a symbolic link, because users can plant one anywhere in the volume.
"""

import contextlib
import errno
import os
import posixpath
import shutil
import stat
from collections.abc import Callable, Iterator
from pathlib import Path

from gd2raft.brick.inside_volume import inside
from gd2raft.features.kept.commands import NAME_BYTES_MAX
from gd2raft.features.kept.items import Node
from gd2raft.features.kept.queries import CHUNK_BYTES
from gd2raft.features.kept.versions import Segment, Version

HOLE_BYTES = 64 << 10
"""A run of zeros of this size is not written."""
NAMES_MAX = 1000
_DIRECTORY = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW
_ZEROS = bytes(HOLE_BYTES)
Progress = Callable[[int], None]


def on_disk(path: str) -> str:
    """Convert an exchanged path to the form that the operating system's calls take."""
    return os.fsdecode(path.encode("latin-1"))


@contextlib.contextmanager
def _closing(descriptor: int) -> Iterator[int]:
    try:
        yield descriptor
    finally:
        os.close(descriptor)


@contextlib.contextmanager
def directory(root: Path | int, path: str, *, create: bool = False) -> Iterator[int]:
    """Open the directory at an exchanged path below a mount or below an open directory."""
    top = f"/proc/self/fd/{root}" if isinstance(root, int) else root
    with inside(top, on_disk(path), create=create) as place:
        descriptor = os.open(place / ".", os.O_RDONLY | os.O_DIRECTORY) if _is_dir(place) else None
    if descriptor is None:
        raise OSError(errno.ENOTDIR, os.strerror(errno.ENOTDIR))
    with _closing(descriptor):
        yield descriptor


def _is_dir(place: Path) -> bool:
    return stat.S_ISDIR(os.stat(place).st_mode)


def is_directory(root: Path, path: str) -> bool:
    try:
        with directory(root, path):
            return True
    except FileNotFoundError, NotADirectoryError:
        return False


def create(parent: int, name: str, version: Version, progress: Progress) -> None:
    """Create a file with its attributes. A directory stays private until `finish_directory`."""
    node = version.node
    if node.kind == "directory":
        os.mkdir(name, 0o700, dir_fd=parent)
    elif node.kind in ("symlink", "special"):
        if node.kind == "symlink":
            os.symlink(on_disk(node.target), name, dir_fd=parent)
        else:
            os.mknod(name, stat.S_IFMT(node.mode) | 0o600, node.device, dir_fd=parent)
        _set_on_link(parent, name, node)
    else:
        flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW
        with _closing(os.open(name, flags, 0o600, dir_fd=parent)) as file:
            for segment in version.segments:
                _copy(segment, file, progress)
            os.fsync(file)
            if os.fstat(file).st_size != node.length:
                os.ftruncate(file, node.length)
            _set_attributes(file, node)


def _copy(segment: Segment, file: int, progress: Progress) -> None:
    offset = segment.start
    while offset < segment.end:
        size = min(CHUNK_BYTES, segment.end - offset)
        if isinstance(data := segment.read(offset, size), int):
            size = min(data, segment.end - offset)
            data = b""
        for start, part in _without_holes(data):
            while part:
                written = os.pwrite(file, part, segment.origin + offset + start)
                start = start + written
                part = part[written:]
        offset += size
        progress(size)


def _without_holes(data: bytes) -> Iterator[tuple[int, bytes]]:
    """Yield the parts of `data` between its runs of zeros, each with its offset."""
    start = 0
    for at in range(0, len(data) + HOLE_BYTES, HOLE_BYTES):
        if _ZEROS.startswith(data[at : at + HOLE_BYTES]):
            yield start, data[start:at]
            start = at + HOLE_BYTES


def _set_attributes(file: int, node: Node) -> None:
    os.fchown(file, node.uid, node.gid)
    for name, value in node.xattrs.items():
        os.setxattr(file, on_disk(name), value)
    os.fchmod(file, stat.S_IMODE(node.mode))
    if node.times_ns:
        os.utime(file, ns=node.times_ns)


def _set_on_link(parent: int, name: str, node: Node) -> None:
    """Set the attributes of a file that cannot be opened."""
    with _closing(os.open(name, os.O_PATH | os.O_NOFOLLOW, dir_fd=parent)) as file:
        if stat.S_IFMT(os.fstat(file).st_mode) != stat.S_IFMT(node.mode):
            raise OSError(errno.EBUSY, "someone has replaced the unfinished copy")
        os.chown(f"/proc/self/fd/{file}", node.uid, node.gid)
        if node.kind != "symlink":
            os.chmod(f"/proc/self/fd/{file}", stat.S_IMODE(node.mode))
        if node.times_ns:
            os.utime(f"/proc/self/fd/{file}", ns=node.times_ns)


def finish_directory(parent: int, name: str, node: Node) -> None:
    with _closing(os.open(name, _DIRECTORY, dir_fd=parent)) as opened:
        _set_attributes(opened, node)


def discard(parent: int, name: str) -> None:
    """Remove an unfinished copy, if there is one."""
    with contextlib.suppress(FileNotFoundError):
        if stat.S_ISDIR((status := os.lstat(name, dir_fd=parent)).st_mode):
            shutil.rmtree(name, dir_fd=parent)
            return
        if stat.S_ISREG(status.st_mode) and status.st_nlink == 1:
            # The client would delete the shards in the background, but it is about to exit.
            flags = os.O_WRONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_TRUNC
            with contextlib.suppress(OSError):
                os.close(os.open(name, flags, dir_fd=parent))
        os.unlink(name, dir_fd=parent)


def names_beside(name: str) -> Iterator[str]:
    """Yield an exchanged name, and then others that keep its extension.

    >>> list(names_beside("a.txt"))[:3]
    ['a.txt', 'a.restored.txt', 'a.restored-2.txt']
    """
    yield name
    stem, extension = posixpath.splitext(name)
    stem, extension = (stem, extension) if len(extension) <= 16 else (name, "")
    for number in range(1, NAMES_MAX):
        counter = f"-{number}" if number > 1 else ""
        tail = f".restored{counter}{extension}"
        short = stem[: NAME_BYTES_MAX - len(tail)]
        while short != stem and 0x80 <= ord(stem[len(short)]) < 0xC0 and len(short) > 1:
            short = short[:-1]  # Do not cut a UTF-8 character.
        yield short + tail


def publish(parent: int, hidden: str, wanted: str, *, is_tree: bool) -> str:
    """Give a finished copy the first free name, and return that name.

    GlusterFS has no rename that refuses to overwrite, so a link or a new directory takes the name.
    """
    for name in names_beside(wanted):
        try:
            if is_tree:
                os.mkdir(on_disk(name), 0o700, dir_fd=parent)
            else:
                os.link(
                    hidden,
                    on_disk(name),
                    src_dir_fd=parent,
                    dst_dir_fd=parent,
                    follow_symlinks=False,
                )
        except FileExistsError:
            continue
        if is_tree:
            os.rename(hidden, on_disk(name), src_dir_fd=parent, dst_dir_fd=parent)
        else:
            os.unlink(hidden, dir_fd=parent)
        return name
    raise OSError(errno.EEXIST, "all names beside it are taken")
