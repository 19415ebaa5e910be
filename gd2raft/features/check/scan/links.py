"""Writes the records by which a brick ties a gfid to a file and its names."""

import contextlib
import os
import stat
import uuid

import xxhash

from gd2raft.brick.tree import GFID, GFID2PATH, Tree, directory_link, gfid_of, status_of
from gd2raft.features.check.scan import attributes, handles


def set_gfid(name: bytes, gfid: str) -> None:
    os.setxattr(name, GFID, uuid.UUID(gfid).bytes, follow_symlinks=False)


def _entry(parent: str, name: bytes) -> tuple[str, bytes]:
    value = parent.encode() + b"/" + os.path.basename(name)
    return GFID2PATH + xxhash.xxh64_hexdigest(value), value


def record_name(file: bytes, parent: str, name: bytes) -> None:
    os.setxattr(file, *_entry(parent, name), follow_symlinks=False)


def forget_name(file: bytes, parent: str, name: bytes) -> None:
    attributes.remove(file, [_entry(parent, name)[0]])


def free_handle(tree: Tree, gfid: str) -> bytes:
    """Return the path of a gfid's handle, whose directory then exists."""
    handle = tree.handle(gfid)
    os.makedirs(os.path.dirname(os.path.dirname(handle)), 0o700, exist_ok=True)
    os.makedirs(os.path.dirname(handle), 0o700, exist_ok=True)
    return handle


def spare_name(tree: Tree, name: bytes = b"gd2-new") -> bytes:
    """Return a path at which something can be prepared where no client sees it."""
    path = tree.path + b"/.glusterfs/" + name
    if status := status_of(path):  # A crash has left it.
        os.rmdir(path) if stat.S_ISDIR(status.st_mode) else os.unlink(path)
    return path


def point_handle(tree: Tree, gfid: str, parent: str, name: bytes) -> None:
    """Make the handle of a directory lead to a name in the directory `parent`."""
    os.symlink(
        directory_link(parent, os.path.basename(name)), spare := spare_name(tree, b"gd2-link")
    )
    os.rename(spare, free_handle(tree, gfid))


def leads_to(tree: Tree, gfid: str, name: bytes) -> bool:
    """Return whether the handle of a gfid is this file, or points to this directory."""
    status = os.lstat(name)
    with contextlib.suppress(OSError):
        handle = os.stat(tree.handle(gfid), follow_symlinks=stat.S_ISDIR(status.st_mode))
        return bool(gfid) and handle.st_ino == status.st_ino
    return False


def reparent(tree: Tree, child: bytes, old: str, new: str) -> None:
    """Record that an entry now belongs to the directory `new`."""
    if not (gfid := gfid_of(child)):
        return
    if stat.S_ISDIR(os.lstat(child).st_mode):
        if leads_to(tree, gfid, child) or not tree.home_of(gfid):
            point_handle(tree, gfid, new, child)
        else:  # It was copied with its directory, and must not pass for the original.
            attributes.remove(child, [GFID])
    else:
        forget_name(child, old, child)
        record_name(child, new, child)


def unlist(tree: Tree, gfid: str) -> None:
    """Take a file that is gone off self-heal's lists."""
    if not gfid:
        return
    for index in handles.INDICES:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(f"{index}/{gfid}", dir_fd=tree.root)
