"""The changes that a repair makes directly on a brick's disk.

Each one first confirms that the name still leads to the inode that was examined. Whatever is
removed or is about to be overwritten is kept (keeping.py). A directory is removed only when it is
empty, so no change can take a file with it that the plan did not name.
"""

import contextlib
import errno
import os
import stat
import uuid
from collections.abc import Callable, Collection, Iterator

import msgspec

from gd2raft.brick.marks import AFR, LINK_TO
from gd2raft.brick.shared_attributes import BIT_ROT
from gd2raft.brick.tree import GFID, GFID2PATH, Tree, gfid_of, status_of
from gd2raft.core.copies.entries import RANGE_BYTES, readable
from gd2raft.features.check.scan import (
    attributes,
    directories,
    flags,
    handles,
    links,
    usage_counts,
)
from gd2raft.features.check.scan.directories import Refresh
from gd2raft.features.check.scan.keeping import Keeper
from gd2raft.features.check.scan.reader import Reader
from gd2raft.features.check.scan.requests import CHANGED, Busy, Change, Impossible

IN_USE = "a client has the file open; close it, for example by stopping its VM, and repair again"
PARENT_FIRST = "its directory must be repaired first"
OF_ANOTHER_FILE = (GFID2PATH, "trusted.pgfid.", AFR, BIT_ROT, usage_counts.PREFIX)
"""A file that was copied within a brick has these attributes of the original."""
PROMOTED_MODE = 0o600
"""A link file does not record the mode of its file."""


class Place(msgspec.Struct, frozen=True):
    """A name on the brick. `parent` is the gfid of its directory."""

    change: Change
    name: bytes
    parent: str
    keeper: Keeper


class Changes:
    def __init__(self, tree: Tree, reader: Reader, brick_pid: int, refresh: Refresh) -> None:
        self._tree = tree
        self._reader = reader
        self._pid = brick_pid
        self._refresh = refresh
        self._at_name: dict[str, Callable[[Place], list[str] | None]] = {
            "unprotect": self._unprotect,
            "remove": self._remove,
            "remove-shard": self._remove_shard,
            "remove-copy": self._remove_copy,
            "adopt": self._label,
            "merge": self._label,
            "label": self._label,
            "link": self._link,
            "relink": self._relink,
            "name": self._name,
            "create": self._create,
            "attributes": self._attributes,
            "promote": self._promote,
            "unmark": self._unmark,
        }

    def apply(self, change: Change) -> list[str]:
        keeper = Keeper(self._tree, change)
        if change.action == "keep-range":
            with self._reader.file(change.path, change.gfid) as file:
                keeper.range(file)
        elif change.action == "remove-nameless":
            self._remove_nameless(change, keeper)
        elif change.action == "refresh":
            with self._tree.parent_of(change.path) as (directory, name):
                if directory is not None and (parent := gfid_of(directory)):
                    self._refresh(parent, name)
        elif change.action == "move":
            old, new = change.path.split("\0")
            directories.move(self._tree, keeper, old, new, change.gfid, self._refresh)
        elif change.action not in self._at_name:
            raise Impossible(f"this peer does not support the action {change.action}; upgrade it")
        else:
            return self._apply_at_name(change, keeper)
        return []

    def _apply_at_name(self, change: Change, keeper: Keeper) -> list[str]:
        with self._tree.located(change.path) as (directory, name):
            status = None if directory is None else status_of(name)
            if directory is None or (status.st_ino if status else 0) != change.inode:
                raise Busy(CHANGED)
            place = Place(change, name, gfid_of(directory), keeper)
            others = self._at_name[change.action](place)
            os.fsync(directory)
            if place.parent and change.path != "/":
                self._refresh(place.parent, os.path.basename(name))
        return others or []

    def _unprotect(self, place: Place) -> None:
        name = place.name if place.change.inode else os.path.dirname(place.name) + b"/."
        place.keeper.note("flags", flags=flags.protecting(name))
        flags.unprotect(name)

    def _remove(self, place: Place) -> None:
        """Remove a name. Its file goes too, unless it has another name here or is `wanted` elsewhere."""
        name = place.name
        status = os.lstat(place.name)
        gfid = gfid_of(place.name)
        is_directory = stat.S_ISDIR(status.st_mode)
        is_own = links.leads_to(self._tree, gfid, name)
        if is_directory and os.listdir(name):
            raise Impossible("the directory is not empty; repair what is in it first")
        count = self._tree.link_count(name)
        if not is_directory and count > 1 and (count > 2 or place.change.wanted):
            place.keeper.note("name", last=False)  # A kept link would pin the file for ever.
            os.unlink(name)
            if is_own:
                links.forget_name(self._tree.handle(gfid), place.parent, name)
            return
        self._set_aside(place, [name, self._tree.handle(gfid)] if is_own else [name])
        if is_own:
            links.unlist(self._tree, gfid)

    def _remove_shard(self, place: Place) -> None:
        """Remove a shard of a deleted file. A brick that is too full to keep it gets the space."""
        name = place.name
        gfid = gfid_of(place.name)
        status = os.lstat(place.name)
        names = [name]
        if links.leads_to(self._tree, gfid, name):
            names.append(self._tree.handle(gfid))
        if stat.S_ISREG(status.st_mode):
            _release_zeros(name)
        try:
            place.keeper.set_aside(names)
        except OSError as error:
            if error.errno != errno.ENOSPC or not place.change.expendable:
                raise
            for each in reversed(names):
                os.unlink(each)
        links.unlist(self._tree, gfid)

    def _remove_copy(self, place: Place) -> list[str]:
        """Remove a copy with all its names, so that it can be created again. Return those names."""
        change = place.change
        tree = self._tree
        count = tree.link_count(place.name)
        handle = tree.handle(change.gfid)
        recorded = [p for p in tree.names_of(place.name) if tree.gfid_at(p) == change.gfid]
        paths = sorted({change.path, *recorded})
        if count > len(paths) + links.leads_to(tree, change.gfid, place.name):
            raise Impossible("the file has hard links whose names are unknown")
        with contextlib.ExitStack() as stack:
            names = [stack.enter_context(tree.located(path))[1] for path in paths]
            if status_of(handle):
                names.append(handle)
            self._set_aside(place, names)
        self._refresh(change.gfid, b"")  # The brick process remembers a mark of bitrot detection.
        return [path for path in paths if path != change.path]

    def _remove_nameless(self, change: Change, keeper: Keeper) -> None:
        if (found := handles.resolve(self._tree, change.gfid)) is not None:
            if found.named:
                raise Busy("the file has a name again")
            inodes = [os.lstat(handle := self._tree.handle(change.gfid)).st_ino]
            keeper.set_aside([handle], lambda: self._require_closed(inodes))
        links.unlist(self._tree, change.gfid)

    def _set_aside(self, place: Place, names: list[bytes]) -> None:
        names = [*names, *self._tree.holds_on(names[0])]
        inodes = [os.lstat(name).st_ino for name in names]
        # Opening a file takes no lock, so it is confirmed again afterwards.
        place.keeper.set_aside(names, lambda: self._require_closed(inodes))

    def _label(self, place: Place) -> None:
        """Give a file or a directory a gfid, whether it has none or a wrong one."""
        name = place.name
        gfid = place.change.gfid
        old = gfid_of(place.name)
        if not place.parent:
            raise Impossible(PARENT_FIRST)
        is_own = links.leads_to(self._tree, old, name)
        if old:
            place.keeper.attributes(name)
        if place.change.action == "adopt" and not is_own:
            attributes.remove(
                name, (k for k in attributes.keys(name) if k.startswith(OF_ANOTHER_FILE))
            )
        if stat.S_ISDIR(os.lstat(name).st_mode):
            directories.relabel(self._tree, name, place.parent, gfid, self._refresh)
        else:
            links.set_gfid(name, gfid)
            self._link(place)
            if is_own and old != gfid:
                os.unlink(self._tree.handle(old))
        if old:
            self._refresh(old, b"")

    def _link(self, place: Place) -> None:
        name = place.name
        gfid = gfid_of(place.name)
        handle = links.free_handle(self._tree, gfid)
        if stat.S_ISDIR(os.lstat(name).st_mode):
            if (other := self._tree.home_of(gfid)) not in ("", place.change.path):
                raise Impossible(f"the directory {readable(other)} has the same gfid")
            if (old := status_of(handle)) and not stat.S_ISLNK(old.st_mode):
                place.keeper.set_aside([handle])  # A copy that followed symbolic links leaves this.
            links.point_handle(self._tree, gfid, place.parent, name)
            return
        if not links.leads_to(self._tree, gfid, name):
            self._clear_handle(place, gfid)
            os.link(name, handle, follow_symlinks=False)
        links.record_name(name, place.parent, name)

    def _clear_handle(self, place: Place, gfid: str) -> None:
        self._require_no_deleted_copy(gfid)
        if status_of(handle := self._tree.handle(gfid)):
            self._set_aside(place, [handle])

    def _relink(self, place: Place) -> None:
        """Replace a name by a hard link to the file that clients read and write."""
        if not place.parent:
            raise Impossible(PARENT_FIRST)
        handle = self._tree.handle(place.change.gfid)
        os.link(handle, spare := links.spare_name(self._tree), follow_symlinks=False)
        links.record_name(handle, place.parent, place.name)
        place.keeper.set_aside([place.name], move=_link_to)
        os.rename(spare, place.name)

    def _name(self, place: Place) -> None:
        handle = self._tree.handle(place.change.gfid)
        os.link(handle, place.name, follow_symlinks=False)
        links.record_name(handle, place.parent, place.name)

    def _create(self, place: Place) -> None:
        """Create a copy without data. It gets its name last, so no client sees it half made."""
        change = place.change
        wanted = place.change.attributes
        tree = self._tree
        assert wanted is not None
        if stat.S_ISDIR(wanted.mode):
            if other := tree.home_of(change.gfid):
                raise Impossible(f"the directory {readable(other)} has the same gfid")
            os.mkdir(spare := links.spare_name(tree), 0o700)
        elif stat.S_ISLNK(wanted.mode):
            os.symlink(wanted.link_target, spare := links.spare_name(tree))
        else:
            os.mknod(spare := links.spare_name(tree), stat.S_IFMT(wanted.mode), wanted.device)
        attributes.write_new(spare, wanted, stale=change.stale)
        links.set_gfid(spare, change.gfid)
        if stat.S_ISDIR(wanted.mode):
            links.point_handle(tree, change.gfid, place.parent, place.name)
            os.rename(spare, place.name)
            return
        self._clear_handle(place, change.gfid)
        os.rename(spare, links.free_handle(tree, change.gfid))
        self._name(place)

    def _attributes(self, place: Place) -> None:
        assert place.change.attributes is not None
        place.keeper.attributes(place.name)
        attributes.write(place.name, place.change.attributes)

    def _promote(self, place: Place) -> None:
        place.keeper.attributes(place.name)
        attributes.remove(place.name, [LINK_TO])
        attributes.set_mode(place.name, PROMOTED_MODE)

    def _unmark(self, place: Place) -> None:
        """Clear the mark of bitrot detection. The brick process forgets it once the file is gone."""
        name = place.name
        gfid = place.change.gfid
        self._require_closed([place.change.inode])
        place.keeper.attributes(name)
        attributes.remove(name, (key for key in attributes.keys(name) if key.startswith(BIT_ROT)))
        os.unlink(handle := self._tree.handle(gfid))
        try:
            self._refresh(gfid, b"")
        finally:
            os.link(name, handle, follow_symlinks=False)

    def _require_closed(self, inodes: Collection[int]) -> None:
        """Raise Busy if the brick has the file open, since its writes would miss the new copy."""
        if any(status.st_ino in inodes for _, status in self._open_files()):
            raise Busy(IN_USE)

    def _require_no_deleted_copy(self, gfid: str) -> None:
        for link, status in self._open_files():
            if status.st_nlink > 0:
                continue
            with contextlib.suppress(OSError):
                if os.getxattr(link, GFID) == uuid.UUID(gfid).bytes:
                    raise Busy(IN_USE)

    def _open_files(self) -> Iterator[tuple[str, os.stat_result]]:
        device = os.fstat(self._tree.root).st_dev
        for number in os.listdir(f"/proc/{self._pid}/fd"):
            with contextlib.suppress(OSError):
                if (status := os.stat(link := f"/proc/{self._pid}/fd/{number}")).st_dev == device:
                    yield link, status


def _link_to(name: bytes, target: bytes) -> None:
    """Keep a file without taking its name away, so that another can replace it in one step."""
    os.link(name, target, follow_symlinks=False)


def _release_zeros(name: bytes) -> None:
    """Turn a file that has only zeros into a hole, such as one that was allocated in advance."""
    with open(os.open(name, os.O_RDWR | os.O_NOFOLLOW | os.O_NONBLOCK), "r+b") as file:
        while data := file.read(RANGE_BYTES):
            if data.count(0) < len(data):
                return
        size = file.tell()
        file.truncate(0)
        file.truncate(size)
