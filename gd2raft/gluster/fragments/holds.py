"""Releases the hard links with which 1.1.0 held unhealed fragments. Functions that take a path block.

No new holds are made, because unequal link counts make deletions and renames fail under a quota.

If a file was renamed while the brick was offline, self-heal deletes its fragment with the old name.
Only the hold then keeps the bytes for another brick that still lacks them. So a hold stays until the
fragment has its new name.
"""

import contextlib
import os
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

import msgspec

from gd2raft.brick import marks
from gd2raft.brick.tree import recorded_entries, status_of
from gd2raft.core.volumes.brick_layout import HELD, INDEX, handle_of
from gd2raft.core.volumes.volume_paths import ROOT_GFID


class Fragment(msgspec.Struct, frozen=True, array_like=True):
    """`version` is that of the data. It is 0 for a fragment that is missing or being rebuilt.

    `names` is empty if the brick does not record them, or if its daemon runs 1.1.0.
    """

    named: bool = False
    version: int = 0
    names: list[str] = []


def is_needed(own: Fragment, others: Sequence[Fragment]) -> bool:
    """Return whether a hold must stay. The fragment of a silent brick is given as missing."""
    if not own.named:  # Self-heal will give it its new name, unless the file has been deleted.
        return any(other.named for other in others)
    # Self-heal deletes a name that the others lack, and the fragment with its last name.
    keeps_a_name = all(set(own.names) & set(other.names) for other in others if other.named)
    another_lacks_data = any(not other.named or other.version < own.version for other in others)
    return not keeps_a_name and another_lacks_data


def held(brick: str) -> Iterator[str]:
    with contextlib.suppress(FileNotFoundError), os.scandir(f"{brick}/{HELD}") as entries:
        yield from (entry.name for entry in entries)


def read(brick: str, gfids: Iterable[str]) -> list[Fragment]:
    """Raises OSError, also for a disk that is not mounted."""
    found = [_fragment(brick, gfid) for gfid in gfids]
    os.lstat(f"{brick}/{handle_of(ROOT_GFID)}")
    return found


def release(brick: str, gfids: Iterable[str]) -> None:
    """Remove the holds, and finish the deletion of files that only a hold has kept."""
    for gfid in gfids:
        hold = Path(brick, HELD, gfid)
        handle = Path(brick, handle_of(gfid))
        if not _fragment(brick, gfid).named:
            handle.unlink(missing_ok=True)
            Path(brick, INDEX, gfid).unlink(missing_ok=True)
        hold.unlink(missing_ok=True)


def _fragment(brick: str, gfid: str) -> Fragment:
    try:
        handle = f"{brick}/{handle_of(gfid)}"
        status = os.lstat(handle)
        hold = status_of(f"{brick}/{HELD}/{gfid}")
        version = marks.fragment_version(handle)[0]
        recorded = recorded_entries(os.fsencode(handle))
    except FileNotFoundError:
        return Fragment()
    # The handle and the hold are hard links too, but they are not names in the volume.
    names = status.st_nlink - 1
    if hold and hold.st_ino == status.st_ino:
        names = hold.st_nlink - 2
    if version & marks.BEING_HEALED:
        version = 0
    return Fragment(names > 0, version, recorded)
