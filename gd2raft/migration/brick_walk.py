"""Lists the files of a brick on this peer, without keeping more than one path in memory."""

import contextlib
import os
import stat
from collections.abc import Iterator
from typing import NamedTuple

from gd2raft.brick import tree
from gd2raft.brick.marks import LINK_TO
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


class _Child(NamedTuple):
    """`directory` is a descriptor. `fraction_before` and `fraction` are estimated parts of the brick."""

    directory: int
    name: bytes
    path: bytes
    fraction_before: float
    fraction: float


def walk(brick_path: str) -> Iterator[tuple[BrickFile | BrickDirectory | None, float]]:
    """Yield what each name stands for, and an estimate of the part of the brick that is behind.

    A link file yields None. A directory is yielded before its names are read.
    """
    yield BrickDirectory(b"/", ROOT_GFID), 0.0
    listings = [_children(None, os.fsencode(brick_path) + b"/.", b"", 0.0, 1.0)]
    while listings:
        child = next(listings[-1], None)
        if child is None:
            listings.pop()
            continue
        found = None
        with contextlib.suppress(FileNotFoundError):
            found = _examine(child)
        if isinstance(found, BrickDirectory):
            listings.append(_children(*child))
        yield found, child.fraction_before


def _examine(child: _Child) -> BrickFile | BrickDirectory | None:
    location = b"/proc/self/fd/%d/" % child.directory + child.name
    status = os.lstat(location)
    # The mode alone does not make a link file, because a user can give it to any file.
    if status.st_mode == LINK_MODE and tree.attribute(location, LINK_TO):
        return None
    gfid = tree.gfid_of(location)
    if not gfid:
        return None
    if stat.S_ISDIR(status.st_mode):
        return BrickDirectory(child.path, gfid)
    return BrickFile(child.path, Name(tree.gfid_of(child.directory), child.name), gfid, status)


def _children(
    parent: int | None, name: bytes, path: bytes, fraction_before: float, fraction: float
) -> Iterator[_Child]:
    with tree.opened(parent, name) as directory:
        if directory is None or not tree.gfid_of(directory):
            return
        for text, position, share in tree.sorted_names(directory):
            if not path and tree.is_hidden(text):
                continue
            child = text.encode("latin-1")
            before = fraction_before + position * fraction
            yield _Child(directory, child, path + b"/" + child, before, share * fraction)
