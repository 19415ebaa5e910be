"""Finds the names that a replayed changelog may have left wrong.

The workers of several sets replay their changelogs independently. Two of them touch the same name
when a rename replaces a file of another set, and the same file after a rebalance has moved it. One
worker's operation can then fail, or bring back a name that the other has already removed.
"""

from __future__ import annotations

import errno
import os
from collections.abc import Iterable, Iterator

from .brick_files import BY_GFID, NO_PARENT, Brick
from .corrections import Suspect, owner_of
from .delivery import Delivery, Entry, Found
from .session_files import Notes

REMOVING = ("UNLINK", "RMDIR")


def matters(operation: Entry, error: int) -> bool:
    """Ignore a failed deletion of another file's name, or of a directory that awaits its RMDIR."""
    return operation["op"] not in REMOVING or error not in (errno.EEXIST, errno.EISDIR)


def failed(brick: Brick, operation: Entry) -> Suspect:
    gfid, kind = operation["gfid"], operation["op"]
    named = [operation[key] for key in ("entry", "entry1") if key in operation]
    named = [name.removeprefix(BY_GFID) for name in named if not name.startswith(NO_PARENT)]
    if kind in REMOVING:
        return Suspect(gfid, stale=named, removal=kind)
    return Suspect(gfid, [*named, *brick.names(gfid)], named if kind == "RENAME" else ())


def swap_directories(delivery: Delivery, notes: Notes, gfid: str, old: str, new: str) -> None:
    """Exchange two directories on the secondary if each has the other's name on the primary.

    Self-heal's records give only their final names, so each rename would wait for the other.
    """
    other = owner_of(old.removeprefix(BY_GFID))
    if not other or owner_of(new.removeprefix(BY_GFID)) != gfid:
        return
    if list(delivery.look_up([old, new])) != [Found(old, gfid, True), Found(new, other, True)]:
        return
    # gsyncd never repeats these records, so a worker that follows a crash needs this note.
    notes.update(swap=(gfid, other, old, new))
    finish_swap(delivery, notes)


def finish_swap(delivery: Delivery, notes: Notes) -> None:
    """Make those of the three renames of the noted swap that the secondary still lacks."""
    if not notes.state.swap:
        return
    gfid, other, old, new = notes.state.swap
    temporary = f"{os.path.dirname(old)}/.gd2-georep-moving-{gfid}"
    owners = {found.name: found.gfid for found in delivery.look_up([old, new, temporary])}
    renames: list[Entry] = []
    for moved, name, target in ((gfid, old, temporary), (other, new, old), (gfid, temporary, new)):
        if owners.get(name) == moved and target not in owners:
            owners[target] = owners.pop(name)
            rename: Entry = {"op": "RENAME", "stat": {}, "skip_entry": False}
            renames.append(rename | {"gfid": moved, "entry": name, "entry1": target})
    delivery.change_names(renames)
    delivery.flush()
    notes.update(swap=())


def outdated(brick: Brick, applied: Iterable[Entry]) -> Iterator[Suspect]:
    """Yield the new names whose later fate is not in this brick's changelogs."""
    added: set[tuple[str, str]] = set()
    for operation in applied:
        # The deletion of another file of that name, or of a pointer to one, leaves this file.
        added.discard((operation["entry"], operation["gfid"]))
        if operation["op"] not in (*REMOVING, "MKDIR"):
            added.add((operation.get("entry1") or operation["entry"], operation["gfid"]))
    for name, gfid in sorted(added):
        is_here = brick.status(gfid) or name.startswith(NO_PARENT)
        if not is_here and owner_of(entry := name.removeprefix(BY_GFID)) == "":
            yield Suspect(gfid, stale=[entry])


def has_lost_source(operation: Entry) -> bool:
    """Return whether the old name of a renamed file cannot be removed, because it is unknown."""
    return bool(operation["op"] == "RENAME" and operation["entry"].startswith(NO_PARENT))
