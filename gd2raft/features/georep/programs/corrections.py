"""Decides which names to create and to delete on the secondary, by what the primary has now.

The other modules only say which files are suspect. The result is a list of records (see hints.py),
which gsyncd replays. The secondary ignores the deletion of a name that belongs to another file.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from .brick_files import BY_GFID, ROOT, Brick, gfid_of, is_complete
from .transfers import GONE, OF_VOLUME, skipping_file_errors

CACHE_S = 1.1
"""How long the kernel of either site may remember a name that another client has changed."""


class Suspect(NamedTuple):
    """A file, with the names (PARENT-GFID/NAME) that the secondary may lack or may still have."""

    gfid: str
    missing: Sequence[str] = ()
    stale: Sequence[str] = ()
    removal: str = "UNLINK"


def corrections(suspects: Iterable[Suspect], brick: Brick) -> Iterator[str]:
    """Yield the records that give each file those of its suspect names that it has on the primary.

    New names come first, so that a file that was only renamed need not be copied again. Nothing is
    deleted in doubt, which is when a name cannot be looked up, or may be on a set that is offline.
    """
    for gfid, missing, stale, removal in suspects:
        owners = {entry: owner_of(entry) for entry in (*missing, *stale)}
        present = [entry for entry in missing if owners[entry] in (gfid, None)]
        status = brick.status(gfid) or _status_in_volume(gfid)
        if status and (present or gfid == ROOT):
            yield from (creation(gfid, status, entry) for entry in present)
            yield f"D {gfid}" if stat.S_ISREG(status.st_mode) else f"M {gfid} SETATTR"
        for entry in () if status and stat.S_ISDIR(status.st_mode) else stale:
            if owners[entry] not in (gfid, None) and (owners[entry] or is_complete()):
                yield f"E {gfid} {removal} {escaped(entry)}"


def owner_of(entry: str) -> str | None:
    """Return the gfid of a name on the primary, "" if it is free, or None if it is unreadable."""
    try:
        return gfid_of(BY_GFID + entry)
    except OSError as error:
        if error.errno in OF_VOLUME:
            raise
        return "" if error.errno in GONE else None


def _status_in_volume(gfid: str) -> os.stat_result | None:
    with skipping_file_errors():
        return os.lstat(BY_GFID + gfid)
    return None


def escaped(text: str) -> str:
    return text.replace("%", "%25").replace(" ", "%20").replace("\n", "%0A")


def creation(gfid: str, status: os.stat_result, entry: str, new_name: bool = True) -> str:
    """Return the record that creates a file. With `new_name`, it links a file that exists."""
    if stat.S_ISLNK(status.st_mode):
        return f"E {gfid} LINK {escaped(entry)}"
    operation = "MKDIR" if stat.S_ISDIR(status.st_mode) else "MKNOD" if new_name else "CREATE"
    mode = status.st_mode & ~stat.S_ISVTX  # gsyncd gives this bit another meaning.
    return f"E {gfid} {operation} {mode} {status.st_uid} {status.st_gid} {escaped(entry)}"
