"""Reads from a brick's log which files a client had open in a graph that it has left.

With `lazy-open`, a brick does not see a descriptor that has never been used. A mount syncs all its
descriptors when it switches, and the brick logs each of them when the old graph disconnects. That
tells them from the files that were opened after the switch. The functions block.
"""

import contextlib
import re

from gd2raft.brick.tree import Tree, gfid_of

_CLEANUP = re.compile(rb"fd cleanup \[\{(?:path=(?:<gfid:(.{36})>)?(.*)|inode-gfid=(.{36}))\}\]")


def since(brick: str, log: str, offset: int) -> tuple[set[str], int]:
    """Return the gfids that were logged from `offset` on, and the offset for the next call."""
    gfids = set()
    with open(log, "rb") as lines, contextlib.closing(Tree(brick)) as tree:
        offset = lines.seek(offset if offset <= lines.seek(0, 2) else 0)  # It can be rotated.
        for line in (line for line in lines if line.endswith(b"\n")):
            offset += len(line)
            if found := _CLEANUP.search(line):
                start, path = (found[1] or found[3] or b"").decode("latin-1"), found[2]
                with contextlib.suppress(OSError):  # It has been deleted.
                    top = tree.handle(start) if start else tree.path
                    gfids.add(gfid_of(top + path) if path else start)
    return gfids, offset
