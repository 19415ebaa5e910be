"""Reads a brick's heal index for heal_progress.py, and names its files. All functions block."""

import contextlib
import itertools
import os
import uuid
from collections import Counter

from gd2raft.brick import heal_index, interrupted_writes, marks
from gd2raft.brick.tree import GFID, Tree, gfid_of
from gd2raft.core import model
from gd2raft.core.copies.entries import readable, shard_of
from gd2raft.core.copies.heal_progress import Listed, Progress, Reading, StuckFiles
from gd2raft.core.volumes.brick_layout import INDEX
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.core.wording import some

ENTRIES_MAX = 1000
NAMES_MAX = 3
NAME_CHARS_MAX = 200


def read(volume: model.Volume, brick: model.Brick, pid: int) -> Reading:
    members = heal_index.members_of(volume, brick)
    listed = heal_index.pending(brick.path, members)
    gfids = list(itertools.islice(listed, ENTRIES_MAX))
    opened = _open_gfids(pid)
    further = sum(1 for _ in listed)
    files = {}
    gfids += [gfid for gfid in opened if os.path.lexists(f"{brick.path}/{INDEX}/{gfid}")]
    if not gfids:
        gfids = list(interrupted_writes.find(brick.path, members, running=True))
    for gfid in gfids:
        with contextlib.suppress(FileNotFoundError):
            file = os.fsencode(heal_index.file_of(brick.path, gfid))
            status = os.lstat(file)
            dirty = marks.fragment_dirty(file)
            stamp = status.st_mtime_ns, status.st_size
            files[gfid] = Listed(stamp, gfid in opened, max(dirty) > 1, status.st_ctime_ns)
    return Reading(files, further)


def _open_gfids(pid: int) -> set[str]:
    """Return the gfids of the files that clients or self-heal have open on a brick process."""
    found = Counter({ROOT_GFID: -1})  # The brick itself keeps its root open.
    for number in os.listdir(f"/proc/{pid}/fd"):
        with contextlib.suppress(OSError, ValueError):
            found[str(uuid.UUID(bytes=os.getxattr(f"/proc/{pid}/fd/{number}", GFID)))] += 1
    return set(+found)


def names(brick: str, progress: Progress) -> StuckFiles:
    with contextlib.closing(Tree(brick)) as tree:
        return StuckFiles(_listed(tree, progress.stalled), _listed(tree, progress.busy))


def _listed(tree: Tree, gfids: list[str]) -> str:
    shown = [_name(tree, gfid)[:NAME_CHARS_MAX] for gfid in gfids[:NAMES_MAX]]
    return some([*shown, *gfids[NAMES_MAX:]], NAMES_MAX)


def _name(tree: Tree, gfid: str) -> str:
    """Return a file's path. For a shard, that is the user's file if this brick knows it."""
    try:
        handle = tree.handle(gfid)
        paths = tree.names_of(handle) if gfid_of(handle) else [tree.directory_path(gfid) or ""]
    except OSError:
        paths = []
    path = next(iter(paths), "")
    if shard := shard_of(path):
        return f"{_name(tree, shard[0])} (shard {shard[1]})"
    return readable(path) or f"<gfid:{gfid}>"
