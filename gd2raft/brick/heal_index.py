"""Reads and extends a brick's self-heal index on its disk. All functions block.

No other module lists the indices. A missing index is empty, because a brick creates it when it first
runs. Any other error reaches the caller, because an unreadable index proves nothing.

GlusterFS keeps a file in the index after the brick that missed its change has been removed from the
volume. Such an entry is obsolete and is left out here. A self-heal daemon drops it eventually, but a
volume that has only one copy left has no such daemon.
"""

import contextlib
import os
import re
from collections.abc import Container, Iterable, Iterator, Mapping
from pathlib import Path

from gd2raft.brick import marks
from gd2raft.brick.tree import attribute
from gd2raft.core import model
from gd2raft.core.copies.entries import DATA, NAMES
from gd2raft.core.volumes.brick_layout import DIRTY_INDEX, INDEX, NAME_INDEX, handle_of, is_entry

EXAMINED_MAX = 5000
"""The marks of this many entries are read. Any further entries are assumed to need healing."""
GONE = (FileNotFoundError, NotADirectoryError)
_AGAINST_BRICK = re.compile(r".+-client-\d+")


def members_of(volume: model.Volume, own: model.Brick) -> frozenset[str]:
    """Return the names under which marks refer to the bricks of a brick's replica or disperse set."""
    return frozenset(
        volume.pending_name(brick)
        for subvol in volume.subvols
        if own in subvol.bricks and subvol.type is not model.SubvolumeType.DISTRIBUTE
        for brick in subvol.bricks
    )


def listed(path: str, index: str = INDEX) -> Iterator[str]:
    """Yield the gfids in one of a brick's indices. Raises OSError."""
    return filter(is_entry, _names(f"{path}/{index}"))


def require_readable(path: str) -> None:
    """Raise OSError if one of the indices cannot be listed."""
    for index in (INDEX, DIRTY_INDEX):
        next(listed(path, index), None)


def missed_names(path: str, gfid: str) -> Iterator[bytes]:
    """Yield the names in a directory that another replica has missed. Raises OSError."""
    return map(os.fsencode, _names(f"{path}/{NAME_INDEX}/{gfid}"))


def _names(directory: str) -> Iterator[str]:
    with contextlib.suppress(FileNotFoundError), os.scandir(directory) as entries:
        yield from (entry.name for entry in entries)


def pending(path: str, members: frozenset[str], skipped: Container[str] = ()) -> Iterator[str]:
    """Yield the gfids of the files that a member of the set may lack. Raises OSError."""
    for number, gfid in enumerate(listed(path) if members else ()):
        if gfid not in skipped and (number >= EXAMINED_MAX or not is_obsolete(path, gfid, members)):
            yield gfid


def count(volume: model.Volume, brick: model.Brick) -> int:
    """Return the number of files that another brick of the set may lack. Raises OSError."""
    os.stat(f"{brick.path}/.glusterfs")  # A disk that is not mounted must not be shown as healed.
    return sum(1 for _ in pending(brick.path, members_of(volume, brick)))


def add(path: str, gfid: str) -> None:
    """Add a file to the index as a link to its base file, like the index xlator. Raises OSError."""
    directory = Path(path) / INDEX
    if os.path.lexists(entry := directory / gfid):
        return
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    with os.scandir(directory) as entries:
        base = next((each.path for each in entries if each.name.startswith("xattrop-")), "")
    try:
        os.link(base, entry)
    except OSError:  # There may be no base file, or it may have too many links.
        entry.touch(mode=0o000)


def restore(path: str, gfid: str, attributes: set[str]) -> None:
    """List a file that one of these attributes marks, unless it is listed. Raises OSError."""
    # Self-heal clears the marks before the entry. In this order, a healed file is never listed.
    if not os.path.lexists(f"{path}/{INDEX}/{gfid}") and is_marked(path, gfid, attributes):
        add(path, gfid)


def is_obsolete(path: str, gfid: str, members: frozenset[str]) -> bool:
    """Return whether a file has marks, and all of them are against bricks that have left the set."""
    try:
        marked = marks.read(file_of(path, gfid))
    except OSError:
        return False
    return bool(marked) and all(_AGAINST_BRICK.fullmatch(m) and m not in members for m in marked)


def behind_in(path: str, gfids: Iterable[str], members: frozenset[str]) -> dict[str, list[str]]:
    """Return the members that lack names of each directory."""
    found = {}
    for gfid in gfids:
        with contextlib.suppress(OSError):
            marked = marks.read(file_of(path, gfid))
            if accused := sorted(name for name in members & marked.keys() if marked[name][NAMES]):
                found[gfid] = accused
    return found


def unrecorded(path: str, lacking: Mapping[str, list[str]]) -> dict[str, list[str]]:
    """Return those directories for which this brick does not tell self-heal which names to copy."""
    found = {}
    for gfid, accused in lacking.items():
        with contextlib.suppress(OSError):
            marked = marks.read(file_of(path, gfid))
            is_whole = any(marked[name][DATA] for name in marked.keys() & accused)
            if not is_whole and not os.path.lexists(f"{path}/{NAME_INDEX}/{gfid}"):
                found[gfid] = accused
    return found


def is_marked(path: str, gfid: str, attributes: set[str]) -> bool:
    """Return whether one of these attributes of a file has a count above zero, or may have one."""
    try:
        file = file_of(path, gfid)
        present = attributes.intersection(os.listxattr(file, follow_symlinks=False))
        return any(any(attribute(file, name)) for name in present)
    except OSError as error:
        return not isinstance(error, GONE)


def file_of(path: str, gfid: str) -> str:
    """Return a path to the file with this gfid. Use it without following links. Raises OSError."""
    handle = f"{path}/{handle_of(gfid)}"
    # A directory's handle is a symbolic link through its parent's handle. The others are hard links.
    return _resolved(handle) if os.lstat(handle).st_nlink == 1 else handle


def _resolved(link: str) -> str:
    """Let the kernel follow the chain, because each system call competes with the event loop."""
    try:
        descriptor = os.open(link, os.O_PATH | os.O_DIRECTORY)
        try:
            return os.readlink(f"/proc/self/fd/{descriptor}")
        finally:
            os.close(descriptor)
    except OSError:  # The chain may be longer than the kernel follows.
        return os.path.realpath(link)
