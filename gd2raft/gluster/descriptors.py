"""Reads from /proc which files a brick has open for its clients, and which programs use them.

GlusterFS cannot list them, because the code behind `volume status fd` is compiled out. These
functions block.
"""

import contextlib
import os
import stat
import uuid
from collections.abc import Collection, Iterator, Mapping
from pathlib import Path

from gd2raft import mount_table
from gd2raft.brick.tree import Tree
from gd2raft.core.copies.entries import MOVING
from gd2raft.core.volumes.brick_layout import handle_of
from gd2raft.core.volumes.open_files import unnamed
from gd2raft.process import procfs

PATH_BYTES_MAX = 150
DELETED = " (deleted)"
APPENDING = os.O_WRONLY | os.O_APPEND

Descriptors = dict[str, frozenset[str]]
"""The numbers of a brick's descriptors, by the GFID of their file."""
Flags = dict[str, dict[str, int]]
"""The same, with the flags with which each descriptor was opened."""


def of_brick(pid: int, brick: str, files_max: int | None = None) -> Descriptors:
    """Return the descriptors that a client's new graph can affect, of at most `files_max` files."""
    root, found = os.path.realpath(brick), dict[str, set[str]]()
    for number, target in procfs.open_files(pid).items():
        if len(found) == files_max:
            break
        with contextlib.suppress(OSError, ValueError):  # It was closed, or is the brick's own.
            if not target.startswith(f"{root}/") or not _is_named_file(pid, number):
                continue
            gfid = os.getxattr(link(pid, number), "trusted.gfid")
            found.setdefault(str(uuid.UUID(bytes=gfid)), set()).add(number)
    return {gfid: frozenset(numbers) for gfid, numbers in found.items()}


def with_flags(pid: int, brick: str) -> Flags:
    """Return the same descriptors with their flags, except those of files that are being moved."""
    found: Flags = {}
    for gfid, numbers in of_brick(pid, brick).items():
        for number in numbers:
            with contextlib.suppress(OSError, ValueError):  # It was closed.
                if not _is_being_moved(pid, number):
                    flags = _flags(pid, number)
                    found.setdefault(gfid, {})[number] = flags
    return found


def only_appended(pid: int, brick: str) -> set[str]:
    """Return the GFIDs of the files whose descriptors can only append, as those of a log do."""
    return {
        gfid
        for gfid, flags in with_flags(pid, brick).items()
        if all(each & (os.O_ACCMODE | os.O_APPEND) == APPENDING for each in flags.values())
    }


def _flags(pid: int, number: str) -> int:
    info = Path(f"/proc/{pid}/fdinfo/{number}").read_text()
    return int(info.partition("flags:")[2].partition("\n")[0], 8)


def _is_being_moved(pid: int, number: str) -> bool:
    """Recognize the source and the target of a mover, by their modes."""
    status = os.stat(link(pid, number))
    is_source = status.st_mode & MOVING == MOVING
    is_target = stat.S_IMODE(status.st_mode) == stat.S_ISVTX
    return (is_source or is_target) and status.st_nlink >= 2


def link(pid: int, number: str) -> str:
    return f"/proc/{pid}/fd/{number}"


def _is_named_file(pid: int, number: str) -> bool:
    """Exclude deleted files, which nobody can reopen.

    A file that a rebalance has moved away is deleted too, but it keeps the sticky bit.
    """
    status = os.stat(link(pid, number))
    deleted = status.st_nlink < 2  # One link is the file's handle.
    return stat.S_ISREG(status.st_mode) and (not deleted or bool(status.st_mode & stat.S_ISVTX))


def paths_of(brick: str, links: Mapping[str, str]) -> dict[str, str]:
    """Map GFIDs to paths in the volume. Shards are left out, as no program opens them.

    A file that was moved away has only its descriptor. If the brick has exited since the
    descriptors were read, a file has only its handle.
    """
    with contextlib.closing(Tree(brick)) as tree:
        paths = {
            gfid: _path_of(tree, file)
            or _path_of(tree, f"{brick}/{handle_of(gfid)}")
            or unnamed(gfid)
            for gfid, file in links.items()
        }
    return {gfid: path for gfid, path in paths.items() if not path.startswith("/.shard/")}


def _path_of(tree: Tree, file: str) -> str:
    with contextlib.suppress(OSError):
        for key in (key for key in os.listxattr(file) if key.startswith("trusted.gfid2path.")):
            parent, _, name = os.getxattr(file, key).decode("latin-1").partition("/")
            if above := tree.directory_path(parent):
                return os.fsdecode(f"{above.rstrip('/')}/{name.rstrip(chr(0))}".encode("latin-1"))
    return ""


def printable(path: str) -> str:
    r"""Shorten a path, and replace whatever JSON or a terminal cannot show.

    >>> printable("/caf\u00e9\n\udcff"), len(printable("/a" * 100))
    ('/café??', 153)
    """
    text = "".join(c if c.isprintable() else "?" for c in path).encode()
    end = text[-PATH_BYTES_MAX:].decode(errors="ignore")
    return f"...{end}" if len(text) > PATH_BYTES_MAX else end


def programs_using(volume: str, paths: Collection[str]) -> dict[str, set[str]]:
    """Return the names of the programs that have each path open through a mount on this machine."""
    found: dict[str, set[str]] = {}
    local = {point + path: path for point in _mount_points(volume) for path in paths}
    for pid in filter(str.isdigit, os.listdir("/proc")) if local else ():
        targets = {t.removesuffix(DELETED) for t in procfs.open_files(int(pid)).values()}
        for target in targets & local.keys():
            with contextlib.suppress(OSError):
                name = os.fsdecode(Path(f"/proc/{pid}/comm").read_bytes()).strip()
                found.setdefault(local[target], set()).add(printable(name))
    return found


def _mount_points(volume: str) -> Iterator[str]:
    for mount in mount_table.mounts():
        if (
            mount.fstype == "fuse.glusterfs"
            and mount.source.rpartition(":")[2].strip("/") == volume
        ):
            yield mount.point
