"""Gives a directory of a brick another gfid or another name, and keeps everything in it."""

import contextlib
import os
import stat
import uuid
from collections.abc import Callable, Iterator

from gd2raft.brick.tree import Tree, gfid_of, opened, status_of
from gd2raft.core.copies.entries import readable
from gd2raft.features.check.scan import digests, links
from gd2raft.features.check.scan.keeping import Keeper
from gd2raft.features.check.scan.requests import CHANGED, Busy, Impossible

Refresh = Callable[[str, bytes], None]


@contextlib.contextmanager
def _entered(name: bytes) -> Iterator[tuple[bytes, list[bytes]]]:
    """Yield a path to a directory that leads through no symbolic link, and the names in it."""
    with opened(None, name) as descriptor:
        if descriptor is None:
            raise Busy(CHANGED)
        path = b"/proc/self/fd/%d/" % descriptor
        yield path, os.listdir(path)


def relabel(tree: Tree, name: bytes, parent: str, gfid: str, refresh: Refresh) -> None:
    """Change a directory's gfid. Every entry in it names that gfid as its parent."""
    old = gfid_of(name)
    if (other := tree.home_of(gfid)) and not links.leads_to(tree, gfid, name):
        raise Impossible(f"the directory {readable(other)} has the same gfid")
    is_own = bool(old) and old != gfid and links.leads_to(tree, old, name)
    links.point_handle(tree, gfid, parent, name)
    with _entered(name) as (path, children):
        for child in children:
            links.reparent(tree, path + child, old, gfid)
    links.set_gfid(name, gfid)
    if is_own:
        os.unlink(tree.handle(old))
        links.unlist(tree, old)
    if old:  # The brick process ties a name to its former gfid until it finds the name missing.
        os.rename(name, aside := _aside(name))
        try:
            refresh(parent, os.path.basename(name))
        finally:
            os.rename(aside, name)


def move(tree: Tree, keeper: Keeper, old: str, new: str, gfid: str, refresh: Refresh) -> None:
    """Rename a directory. Another directory with the new name is merged with it or takes the old."""
    with tree.located(old) as (old_parent, source), tree.located(new) as (new_parent, target):
        if old_parent is None or not status_of(source) or gfid_of(source) != gfid:
            raise Busy(CHANGED)
        if new_parent is None or not (parent := gfid_of(new_parent)):
            raise Impossible(f"the directory above {readable(new)} must be repaired first")
        former = gfid_of(old_parent)
        other = ""
        if (status := status_of(target)) and not stat.S_ISDIR(status.st_mode):
            raise Impossible(f"{readable(new)} must be repaired first")
        keeper.note("name", last=False, renamed=readable(new))
        if status is None:
            os.rename(source, target)
        elif (other := gfid_of(target)) != gfid and links.leads_to(tree, other, target):
            _exchange(source, target)
            links.point_handle(tree, other, former, source)
        else:
            _require_no_collision(source, target, readable(new))
            _pour(tree, source, target, gfid)
            links.set_gfid(target, gfid)
        links.point_handle(tree, gfid, parent, target)
        for directory, name in ((former, source), (parent, target)):
            refresh(directory, os.path.basename(name))


def _aside(name: bytes) -> bytes:
    """Return a free name beside another. A check reports a directory that a crash leaves there."""
    return os.path.dirname(name) + b"/.gd2-moving-" + uuid.uuid4().hex[:8].encode()


def _exchange(one: bytes, other: bytes) -> None:
    os.rename(other, spare := _aside(other))
    os.rename(one, other)
    os.rename(spare, one)


def _is_directory(name: bytes) -> bool:
    return stat.S_ISDIR(os.lstat(name).st_mode)


def _is_pointer(name: bytes) -> bool:
    return os.lstat(name).st_mode == stat.S_IFREG | stat.S_ISVTX and not digests.has_data(name)


def _drop_pointer(tree: Tree, name: bytes) -> None:
    if links.leads_to(tree, gfid := gfid_of(name), name) and os.lstat(name).st_nlink == 2:
        os.unlink(tree.handle(gfid))
    os.unlink(name)


def _require_no_collision(source: bytes, target: bytes, shown: str) -> None:
    with _entered(source) as (here, names), _entered(target) as (there, others):
        for name in set(names).intersection(others):
            one = here + name
            other = there + name
            path = f"{shown}/{name.decode(errors='replace')}"
            if _is_directory(one) and _is_directory(other):
                _require_no_collision(one, other, path)
            elif not (_is_pointer(one) or _is_pointer(other)):
                raise Impossible(f"both directories have a file {path}; rename one through a mount")


def _pour(tree: Tree, source: bytes, target: bytes, gfid: str) -> None:
    """Move everything from one directory into another, which gets `gfid`, and remove the first."""
    old = gfid_of(source)
    with _entered(source) as (here, names), _entered(target) as (there, others):
        for name in names:
            one = here + name
            other = there + name
            if name in others and _is_directory(one) and _is_directory(other):
                inner = gfid_of(one) or gfid_of(other)
                _pour(tree, one, other, inner)
                if inner:
                    links.set_gfid(other, inner)
                continue
            if name in others:
                _drop_pointer(tree, one if (dropped := _is_pointer(one)) else other)
                if dropped:
                    continue
            os.rename(one, other)
        if gfid:
            for name in os.listdir(there):
                links.reparent(tree, there + name, old, gfid)
    os.rmdir(source)
