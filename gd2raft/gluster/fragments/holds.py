"""Keeps the fragments that a returning brick has yet to pass on. Functions that take a path block.

If a file was renamed while the brick was offline, self-heal deletes its fragment with the old name
and creates an empty one with the new name. If another brick was still waiting for that file, too few
fragments are left. A further hard link keeps the handle alive, and self-heal then links the new name
to the old fragment.
"""

from __future__ import annotations

import contextlib
import os
import stat
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

import msgspec

from gd2raft.brick import marks
from gd2raft.brick.tree import status_of
from gd2raft.core.volumes.brick_layout import HELD, INDEX, handle_of, is_entry
from gd2raft.core.volumes.volume_paths import ROOT_GFID


class Fragment(msgspec.Struct, frozen=True, array_like=True):
    """`version` is that of the data. It is 0 for a fragment that is missing or being rebuilt."""

    named: bool = False
    version: int = 0


def is_needed(own: Fragment, others: Sequence[Fragment]) -> bool:
    """Return whether a held fragment must stay, given those of all other bricks of its set."""
    if not own.named:  # Self-heal will give it its new name, unless the file has been deleted.
        return any(other.named for other in others)
    return any(not other.named or other.version < own.version for other in others)


def hold_unhealed(brick: str) -> Iterator[str]:
    """Hold the files in the heal index, and yield each entry when it is done. Raises OSError."""
    for gfid in filter(is_entry, _names(f"{brick}/{INDEX}")):
        status = status_of(handle := f"{brick}/{handle_of(gfid)}")
        if status and stat.S_ISREG(status.st_mode) and status.st_nlink > 1 and status.st_size:
            Path(brick, HELD).mkdir(mode=0o700, exist_ok=True)
            with contextlib.suppress(FileExistsError, FileNotFoundError):
                os.link(handle, f"{brick}/{HELD}/{gfid}")
        yield gfid


def held(brick: str) -> Iterator[str]:
    return _names(f"{brick}/{HELD}")


def read(brick: str, gfids: Iterable[str]) -> list[Fragment]:
    """Raises OSError, also for a disk that is not mounted."""
    found = [_fragment(brick, gfid) for gfid in gfids]
    os.lstat(f"{brick}/{handle_of(ROOT_GFID)}")
    return found


def release(brick: str, gfids: Iterable[str]) -> None:
    """Remove the holds, and finish the deletion of files that only a hold has kept."""
    for gfid in gfids:
        hold, handle = Path(brick, HELD, gfid), Path(brick, handle_of(gfid))
        if not _fragment(brick, gfid).named:
            handle.unlink(missing_ok=True)
            Path(brick, INDEX, gfid).unlink(missing_ok=True)
        hold.unlink(missing_ok=True)


def _fragment(brick: str, gfid: str) -> Fragment:
    try:
        status = os.lstat(handle := f"{brick}/{handle_of(gfid)}")
        hold = status_of(f"{brick}/{HELD}/{gfid}")
        version = marks.fragment_version(handle)[0]
    except FileNotFoundError:
        return Fragment()
    names = hold.st_nlink - 2 if hold and hold.st_ino == status.st_ino else status.st_nlink - 1
    return Fragment(names > 0, 0 if version & marks.BEING_HEALED else version)


def _names(directory: str) -> Iterator[str]:
    with contextlib.suppress(FileNotFoundError), os.scandir(directory) as entries:
        yield from (entry.name for entry in entries)
