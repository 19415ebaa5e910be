"""Lists the files of a brick on this peer, without keeping more than one path in memory."""

from __future__ import annotations

import contextlib
import os
import stat
from collections.abc import Iterator
from typing import NamedTuple

from gd2raft.brick import tree
from gd2raft.migration.copies import LINK_MODE, Name


class BrickFile(NamedTuple):
    path: bytes
    name: Name
    gfid: str
    status: os.stat_result


class _Child(NamedTuple):
    """`directory` is a descriptor. `fraction_before` and `fraction` are estimated parts of the brick."""

    directory: int
    name: bytes
    path: bytes
    fraction_before: float
    fraction: float


def walk(brick_path: str) -> Iterator[tuple[BrickFile | None, float]]:
    """Yield the file at each name, if any, and an estimate of the part of the brick that is behind."""
    listings = [_children(None, os.fsencode(brick_path) + b"/.", b"", 0.0, 1.0)]
    while listings:
        child = next(listings[-1], None)
        if child is None:
            listings.pop()
            continue
        file = None
        location = b"/proc/self/fd/%d/" % child.directory + child.name
        with contextlib.suppress(FileNotFoundError):
            status = os.lstat(location)
            if stat.S_ISDIR(status.st_mode):
                listings.append(_children(*child))
            elif status.st_mode != LINK_MODE and (gfid := tree.gfid_of(location)):
                name = Name(tree.gfid_of(child.directory), child.name)
                file = BrickFile(child.path, name, gfid, status)
        yield file, child.fraction_before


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
