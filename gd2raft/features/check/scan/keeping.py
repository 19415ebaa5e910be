"""Keeps whatever a repair removes from a brick or is about to overwrite.

It goes to a directory below .glusterfs/gd2-kept, whose file `index` has one line of JSON for each
item. The line is written first, so nothing is ever there without one.
"""

import contextlib
import errno
import json
import os
import stat
import uuid
from collections.abc import Callable, Sequence
from typing import Any

from gd2raft.brick.tree import Tree, status_of
from gd2raft.core.copies.entries import RANGE_BYTES, readable
from gd2raft.core.volumes.brick_layout import KEPT
from gd2raft.features.check.scan import attributes
from gd2raft.features.check.scan.requests import Change


class Keeper:
    """Keeps the items of one change."""

    def __init__(self, tree: Tree, change: Change) -> None:
        self._change = change
        self._directory = tree.path + f"/{KEPT}/{os.path.basename(change.kept)}".encode()

    def _made(self) -> bytes:
        os.makedirs(os.path.dirname(self._directory), 0o700, exist_ok=True)
        os.makedirs(self._directory, 0o700, exist_ok=True)
        return self._directory

    def note(self, what: str, **more: Any) -> None:
        change = self._change
        line = {"path": readable(change.path), "gfid": change.gfid, "kept": what}
        owner = {"owner": change.owner} if change.owner and what in ("file", "range") else {}
        with open(self._made() + b"/index", "ab", buffering=0) as index:
            text = json.dumps({**line, "last": change.last, **owner, **more}).encode() + b"\n"
            end = index.tell()
            if index.write(text) < len(text):  # Half a line would spoil the next one.
                index.truncate(end)
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
            os.fsync(index.fileno())

    def attributes(self, name: bytes) -> None:
        found = attributes.read(name)
        self.note(
            "attributes",
            last=False,
            mode=f"{stat.S_IMODE(found.mode):04o}",
            xattrs={key: value.hex() for key, value in found.extended.items()},
            owner=f"{found.uid}:{found.gid}",
        )

    def range(self, file: int) -> None:
        """Copy a range to the same offset of a sparse file."""
        offset = self._change.offset
        target = f"{self._change.gfid}.ranges"
        data = os.pread(file, RANGE_BYTES, offset)
        descriptor = os.open(self._made() + b"/" + target.encode(), os.O_WRONLY | os.O_CREAT, 0o600)
        with open(descriptor, "wb") as kept:
            kept.seek(offset)
            kept.write(data)
            kept.flush()
            os.fsync(descriptor)
        length = os.fstat(file).st_size
        self.note("range", file=target, offset=offset, size=len(data), length=length)

    def set_aside(
        self,
        names: Sequence[bytes],
        confirm: Callable[[], None] = lambda: None,
        move: Callable[[bytes, bytes], None] = os.rename,
    ) -> None:
        """Move names of the brick here. If `confirm` raises before or after, nothing is moved."""
        confirm()
        place = uuid.uuid4().hex[:12]
        os.mkdir(kept := self._made() + b"/" + place.encode())
        with contextlib.ExitStack() as undo:
            undo.callback(os.rmdir, kept)
            self.note("file", directory=place)
            for number, name in enumerate(names):
                target = b"%s/%s" % (kept, os.path.basename(name))
                target += b".%d" % number if status_of(target) else b""
                move(name, target)
                undo.callback(os.rename, target, name)
            confirm()
            undo.pop_all()
