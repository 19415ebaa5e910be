"""Describes the files of a brick (core/copies/entries.py). It changes nothing."""

import contextlib
import functools
import itertools
import os
import stat
import time
from collections.abc import Generator, Iterator

import xxhash
from msgspec.structs import replace

from gd2raft.brick import marks, walker
from gd2raft.brick.bitrot import BAD_FILE
from gd2raft.brick.marks import AFR, EC, EC_CONFIG, EC_VERSION, LINK_TO
from gd2raft.brick.shared_attributes import (
    LAYOUT,
    RECORDED_TIMES,
    is_compared,
    recorded_change_time,
)
from gd2raft.brick.tree import (
    GONE,
    Tree,
    attribute,
    directory_link,
    gfid_of,
    opened,
    recorded_entries,
    sorted_names,
    status_of,
)
from gd2raft.core.copies.entries import (
    DIRTY,
    RANGE_BYTES,
    Entry,
    Fault,
    Look,
    Twin,
    readable,
)
from gd2raft.core.unknown import Incomplete
from gd2raft.core.volumes.brick_layout import handle_of, is_internal
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.features.check.scan import digests, flags, handles, usage_counts
from gd2raft.features.check.scan.placement import Placement, read_placement
from gd2raft.features.check.scan.requests import CHANGED, Busy, ListPage, Page, Setup

PAGE_ENTRIES_MAX = 1000
PAGE_PATH_BYTES_MAX = 300_000
PAGE_READ_BYTES_MAX = 8 << 20
PAGE_FILE_BYTES_MAX = 1 << 30
"""In a deep check, this also counts large files, because progress is stored after each page."""
PAGE_S = 1.0
AHEAD_S = 300.0
"""A change time that is further in the future than this is reported."""
RESERVE = 0.01
"""The share of a brick that GlusterFS keeps free by default."""
TRACES = ("trusted.gfid2path.", "trusted.glusterfs.", AFR, EC)

Walk = Generator[Entry]


class Reader:
    def __init__(self, tree: Tree, setup: Setup) -> None:
        self._tree = tree
        self._setup = setup
        self._walk: Walk | None = None
        self._next: ListPage | None = None
        self._fraction = 0.0
        self._bytes_read = 0
        self._errors: list[str] = []
        self._ahead = (0.0, "")

    def close(self) -> None:
        if self._walk is not None:
            self._walk.close()

    def page(self, wanted: ListPage) -> Page:
        if self._walk is None or wanted != self._next:
            self._walk = self._names(wanted) if wanted.names_only else self._from_top(wanted)
        entries = list[Entry]()
        path_bytes = 0
        deadline = time.monotonic() + PAGE_S
        self._bytes_read = 0
        self._errors = []
        self._ahead = (0.0, "")
        self._next = None
        file_bytes = 0
        recent = list[int]()
        for entry in self._walk:
            if is_recent := self._is_recent(entry, wanted.changed_since):
                recent.append(len(entries))
            entries.append(entry)
            file_bytes += entry.size if wanted.deep or is_recent else 0
            path_bytes += len(entry.path)
            full = len(entries) >= PAGE_ENTRIES_MAX or path_bytes >= PAGE_PATH_BYTES_MAX
            full = full or file_bytes >= PAGE_FILE_BYTES_MAX
            if full or self._bytes_read >= PAGE_READ_BYTES_MAX or time.monotonic() > deadline:
                self._next = replace(wanted, after=entry.path)
                break
        return Page(
            entries=entries,
            more=self._next is not None,
            fraction=self._fraction if self._next else 1.0,
            bytes_read=self._bytes_read,
            errors=self._errors[:10],
            recent=recent,
            ahead_s=self._ahead[0],
            ahead_path=self._ahead[1],
        )

    def _is_recent(self, entry: Entry, since: float) -> bool:
        if not (since and entry.is_regular):
            return False
        try:
            return os.lstat(self._tree.handle(entry.gfid)).st_ctime >= since
        except OSError:
            return True

    def _names(self, wanted: ListPage) -> Walk:
        top = wanted.top.rstrip("/")
        after = wanted.after.rpartition("/")[2]
        with self._tree.parent_of(wanted.top) as (parent, own_name):
            if parent is None:
                return
            with opened(parent, own_name) as directory:
                names = () if directory is None else sorted_names(directory, after)
                for name, _, _ in names:
                    if top:
                        yield Entry(f"{top}/{name}", 0)
                    elif not is_internal(name):
                        status = status_of(name.encode("latin-1"), self._tree.root)
                        yield Entry(f"/{name}", stat.S_IFMT(status.st_mode) if status else 0)

    def _from_top(self, wanted: ListPage) -> Walk:
        with self._tree.parent_of(wanted.top) as (directory, name):
            if directory is None:
                return
            entry = self._entry(wanted.top, name, gfid_of(directory), wanted.deep)
            if entry is not None and not wanted.after:
                yield self._for_listing(
                    entry, name, read_placement(self._tree, self._setup, directory)
                )
            if entry is not None and entry.is_directory:
                yield from self._below(directory, name, wanted)

    def _below(self, parent: int, own_name: bytes, wanted: ListPage) -> Walk:
        """Yield the contents of the directory `wanted.top` that follow `wanted.after`."""
        walk = walker.by_descriptor(
            parent,
            own_name,
            self._describe_directory,
            path=wanted.top.rstrip("/"),
            after=wanted.after,
            skip=walker.skip_hidden,
        )
        with contextlib.closing(walk):
            for found in walk:
                if isinstance(found, Incomplete):
                    self._note_gap(found.so_far)
                    continue
                self._fraction = found.fraction
                try:
                    entry = self._visit(found, wanted.deep)
                except OSError as error:
                    self._note_gap(walker.Gap(found.directory.path, error))
                    found.directory.is_abandoned = True
                    continue
                if entry is not None:
                    found.is_directory = entry.is_directory
                    yield entry

    def _describe_directory(self, directory: int) -> tuple[str, Placement]:
        return gfid_of(directory), read_placement(self._tree, self._setup, directory)

    def _visit(self, found: walker.OpenEntry[tuple[str, Placement]], deep: bool) -> Entry | None:
        parent_gfid, placed = found.directory.facts
        name = found.name.encode("latin-1")
        os.fchdir(found.directory.descriptor)
        if (entry := self._listed(found.path, name, parent_gfid, deep)) is None:
            return None
        if entry.path == "/lost+found" and not entry.gfid:  # It is the file system's.
            return None
        return self._for_listing(entry, name, placed)

    def _note_gap(self, gap: walker.Gap) -> None:
        if gap.error.errno not in GONE:
            self._errors.append(f"{readable(gap.path or '/')}: {gap.error.strerror}")

    def _for_listing(self, entry: Entry, name: bytes, placed: Placement) -> Entry:
        if not entry.is_directory and placed.seeks(name) is False:
            return replace(entry, needs_link=True)
        if entry.is_directory and self._setup.dispersed:
            entry = replace(entry, directory_version=self._directory_version(name))
        version = self._setup.usage_version if entry.is_directory else 0
        if version and usage_counts.miscount(self._tree, entry.path, version):
            return replace(entry, miscounted=True)
        return entry

    def _directory_version(self, name: bytes) -> str:
        """Return "" if that is unknown, because the directory has just been removed."""
        with contextlib.suppress(OSError):
            return marks.fragment_state(name)
        return ""

    def _listed(self, path: str, name: bytes, parent_gfid: str, deep: bool) -> Entry | None:
        try:
            return self._entry(path, name, parent_gfid, deep)
        except OSError as error:
            self._errors.append(f"{readable(path)}: {error.strerror}")
            return None

    def _entry(self, path: str, name: bytes, parent_gfid: str, deep: bool) -> Entry | None:
        """Describe a file in the working directory, or return None if it does not exist."""
        try:
            status = os.lstat(name)
            keys = os.listxattr(name, follow_symlinks=False)
            gfid = gfid_of(name)
            is_directory = stat.S_ISDIR(status.st_mode)
            attributes = f"{status.st_uid}:{status.st_gid}"
            placement = ""
            accuses = False
            if status.st_rdev:
                attributes += f":{status.st_rdev}"
            for key in sorted(keys):
                if is_compared(key):
                    attributes += f" {key!r}={attribute(name, key).hex()}"
                elif key.startswith(AFR):
                    accuses = accuses or (key != AFR + DIRTY and any(attribute(name, key)))
                elif key == RECORDED_TIMES:
                    self._note_time(path, recorded_change_time(name))
                elif key == LAYOUT and is_directory:
                    placement = attribute(name, key)[8:16].hex()
                elif key == LINK_TO and not is_directory:
                    placement = attribute(name, key).rstrip(b"\0").decode("latin-1")
            fault: Fault = "bad-file" if BAD_FILE in keys else ""
            return Entry(
                path,
                status.st_mode,
                gfid,
                0 if is_directory else status.st_size,
                xxhash.xxh3_64_hexdigest(f"{attributes} {placement}".encode()),
                marks.fragment_state(name) if self._setup.dispersed and not is_directory else "",
                self._digest(name, status) if deep else "",
                placement,
                fault or self._handle_fault(name, status, gfid, parent_gfid),
                accuses,
                attribute(name, EC_CONFIG).hex() if self._setup.dispersed else None,
            )
        except OSError as error:
            if error.errno not in GONE:
                raise
            return None

    def _note_time(self, path: str, changed_at: int) -> None:
        if (ahead_s := changed_at - time.time()) > AHEAD_S:
            self._ahead = max(self._ahead, (ahead_s, path))

    def _handle_fault(self, name: bytes, status: os.stat_result, gfid: str, parent: str) -> Fault:
        if not gfid or not parent or name == b".":
            return ""
        if (handle := status_of(handle_of(gfid), self._tree.root)) is None:
            return "no-handle"
        if not stat.S_ISDIR(status.st_mode):
            return "" if handle.st_ino == status.st_ino else "other-handle"
        if stat.S_ISLNK(handle.st_mode):
            with contextlib.suppress(FileNotFoundError):
                if os.readlink(self._tree.handle(gfid)) == directory_link(parent, name):
                    return ""
        return "no-handle"

    def _digest(self, name: bytes, status: os.stat_result) -> str:
        if stat.S_ISLNK(status.st_mode):
            return xxhash.xxh3_128_hexdigest(os.readlink(name))
        if not stat.S_ISREG(status.st_mode) or not 0 < status.st_size <= RANGE_BYTES:
            return ""
        self._bytes_read += status.st_size
        with digests.reading(name) as file:
            return (
                ""
                if file is None
                else digests.digest_range(file, 0, fragment=self._setup.dispersed)
            )

    def looks(self, paths: list[str], *, deep: bool) -> list[Look]:
        """Describe paths. Neighbours in one directory share what is read about it."""
        found: list[Look] = []
        for _, group in itertools.groupby(paths, lambda path: path.rpartition("/")[0] or (path,)):
            found += self._in_directory(list(group), deep)
        return found

    def _in_directory(self, paths: list[str], deep: bool) -> list[Look]:
        with self._tree.parent_of(paths[0]) as (directory, _):
            if directory is None:
                return [Look(free=self._free())] * len(paths)
            parent = ROOT_GFID if paths[0] == "/" else gfid_of(directory)
            placed = read_placement(self._tree, self._setup, directory)
            found = [self._look(directory, parent, placed, path, deep) for path in paths]
            # The marks are read last, so that they cover every change that the names reflect.
            shared = {
                "parent": parent,
                "parent_version": attribute(directory, EC_VERSION)[:8].hex().lstrip("0"),
                "parent_marks": marks.read(b"."),
                "parent_indexed": self._is_listed(b".", parent),
                "free": self._free(),
            }
            return [replace(look, **shared) for look in found]

    def _look(self, directory: int, parent: str, placed: Placement, path: str, deep: bool) -> Look:
        name = path.rpartition("/")[2].encode("latin-1") or b"."
        found = Look()
        if name in (b".", b"..") and path != "/":
            return found
        if entry := self._entry(path, name, parent, deep):
            # Examining an irregular entry can change the working directory.
            is_plain = entry.gfid and not (entry.fault or entry.is_directory)
            own = name if is_plain else b"/proc/self/fd/%d/%s" % (directory, name)
            with contextlib.suppress(FileNotFoundError):
                found = self._named(own, entry, parent, deep)
        os.fchdir(directory)
        return replace(
            found,
            bypassed=bool(entry and entry.is_link_file) and placed.bypasses(name),
            sought=placed.seeks(name),
            hashed=found.entry is None and placed.holds(name),
            other_processor=placed.suits_other_processor(name),
            immutable=bool(flags.protecting(name if found.entry else b".")),
        )

    def look_by_gfid(self, path: str, gfid: str, *, deep: bool) -> Look:
        """Describe the file with this gfid as a copy of `path`, unless it is a directory."""
        handle = self._tree.handle(gfid)
        with contextlib.suppress(FileNotFoundError):
            entry = self._entry(path, handle, "", deep)
            # A link without a gfid counts only if a name leads to it. A directory's has none.
            if entry and (entry.gfid == gfid or os.lstat(handle).st_nlink > 1):
                found = self._details(handle, entry)
                names = self._tree.link_count(handle) - 1
                unrecorded = names > len(recorded_entries(handle))
                return replace(found, by_gfid=True, names=names, unrecorded=unrecorded)
        return Look()

    def _named(self, name: bytes, entry: Entry, parent: str, deep: bool) -> Look:
        """Describe the file that clients reach through a name."""
        found = self._details(name, entry)
        fault = entry.fault
        marked: Fault = fault if fault == "bad-file" else ""
        if marked:
            fault = self._handle_fault(name, os.lstat(name), entry.gfid, parent)
        if (fault or entry.is_directory) and entry.gfid and self._is_borrowed(entry):
            if entry.is_directory and (twin := self._twin(entry, parent)):
                return replace(found, entry=replace(entry, fault="no-handle"), twin=twin)
            own = replace(entry, gfid="", fault=marked, accuses=False)
            return replace(found, entry=own, marks={}, indexed=False)
        if fault == "other-handle":
            handle = self._tree.handle(entry.gfid)
            linked = self._entry(entry.path, handle, "", deep)
            if linked is not None and linked.identity == entry.identity:
                used = self._details(handle, replace(linked, fault=linked.fault or fault))
                differs = (entry.size, entry.digest) != (linked.size, linked.digest)
                newer = found.modified > used.modified and (differs or not entry.digest)
                return replace(used, inode=found.inode, name_is_newer=newer)
            return replace(found, entry=replace(entry, fault=marked or "no-handle"))
        if entry.is_directory:
            return found
        if not entry.gfid and (original := self._displaced_by(name, entry, deep)):
            return original
        links = self._tree.link_count(name)
        records = recorded_entries(name)
        if (fault == "no-handle" or not entry.gfid) and links > max(1, len(records)):
            return replace(found, former_gfid=self._strays.mislabelled.get(found.inode, ""))
        record = f"{parent}/{entry.path.rpartition('/')[2]}"
        unrecorded = 0 < len(records) < links - 1 and record not in records
        return replace(found, names=max(1, links - 1), unrecorded=unrecorded)

    @functools.cached_property
    def _strays(self) -> handles.Strays:
        return handles.strays(self._tree)

    def _displaced_by(self, name: bytes, entry: Entry, deep: bool) -> Look | None:
        """Describe the file whose name a copy without a gfid has taken, if the brick still has it."""
        if not (gfid := self._strays.displaced.get(entry.path)):
            return None
        handle = self._tree.handle(gfid)
        copy = os.lstat(name)
        original = self._entry(entry.path, handle, "", deep)
        if original is None or not handles.is_restored(self._tree, entry.path, os.lstat(handle)):
            return None
        digest = self._digest(name, copy)
        same = not copy.st_size or "" != digest == self._digest(handle, os.lstat(handle))
        found = self._details(handle, replace(original, fault=original.fault or "other-handle"))
        return replace(found, inode=copy.st_ino, name_is_restored=not same)

    def _twin(self, entry: Entry, parent: str) -> Twin:
        """Tell a directory that clients have created under a second name from a copy of it.

        After half a rename, a lookup creates each name in the sets that lack it. The files in such a
        directory are the volume's own, whereas those in a copy are copies too.
        """
        found = handles.resolve(self._tree, entry.gfid)
        if found is None or f"{parent}/{entry.path.rpartition('/')[2]}" in found.entries:
            return ""  # The directory above is the copy.
        with contextlib.closing(self._from_top(ListPage(top=entry.path))) as below:
            files = (each for each in itertools.islice(below, PAGE_ENTRIES_MAX) if each.gfid)
            first = next((each for each in files if not each.is_directory), None)
        return "empty" if first is None else "" if first.fault else "filled"

    def _is_borrowed(self, entry: Entry) -> bool:
        """Return whether an entry has the gfid of another one on this brick, as after `cp -a`."""
        if entry.is_directory:
            return self._tree.home_of(entry.gfid) not in ("", entry.path)
        handle = self._tree.handle(entry.gfid)
        if (status := status_of(handle)) is None or status.st_nlink == 1:
            return False
        names = self._tree.names_of(handle)
        return bool(names) and entry.path not in names

    def _details(self, name: bytes, entry: Entry) -> Look:
        status = os.lstat(name)
        keys = os.listxattr(name, follow_symlinks=False)
        block = int.from_bytes(attribute(name, "trusted.glusterfs.shard.block-size")[:8])
        length = int.from_bytes(attribute(name, "trusted.glusterfs.shard.file-size")[:8])
        is_moving = bool(entry.placement) and not entry.is_link_file
        has_version = entry.is_directory and self._setup.dispersed
        return Look(
            entry=entry,
            marks=marks.read(name),
            indexed=self._is_listed(name, entry.gfid),
            served=any(key.startswith(TRACES) for key in keys),
            signed="trusted.bit-rot.signature" in keys,
            owner=f"{stat.S_IMODE(status.st_mode):04o} {status.st_uid}:{status.st_gid}",
            inode=status.st_ino,
            modified=status.st_mtime,
            changed_ns=status.st_ctime_ns,
            shards=max(0, length - 1) // block if block else 0,
            length=length,
            visible=_visible(name, keys) if entry.is_directory or is_moving else "",
            directory_version=self._directory_version(name) if has_version else "",
            allocated=status.st_blocks * 512 if digests.has_data(name) else 0,
        )

    def _is_listed(self, name: bytes, gfid: str) -> bool:
        """Return whether self-heal has a file on its list, and knows enough to heal it."""
        if not (gfid and handles.is_indexed(self._tree, gfid)):
            return False
        by_record = marks.lacking_names(name)
        return not (self._setup.granular and by_record) or handles.has_names(self._tree, gfid)

    def _free(self) -> int:
        disk = os.fstatvfs(self._tree.root)
        return max(0, int((disk.f_bavail - disk.f_blocks * RESERVE) * disk.f_frsize))

    @contextlib.contextmanager
    def copy(self, path: str, gfid: str) -> Iterator[bytes]:
        """Yield the name of the copy that a Look has described. Raises Busy if it is gone."""
        handle = self._tree.handle(gfid)
        if gfid and status_of(handle) and gfid_of(handle) == gfid:
            yield handle
            return
        with self._tree.located(path) as (directory, name):
            if directory is None or not status_of(name) or gfid not in ("", gfid_of(name)):
                raise Busy(CHANGED)
            yield name

    @contextlib.contextmanager
    def file(self, path: str, gfid: str) -> Iterator[int]:
        """Open a copy of a regular file for reading."""
        with self.copy(path, gfid) as name, digests.reading(name) as file:
            if file is None:
                raise Busy(CHANGED)
            yield file


def _visible(name: bytes, keys: list[str]) -> str:
    values = [(key, attribute(name, key)) for key in sorted(keys) if is_compared(key)]
    return xxhash.xxh3_64_hexdigest(repr(values).encode())
