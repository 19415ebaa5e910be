"""The changes that a repair makes directly on a brick's disk.

Nothing is deleted. Whatever is removed or is about to be overwritten goes to a directory below
.glusterfs/gd2-kept, whose file `index` has one line of JSON for each item.
"""

from __future__ import annotations

import contextlib
import errno
import json
import os
import stat
import uuid
from collections.abc import Iterator
from typing import Any

from gd2raft.core.copies.entries import RANGE_BYTES, readable
from gd2raft.core.volumes.brick_layout import KEPT
from gd2raft.gluster.scan import digests, flags, handles
from gd2raft.gluster.scan.requests import CHANGED, Busy, Change, Impossible, Setup
from gd2raft.gluster.scan.tree import GFID, Tree, attribute, directory_link, gfid_of, status_of

TREE_ENTRIES_MAX = 2000
"""The largest directory with gfids that can be set aside while clients wait for its lock."""
IN_USE = "a client has the file open; close it, for example by stopping its VM, and repair again"


class Changes:
    def __init__(self, tree: Tree, setup: Setup) -> None:
        self._tree, self._setup = tree, setup

    def apply(self, change: Change) -> list[str]:
        """Make a change, and return the paths that clients must now look up to recreate them."""
        if change.action == "remove-nameless":
            self._remove_nameless(change)
            return []
        with self._tree.parent_of(change.path) as (directory, base):
            name = f"/proc/self/fd/{directory}/".encode() + base  # The working directory changes.
            status = None if directory is None else status_of(name)
            if directory is None or (status.st_ino if status else 0) != change.inode:
                raise Busy(CHANGED)
            if change.action == "make-room":
                return self._make_room(change, name, status)
            if change.action == "unprotect":
                self._note(change, "flags", {"flags": flags.protecting(name if status else b".")})
                flags.unprotect(name if status else b".")
                return []
            assert status is not None
            if change.action == "keep-range":
                self._keep_range(change, name)
            elif change.action == "keep-attributes":
                self._note(change, "attributes", _attributes(name, status))
            elif change.action == "link":
                self._link(name, status, gfid_of(directory))
            elif gfid_of(name) != change.gfid:
                raise Busy(CHANGED)
            else:
                self._set_aside(change, [change.path], _own_handles(self._tree, name, change.gfid))
        return []

    def _kept(self, change: Change) -> bytes:
        path = self._tree.path + f"/{KEPT}/{os.path.basename(change.kept)}".encode()
        os.makedirs(os.path.dirname(path), 0o700, exist_ok=True)
        os.makedirs(path, 0o700, exist_ok=True)
        return path

    def _note(self, change: Change, what: str, more: dict[str, Any]) -> None:
        line = {"path": readable(change.path), "gfid": change.gfid, "kept": what, **more}
        with open(self._kept(change) + b"/index", "a") as index:
            index.write(json.dumps(line) + "\n")
            index.flush()
            os.fsync(index.fileno())

    def _keep_range(self, change: Change, name: bytes) -> None:
        """Copy a range to the same offset of a sparse file."""
        with digests.reading(name) as file:
            if file is None or not (data := os.pread(file, RANGE_BYTES, change.offset)):
                return
        target = f"{change.gfid}.ranges"
        descriptor = os.open(
            self._kept(change) + b"/" + target.encode(), os.O_WRONLY | os.O_CREAT, 0o600
        )
        with open(descriptor, "wb") as kept:
            kept.seek(change.offset)
            kept.write(data)
            kept.flush()
            os.fsync(descriptor)
        self._note(change, "range", {"file": target, "offset": change.offset, "size": len(data)})

    def _link(self, name: bytes, status: os.stat_result, parent_gfid: str) -> None:
        gfid = gfid_of(name)
        handle = self._tree.handle(gfid)
        os.makedirs(os.path.dirname(handle), 0o700, exist_ok=True)
        if not stat.S_ISDIR(status.st_mode):
            self._require_closed(gfid, deleted_only=True)
            os.link(name, handle, follow_symlinks=False)
            return
        if old := status_of(handle):
            if not stat.S_ISLNK(old.st_mode):
                raise Impossible(f"{os.fsdecode(handle)} is not a symbolic link; move it away")
            if (other := self._tree.directory_path(gfid)) and self._tree.gfid_at(other) == gfid:
                raise Impossible(f"the directory {readable(other)} has the same gfid")
            os.unlink(handle)
        os.symlink(directory_link(parent_gfid, os.path.basename(name)), handle)

    def _make_room(self, change: Change, name: bytes, status: os.stat_result | None) -> list[str]:
        """Clear the way for self-heal to create the file `gfid` under this name."""
        if status is None:
            self._require_closed(change.gfid, deleted_only=True)
            return [change.path]
        own, handle = gfid_of(name), self._tree.handle(change.gfid)
        if own != change.gfid and self._leads_here(change, name, status):
            self._note(change, "attributes", _attributes(name, status))
            os.setxattr(name, GFID, uuid.UUID(change.gfid).bytes, follow_symlinks=False)
            for stray in _handles_of_file(self._tree, status, own):
                os.unlink(stray)
            return []
        if own != change.gfid:
            self._set_aside(change, [change.path], _own_handles(self._tree, name, own))
            return [change.path]
        recorded = [path for path in self._tree.names_of(name) if self._tree.gfid_at(path) == own]
        paths, linked = sorted({change.path, *recorded}), status_of(handle)
        if status.st_nlink > len(paths) + bool(linked and linked.st_ino == status.st_ino):
            raise Impossible("the file has hard links whose names are unknown")
        self._set_aside(change, paths, [handle] if linked else [])
        return paths

    def _leads_here(self, change: Change, name: bytes, status: os.stat_result) -> bool:
        """Return whether the right gfid's handle is this file, so that only its label is wrong."""
        if stat.S_ISDIR(status.st_mode):
            return self._tree.directory_path(change.gfid) == change.path
        handle = status_of(self._tree.handle(change.gfid))
        return handle is not None and handle.st_ino == status.st_ino

    def _remove_nameless(self, change: Change) -> None:
        if (found := handles.resolve(self._tree, change.gfid)) is not None:
            if found.named:
                raise Busy("the file has a name again")
            self._set_aside(change, [], [self._tree.handle(change.gfid)])
        for index in handles.INDICES:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(f"{index}/{change.gfid}", dir_fd=self._tree.root)

    def _set_aside(self, change: Change, paths: list[str], links: list[bytes]) -> None:
        """Move names and handles to the kept directory, or move nothing if a client uses them."""
        place = uuid.uuid4().hex[:12]
        os.mkdir(kept := self._kept(change) + b"/" + place.encode())
        self._note(change, "file", {"directory": place})
        with contextlib.ExitStack() as directories, contextlib.ExitStack() as undo:
            sources: list[tuple[int | None, bytes]] = [(None, link) for link in links]
            sources += [directories.enter_context(self._tree.parent_of(path)) for path in paths]
            inodes = {os.lstat(name, dir_fd=directory).st_ino for directory, name in sources}
            self._require_closed("", inodes)
            for number, (directory, name) in enumerate(sources):
                target = b"%s/%s" % (kept, os.path.basename(name))
                target += b".%d" % number if status_of(target) else b""
                os.rename(name, target, src_dir_fd=directory)
                undo.callback(os.rename, target, name, dst_dir_fd=directory)
                if change.action == "remove" and directory and gfid_of(target) != change.gfid:
                    raise Busy("a client has just begun to use the file")
            self._require_closed("", inodes)  # Opening a file takes no lock.
            undo.pop_all()

    def _require_closed(
        self, gfid: str, inodes: set[int] | None = None, *, deleted_only: bool = False
    ) -> None:
        """Raise Busy if the brick has the file open, since its writes would miss the new copy."""
        device = os.fstat(self._tree.root).st_dev
        for link, status in _open_files(self._setup.pid):
            if status.st_dev == device and status.st_ino in (inodes or ()):
                raise Busy(IN_USE)
            if deleted_only and status.st_dev == device and status.st_nlink == 0:
                with contextlib.suppress(OSError):
                    if os.getxattr(link, GFID) == uuid.UUID(gfid).bytes:
                        raise Busy(IN_USE)


def _open_files(pid: int) -> Iterator[tuple[str, os.stat_result]]:
    for number in os.listdir(f"/proc/{pid}/fd"):
        with contextlib.suppress(OSError):
            yield f"/proc/{pid}/fd/{number}", os.stat(f"/proc/{pid}/fd/{number}")


def _own_handles(tree: Tree, name: bytes, gfid: str) -> list[bytes]:
    """Return the handles that must go with a name, including those of a directory's contents."""
    found = _handles_of_file(tree, status := os.lstat(name), gfid)
    for directory, subdirectories, files in os.walk(name) if stat.S_ISDIR(status.st_mode) else ():
        for child in (os.path.join(directory, each) for each in (*subdirectories, *files)):
            if (inner := gfid_of(child)) and not gfid:
                raise Impossible("the directory contains files of the volume")
            found += _handles_of_file(tree, os.lstat(child), inner)
        if len(found) > TREE_ENTRIES_MAX:
            raise Impossible(
                f"the directory has more than {TREE_ENTRIES_MAX} files; rebuild the brick with "
                "`gd2 volume reset-brick` instead"
            )
    return found


def _handles_of_file(tree: Tree, status: os.stat_result, gfid: str) -> list[bytes]:
    """Return a file's handle, unless it has none or needs it for another name."""
    if not gfid or (handle := status_of(path := tree.handle(gfid))) is None:
        return []
    if not stat.S_ISDIR(status.st_mode):
        return [path] if handle.st_ino == status.st_ino and status.st_nlink == 2 else []
    try:
        return [path] if os.stat(path).st_ino == status.st_ino else []
    except OSError as error:
        return [path] if error.errno == errno.ELOOP else []


def _attributes(name: bytes, status: os.stat_result) -> dict[str, Any]:
    keys = os.listxattr(name, follow_symlinks=False)
    return {
        "mode": f"{stat.S_IMODE(status.st_mode):04o}",
        "owner": f"{status.st_uid}:{status.st_gid}",
        "xattrs": {key: attribute(name, key).hex() for key in keys},
    }
