"""Finds files on a brick without following users' symbolic links or changing access times.

`Tree.parent_of` changes the working directory, so only the worker may call it, which has one thread.
"""

import bisect
import contextlib
import errno
import heapq
import itertools
import os
import re
from collections.abc import Iterator

from gd2raft.brick.inside_volume import inside
from gd2raft.core.volumes.brick_layout import HELD, handle_of, is_internal
from gd2raft.core.volumes.volume_paths import ROOT_GFID

NAMES_AT_ONCE = 20_000
"""A directory is sorted in parts, which are packed so that a name costs only its bytes."""
DEPTH_MAX = 2048
GFID, GFID2PATH = "trusted.gfid", "trusted.gfid2path."
GONE = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP)
_NAME = re.compile("[^/]+")
_LEVEL = re.compile("[0-9a-f]{2}")
_DIRECTORY = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_NOATIME


def is_hidden(name: str) -> bool:
    """Return whether a name in the root is never part of the volume. Users can have a lost+found."""
    return is_internal(name) and name != "lost+found"


def attribute(file: str | bytes | int, name: str) -> bytes:
    """Return an extended attribute, or b"" if it is not set."""
    try:
        return os.getxattr(file, name, follow_symlinks=isinstance(file, int))
    except OSError as error:
        if error.errno != errno.ENODATA:
            raise
        return b""


def gfid_of(file: bytes | int) -> str:
    if len(text := attribute(file, GFID).hex()) != 32:
        return ""
    return f"{text[:8]}-{text[8:12]}-{text[12:16]}-{text[16:20]}-{text[20:]}"


def hole_end(file: int, offset: int) -> int:
    """Return the position of the next data, or the file's size if none follows."""
    try:
        return os.lseek(file, offset, os.SEEK_DATA)
    except OSError as error:
        return os.fstat(file).st_size if error.errno == errno.ENXIO else offset


def status_of(file: bytes | str, directory: int | None = None) -> os.stat_result | None:
    try:
        return os.lstat(file, dir_fd=directory)
    except OSError as error:
        if error.errno not in GONE:
            raise
        return None


@contextlib.contextmanager
def opened(directory: int | None, name: bytes) -> Iterator[int | None]:
    """Open a subdirectory, and yield None if there is none."""
    try:
        descriptor = os.open(name, _DIRECTORY, dir_fd=directory)
    except OSError as error:
        if error.errno not in GONE:
            raise
        yield None
        return
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def sorted_names(directory: int, after: str = "") -> Iterator[tuple[str, float, float]]:
    """Yield a directory's names after `after` in order, each with its place and share from 0 to 1."""
    parts, passed, total = list[str](), 0, 0
    with os.scandir(directory) as found:
        while some := [child.name for child in itertools.islice(found, NAMES_AT_ONCE)]:
            names = sorted(os.fsencode("/".join(some)).decode("latin-1").split("/"))
            first = bisect.bisect(names, after)
            parts.append("/".join(names[first:]))
            passed, total = passed + first, total + len(names)
    unpacked = ((match[0] for match in _NAME.finditer(part)) for part in parts)
    for number, name in enumerate(heapq.merge(*unpacked), passed):
        yield name, number / total, 1 / total


def handle_directories(brick: str, after: str) -> Iterator[str]:
    """Yield the directories of handles after `after` in order, in the form "ca/3f"."""
    top = f"{brick}/.glusterfs"
    for first in sorted(filter(_LEVEL.fullmatch, os.listdir(top))):
        names = os.listdir(f"{top}/{first}") if first >= after[:2] else ()
        paths = (f"{first}/{second}" for second in filter(_LEVEL.fullmatch, names))
        yield from sorted(path for path in paths if path > after)


class Tree:
    def __init__(self, path: str) -> None:
        self.path = os.fsencode(path)
        self.root = os.open(path, _DIRECTORY & ~os.O_NOFOLLOW)

    def close(self) -> None:
        os.close(self.root)

    def handle(self, gfid: str) -> bytes:
        return self.path + b"/" + handle_of(gfid).encode()

    def holds_on(self, name: bytes) -> list[bytes]:
        """Return the link that keeps an unhealed fragment, if it has one. That link is no name."""
        status = status_of(hold := self.path + f"/{HELD}/{gfid_of(name)}".encode())
        return [hold] if status and status.st_ino == os.lstat(name).st_ino else []

    def link_count(self, name: bytes) -> int:
        """Count a file's names and its handle."""
        return os.lstat(name).st_nlink - len(self.holds_on(name))

    @contextlib.contextmanager
    def parent_of(self, path: str) -> Iterator[tuple[int | None, bytes]]:
        """Enter a path's directory. Yield it, or None if it is missing, and the name within it."""
        if path == "/":
            os.fchdir(self.root)
            yield self.root, b"."
            return
        *above, name = parts = path.encode("latin-1").split(b"/")[1:]
        if {b"", b".", b".."}.intersection(parts) or is_hidden(parts[0].decode("latin-1")):
            yield None, name
            return
        try:
            with inside(f"/proc/self/fd/{self.root}", os.fsdecode(b"/".join(above))) as place:
                directory = os.open(place, _DIRECTORY & ~os.O_NOFOLLOW)
        except OSError as error:
            if error.errno not in GONE:
                raise
            yield None, name
            return
        try:
            os.fchdir(directory)
            yield directory, name
        finally:
            os.close(directory)

    def directory_path(self, gfid: str) -> str | None:
        """Follow a directory's handle up to the root, and return None if the chain is broken."""
        path = ""
        for _ in range(DEPTH_MAX):
            if gfid == ROOT_GFID:
                return path or "/"
            try:
                *_, gfid, name = os.readlink(self.handle(gfid)).decode("latin-1").split("/")
            except FileNotFoundError, ValueError:
                return None
            path = f"/{name}{path}"
        return None

    def names_of(self, file: bytes) -> list[str]:
        """Return the paths that GlusterFS has recorded on a file, which need not exist."""
        paths = []
        for parent, _, name in (entry.partition("/") for entry in recorded_entries(file)):
            if len(parent) == len(ROOT_GFID) and (above := self.directory_path(parent)):
                paths.append(f"{above.rstrip('/')}/{name}")
        return sorted(paths)

    def home_of(self, gfid: str) -> str:
        """Return the path of the directory with this gfid, or "" if its handle leads elsewhere."""
        path = self.directory_path(gfid)
        return path if path and self.gfid_at(path) == gfid else ""

    @contextlib.contextmanager
    def located(self, path: str) -> Iterator[tuple[int | None, bytes]]:
        """Like parent_of, but yield a name that does not depend on the working directory."""
        with self.parent_of(path) as (directory, name):
            yield directory, f"/proc/self/fd/{directory}/".encode() + name

    def gfid_at(self, path: str) -> str:
        with self.parent_of(path) as (directory, name):
            return gfid_of(name) if directory is not None and status_of(name) else ""


def recorded_entries(file: bytes) -> list[str]:
    """Return the names on record for a file, each as its directory's gfid, a slash and a name."""
    keys = (key for key in os.listxattr(file, follow_symlinks=False) if key.startswith(GFID2PATH))
    return sorted(attribute(file, key).decode("latin-1").rstrip("\0") for key in keys)


def directory_link(parent_gfid: str, name: bytes) -> bytes:
    """Return what the handle of a directory points to."""
    return handle_of(parent_gfid).replace(".glusterfs", "../..").encode() + b"/" + name
