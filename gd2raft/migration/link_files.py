"""Removes a link file, which only points to the set that has the data. A lookup can create it again."""

from __future__ import annotations

from gd2raft.brick.marks import LINK_TO
from gd2raft.migration.copies import Name, is_link
from gd2raft.migration.sets import Set, Sets
from gd2raft.sunrpc.brick_access import Lock

LOCK_S = 1.0
RENAMES = "dht.entry.sync"


def remove(sets: Sets, owner: Set, hashed: Set, name: Name, *, copy_of: str = "") -> None:
    """Raise Postponed if the name is busy. A rename needs link files, and locks its `hashed` set.

    A link file that contains data stays, unless it is an unfinished copy of the gfid `copy_of`.
    """
    locks = [(each, Lock(RENAMES, *name)) for each in (owner, hashed)]
    with sets.locked([*locks, owner.name_lock(*name)], LOCK_S):
        found = {b: s for b, s in zip(owner.bricks, owner.look(*name), strict=True) if s}
        if all(
            is_link(s) and LINK_TO in s.values and (not s.size or s.gfid == copy_of)
            for s in found.values()
        ):
            sets.gather(brick.remove_link_file(*name) for brick in found)
