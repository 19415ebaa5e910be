"""Reads the links in .glusterfs by which a brick finds a file from its gfid."""

from __future__ import annotations

import heapq
import itertools
import os
import re
import stat
from collections.abc import Iterator

from gd2raft.core.volumes.brick_layout import DIRTY_INDEX, INDEX, handle_of
from gd2raft.gluster.scan.requests import ListNameless, Nameless, Resolved
from gd2raft.gluster.scan.tree import Tree, gfid_of, opened, sorted_names, status_of

INDICES = (INDEX, DIRTY_INDEX)
BEING_DELETED = (".glusterfs/unlink", ".shard/.remove_me")
"""These list deleted files that are still open, or whose shards are still being removed."""
EXAMINED_MAX, FOUND_MAX = 5000, 200
_GFID = re.compile(r"(?!00000000-0000)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


def is_indexed(tree: Tree, gfid: str) -> bool:
    return any(status_of(f"{index}/{gfid}", tree.root) for index in INDICES)


def resolve(tree: Tree, gfid: str) -> Resolved | None:
    """Find a file by its gfid, and return None if the brick does not have it."""
    if (status := status_of(handle := tree.handle(gfid))) is None:
        deleting = any(status_of(f"{place}/{gfid}", tree.root) for place in BEING_DELETED)
        return Resolved(True) if deleting else None
    try:
        is_directory = stat.S_ISLNK(status.st_mode) and not gfid_of(handle)
        paths = [tree.directory_path(gfid) or ""] if is_directory else tree.names_of(handle)
    except FileNotFoundError:
        return None
    path = next((path for path in paths if path and tree.gfid_at(path) == gfid), "")
    return Resolved(bool(path) or status.st_nlink > 1, path)


def nameless(tree: Tree, wanted: ListNameless) -> Nameless:
    sources = [_listed(tree.root, index, wanted.after) for index in INDICES]
    if wanted.everything:
        sources.append(_all_files(tree, wanted.after))
    found, examined = list[str](), 0
    for examined, (gfid, _) in enumerate(itertools.groupby(heapq.merge(*sources)), 1):
        status = status_of(handle_of(gfid), tree.root)
        # A directory's leftover link holds no data, so it matters only if it blocks self-heal.
        if (
            status
            and status.st_nlink == 1
            and (stat.S_ISREG(status.st_mode) or is_indexed(tree, gfid))
        ):
            resolved = resolve(tree, gfid)
            found += [gfid] if resolved and not resolved.named else []
        if examined >= EXAMINED_MAX or len(found) >= FOUND_MAX:
            return Nameless(found, gfid, examined)
    return Nameless(found, "", examined)


def _listed(root: int, path: str, after: str) -> Iterator[str]:
    with opened(root, os.fsencode(path)) as directory:
        if directory is not None:
            yield from (n for n, _, _ in sorted_names(directory, after) if _GFID.fullmatch(n))


def _all_files(tree: Tree, after: str) -> Iterator[str]:
    for first in (f"{number:02x}" for number in range(int(after[:2] or "0", 16), 256)):
        with opened(tree.root, f".glusterfs/{first}".encode()) as directory:
            seconds = sorted(os.listdir(directory)) if directory is not None else []
        for second in seconds:
            if first + second >= after[:4]:
                yield from _listed(tree.root, f".glusterfs/{first}/{second}", after)
