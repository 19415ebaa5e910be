"""Completes the heal index of a brick whose disk was full. These functions block.

Without free space a brick can still mark a file as changed, but cannot add it to its index. Neither
self-heal nor health would learn that another copy is stale. The search visits every handle in
.glusterfs, a part at a time, and a file on the brick holds its position.
"""

from __future__ import annotations

import contextlib
import os
import re
import time
from collections.abc import Iterator
from pathlib import Path

from gd2raft.brick import heal_index
from gd2raft.brick.marks import EC_DIRTY, against
from gd2raft.core.volumes.brick_layout import UNLISTED_MARKS

POSITION = UNLISTED_MARKS
PART_S = 0.5
_LEVEL = re.compile("[0-9a-f]{2}")


def begin(brick: str) -> None:
    """Start the search from the first file. Raises OSError."""
    with contextlib.suppress(FileNotFoundError):  # The brick has never run.
        Path(brick, POSITION).write_text("")


def advance(brick: str, members: frozenset[str]) -> bool:
    """Search the next part, and return whether a search remains unfinished."""
    position, deadline = Path(brick, POSITION), time.monotonic() + PART_S
    marks = {EC_DIRTY, *(against(member) for member in members)}
    with contextlib.suppress(OSError):
        for directory in _directories(f"{brick}/.glusterfs", position.read_text()):
            for gfid in os.listdir(f"{brick}/.glusterfs/{directory}"):
                if heal_index.is_marked(brick, gfid, marks):
                    heal_index.add(brick, gfid)
            if time.monotonic() > deadline:
                position.write_text(directory)
                return True
        position.unlink()
    return os.path.lexists(position)


def _directories(top: str, after: str) -> Iterator[str]:
    for first in sorted(filter(_LEVEL.fullmatch, os.listdir(top))):
        names = os.listdir(f"{top}/{first}") if first >= after[:2] else ()
        paths = (f"{first}/{second}" for second in filter(_LEVEL.fullmatch, names))
        yield from sorted(path for path in paths if path > after)
