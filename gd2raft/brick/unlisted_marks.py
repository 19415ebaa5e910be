"""Completes the heal index of a brick whose disk was full. These functions block.

Without free space a brick can still mark a file as changed, but cannot add it to its index. Neither
self-heal nor health would learn that another copy is stale. The search visits every handle in
.glusterfs, a part at a time, and a file on the brick holds its position.
"""

import contextlib
import os
import time
from pathlib import Path

from gd2raft.brick import heal_index
from gd2raft.brick.marks import EC_DIRTY, against
from gd2raft.brick.tree import handle_directories
from gd2raft.core.volumes.brick_layout import UNLISTED_MARKS

POSITION = UNLISTED_MARKS
PART_S = 0.5


def begin(brick: str) -> None:
    """Start the search from the first file. Raises OSError."""
    with contextlib.suppress(FileNotFoundError):  # The brick has never run.
        Path(brick, POSITION).write_text("")


def advance(brick: str, members: frozenset[str]) -> bool:
    """Search the next part, and return whether a search remains unfinished."""
    position, deadline = Path(brick, POSITION), time.monotonic() + PART_S
    marks = {EC_DIRTY, *(against(member) for member in members)}
    with contextlib.suppress(OSError):
        for directory in handle_directories(brick, position.read_text()):
            for gfid in os.listdir(f"{brick}/.glusterfs/{directory}"):
                if heal_index.is_marked(brick, gfid, marks):
                    heal_index.add(brick, gfid)
            if time.monotonic() > deadline:
                position.write_text(directory)
                return True
        position.unlink()
    return os.path.lexists(position)
