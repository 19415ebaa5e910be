"""Reads the links in .glusterfs by which a brick finds a file from its gfid."""

import contextlib
import heapq
import itertools
import os
import re
import stat
import time
from collections.abc import Iterator
from typing import NamedTuple

from gd2raft.brick import heal_index
from gd2raft.brick.tree import (
    Tree,
    gfid_of,
    opened,
    recorded_entries,
    sorted_names,
    status_of,
)
from gd2raft.core.volumes.brick_layout import DIRTY_INDEX, INDEX, NAME_INDEX, handle_of
from gd2raft.features.check.scan.requests import ListNameless, Nameless, Resolved

INDICES = (INDEX, DIRTY_INDEX)
STILL_OPEN = ".glusterfs/unlink"
"""This directory lists the deleted files that are still open."""
LOSING_SHARDS = ".shard/.remove_me"
"""This directory lists the deleted files whose shards a client is to remove."""
SEARCH_S = 20.0
EXAMINED_MAX = 5000
FOUND_MAX = 200
_GFID = re.compile(r"(?!00000000-0000)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


def is_indexed(tree: Tree, gfid: str) -> bool:
    return any(status_of(f"{index}/{gfid}", tree.root) for index in INDICES)


def has_names(tree: Tree, gfid: str) -> bool:
    """Return whether the brick has recorded which names of a directory need self-heal."""
    return status_of(f"{NAME_INDEX}/{gfid}", tree.root) is not None


def resolve(tree: Tree, gfid: str) -> Resolved | None:
    """Find a file by its gfid, and return None if the brick does not have it."""
    if (status := status_of(handle := tree.handle(gfid))) is None:
        if status_of(f"{STILL_OPEN}/{gfid}", tree.root):
            return Resolved(True)
        shards = status_of(f"{LOSING_SHARDS}/{gfid}", tree.root) and status_of(".shard", tree.root)
        return Resolved(True, deleting=shards.st_mtime_ns) if shards else None
    try:
        is_directory = stat.S_ISLNK(status.st_mode) and not gfid_of(handle)
        paths = [tree.directory_path(gfid) or ""] if is_directory else tree.names_of(handle)
        entries = recorded_entries(handle)
        if is_directory:
            entries = ["/".join(os.readlink(handle).decode("latin-1").split("/")[-2:])]
        is_file = not is_directory and stat.S_IMODE(status.st_mode) != stat.S_ISVTX
    except FileNotFoundError:
        return None
    own = (p for p in paths if p and (tree.gfid_at(p) == gfid or is_restored(tree, p, status)))
    path = next(own, "")
    return Resolved(bool(path) or status.st_nlink > 1, path, tuple(entries), is_file)


def is_restored(tree: Tree, path: str, original: os.stat_result) -> bool:
    """Return whether a path holds what `rsync -a` or `tar` would make of a file."""
    with tree.parent_of(path) as (directory, name), contextlib.suppress(FileNotFoundError):
        copy = None if directory is None else status_of(name)
        if copy and copy.st_ino != original.st_ino and not gfid_of(name):
            return _preserved(copy) == _preserved(original)
    return False


def _preserved(status: os.stat_result) -> tuple[int, int, int]:
    return stat.S_IFMT(status.st_mode), status.st_size, int(status.st_mtime)


class Strays(NamedTuple):
    """The gfids of files that cannot be found from their names.

    mislabelled: By inode, the links whose files have another gfid on them, or none.
    displaced: By path, the files whose name now leads to a restored copy.
    """

    mislabelled: dict[int, str]
    displaced: dict[str, str]


def strays(tree: Tree) -> Strays:
    """Search all links. On a large brick the search ends early."""
    deadline = time.monotonic() + SEARCH_S
    found = Strays({}, {})
    for gfid in itertools.takewhile(lambda _: time.monotonic() < deadline, _all_files(tree, "")):
        with contextlib.suppress(FileNotFoundError):
            status = os.lstat(handle := tree.handle(gfid))
            if gfid_of(handle) != gfid:
                found.mislabelled.update({status.st_ino: gfid} if status.st_nlink > 1 else {})
            elif len(recorded_entries(handle)) >= status.st_nlink:
                taken = (path for path in tree.names_of(handle) if is_restored(tree, path, status))
                found.displaced.update(dict.fromkeys(taken, gfid))
    return found


def nameless(tree: Tree, wanted: ListNameless) -> Nameless:
    sources = [_indexed(tree, index, wanted.after) for index in INDICES]
    if wanted.everything:
        sources.append(_all_files(tree, wanted.after))
    found = list[str]()
    examined = 0
    for examined, (gfid, _) in enumerate(itertools.groupby(heapq.merge(*sources)), 1):
        status = status_of(handle_of(gfid), tree.root)
        # A directory's leftover link holds no data, so it matters only if it blocks self-heal.
        if (
            status
            and status.st_nlink == 1
            and (not stat.S_ISLNK(status.st_mode) or _is_file_or_indexed(tree, gfid))
        ):
            resolved = resolve(tree, gfid)
            found += [gfid] if resolved and not resolved.named else []
        if examined >= EXAMINED_MAX or len(found) >= FOUND_MAX:
            return Nameless(found, gfid, examined)
    return Nameless(found, "", examined)


def _is_file_or_indexed(tree: Tree, gfid: str) -> bool:
    """Tell a user's symbolic link, which has a gfid on it, from the link of a directory."""
    with contextlib.suppress(FileNotFoundError):
        return bool(gfid_of(tree.handle(gfid))) or is_indexed(tree, gfid)
    return False


def _indexed(tree: Tree, index: str, after: str) -> Iterator[str]:
    """Yield an index in order, as far as one request can examine it."""
    gfids = filter(_GFID.fullmatch, heal_index.listed(os.fsdecode(tree.path), index))
    yield from heapq.nsmallest(EXAMINED_MAX, (gfid for gfid in gfids if gfid > after))


def _listed(root: int, path: str, after: str) -> Iterator[str]:
    with opened(root, os.fsencode(path)) as directory:
        if directory is not None:
            yield from (n for n, _, _ in sorted_names(directory, after) if _GFID.fullmatch(n))


def _all_files(tree: Tree, after: str) -> Iterator[str]:
    start = int(after[:2], 16) if after else 0
    for number in range(start, 256):
        first = f"{number:02x}"
        with opened(tree.root, f".glusterfs/{first}".encode()) as directory:
            seconds = sorted(os.listdir(directory)) if directory is not None else []
        for second in seconds:
            if first + second >= after[:4]:
                yield from _listed(tree.root, f".glusterfs/{first}/{second}", after)
