"""Lists the files of a brick on this peer, without keeping more than one path in memory."""

import contextlib
import os
import stat
from collections.abc import Iterator
from typing import NamedTuple

from gd2raft.brick import tree, walker
from gd2raft.brick.marks import LINK_TO
from gd2raft.core.unknown import Incomplete
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.migration.copies import LINK_MODE, Name


class BrickFile(NamedTuple):
    path: bytes
    name: Name
    gfid: str
    status: os.stat_result


class BrickDirectory(NamedTuple):
    path: bytes
    gfid: str


def walk(brick_path: str) -> Iterator[tuple[BrickFile | BrickDirectory | None, float]]:
    """Yield what each name stands for, and an estimate of the part of the brick that is behind.

    A link file yields None. A directory is yielded before its names are read.
    """
    yield BrickDirectory(b"/", ROOT_GFID), 0.0
    root = os.fsencode(brick_path) + b"/."
    for entry in walker.by_descriptor(None, root, _gfid_of_directory, skip=walker.skip_hidden):
        if isinstance(entry, Incomplete):
            raise entry.so_far.error
        found = None
        with contextlib.suppress(FileNotFoundError):
            found = _examine(entry)
        entry.is_directory = isinstance(found, BrickDirectory)
        yield found, entry.fraction


def _gfid_of_directory(directory: int) -> str | None:
    """A directory without a gfid is no part of the volume."""
    return tree.gfid_of(directory) or None


def _examine(entry: walker.OpenEntry[str]) -> BrickFile | BrickDirectory | None:
    name = entry.name.encode("latin-1")
    location = b"/proc/self/fd/%d/" % entry.directory.descriptor + name
    status = os.lstat(location)
    # The mode alone does not make a link file, because a user can give it to any file.
    if status.st_mode == LINK_MODE and tree.attribute(location, LINK_TO):
        return None
    gfid = tree.gfid_of(location)
    if not gfid:
        return None
    path = entry.path.encode("latin-1")
    if stat.S_ISDIR(status.st_mode):
        return BrickDirectory(path, gfid)
    return BrickFile(path, Name(entry.directory.facts, name), gfid, status)
