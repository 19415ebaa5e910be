"""Describes the files of a brick (core/copies/entries.py). It changes nothing."""

from __future__ import annotations

import contextlib
import os
import stat
import struct
import time
from collections.abc import Generator, Iterator
from typing import Any

import xxhash

from gd2raft.core.copies.entries import DIRTY, RANGE_BYTES, Entry, Fault, Look, Marks, readable
from gd2raft.core.volumes.brick_layout import handle_of, is_internal
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.gluster.scan import digests, flags, handles
from gd2raft.gluster.scan.requests import CHANGED, Busy, ListPage, Page, Setup
from gd2raft.gluster.scan.tree import (
    GONE,
    Tree,
    attribute,
    directory_link,
    gfid_of,
    opened,
    sorted_names,
    status_of,
)

PAGE_ENTRIES_MAX = 1000
PAGE_PATH_BYTES_MAX = 300_000
PAGE_READ_BYTES_MAX = 8 << 20
PAGE_FILE_BYTES_MAX = 1 << 30
"""In a deep check, this also counts large files, because progress is stored after each page."""
PAGE_S = 1.0
AFR = "trusted.afr."
LAYOUT, LINK_TO = "trusted.glusterfs.dht", "trusted.glusterfs.dht.linkto"
COMPARED = (
    "user.",
    "system.posix_acl_",
    "security.capability",
    "security.NTACL",
    "trusted.glusterfs.shard.",
)
"""The extended attributes that must be equal on all copies. Others are private to a brick."""
TRACES = ("trusted.gfid2path.", "trusted.glusterfs.", AFR, "trusted.ec.")

Walk = Generator[Entry, None, None]


class Reader:
    def __init__(self, tree: Tree, setup: Setup) -> None:
        self._tree, self._setup = tree, setup
        self._walk: Walk | None = None
        self._next: ListPage | None = None
        self._fraction, self._bytes_read = 0.0, 0
        self._errors: list[str] = []

    def page(self, wanted: ListPage) -> Page:
        if self._walk is None or wanted != self._next:
            self._walk = self._from_top(wanted)
        entries, path_bytes, deadline = list[Entry](), 0, time.monotonic() + PAGE_S
        self._bytes_read, self._errors, self._next = 0, [], None
        file_bytes = 0
        for entry in self._walk:
            entries.append(entry)
            file_bytes += entry.size if wanted.deep else 0
            path_bytes += len(entry.path)
            full = len(entries) >= PAGE_ENTRIES_MAX or path_bytes >= PAGE_PATH_BYTES_MAX
            full = full or file_bytes >= PAGE_FILE_BYTES_MAX
            if full or self._bytes_read >= PAGE_READ_BYTES_MAX or time.monotonic() > deadline:
                self._next = ListPage(top=wanted.top, after=entry.path, deep=wanted.deep)
                break
        return Page(
            entries=entries,
            more=self._next is not None,
            fraction=self._fraction if self._next else 1.0,
            bytes_read=self._bytes_read,
            errors=self._errors[:10],
        )

    def _from_top(self, wanted: ListPage) -> Walk:
        with self._tree.parent_of(wanted.top) as (directory, name):
            if directory is None:
                return
            entry = self._entry(wanted.top, name, gfid_of(directory), wanted.deep)
            if entry is not None and not wanted.after:
                yield entry
            if entry is not None and entry.is_directory:
                top = wanted.top.rstrip("/")
                after = wanted.after[len(top) :].split("/")[1:]
                yield from self._below(directory, name, top, after, wanted.deep, (0.0, 1.0))

    def _below(
        self,
        parent: int,
        own_name: bytes,
        path: str,
        after: list[str],
        deep: bool,
        span: tuple[float, float],
    ) -> Walk:
        """Yield a directory's contents after the relative path `after`. `span` is its progress."""
        try:
            with opened(parent, own_name) as directory:
                if directory is None:
                    return
                gfid, first = gfid_of(directory), after[0] if after else ""
                if first and (path or not is_internal(first)):
                    name, inner = first.encode("latin-1"), (span[0], 0.0)
                    yield from self._below(
                        directory, name, f"{path}/{first}", after[1:], deep, inner
                    )
                for text, place, share in sorted_names(directory, first):
                    if not path and is_internal(text):
                        continue
                    name, self._fraction = text.encode("latin-1"), span[0] + span[1] * place
                    os.fchdir(directory)
                    if (entry := self._listed(f"{path}/{text}", name, gfid, deep)) is None:
                        continue
                    inner = (self._fraction, span[1] * share)
                    yield entry
                    if entry.is_directory:
                        yield from self._below(directory, name, entry.path, [], deep, inner)
        except OSError as error:
            if error.errno not in GONE:
                self._errors.append(f"{readable(path or '/')}: {error.strerror}")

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
            gfid, is_directory = gfid_of(name), stat.S_ISDIR(status.st_mode)
            attributes, placement, accuses = f"{status.st_uid}:{status.st_gid}", "", False
            if status.st_rdev:
                attributes += f":{status.st_rdev}"
            for key in sorted(keys):
                if key.startswith(COMPARED):
                    attributes += f" {key!r}={attribute(name, key).hex()}"
                elif key.startswith(AFR):
                    accuses = accuses or (key != AFR + DIRTY and any(attribute(name, key)))
                elif key == LAYOUT and is_directory:
                    placement = attribute(name, key)[8:16].hex()
                elif key == LINK_TO and not is_directory:
                    placement = attribute(name, key).rstrip(b"\0").decode("latin-1")
            fault: Fault = "bad-file" if "trusted.bit-rot.bad-file" in keys else ""
            return Entry(
                path,
                status.st_mode,
                gfid,
                0 if is_directory else status.st_size,
                xxhash.xxh3_64_hexdigest(f"{attributes} {placement}".encode()),
                _version(name) if self._setup.dispersed and not is_directory else "",
                self._digest(name, status) if deep else "",
                placement,
                fault or self._handle_fault(name, status, gfid, parent_gfid),
                accuses,
            )
        except OSError as error:
            if error.errno not in GONE:
                raise
            return None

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
            return "" if file is None else digests.of_range(file, 0, fragment=self._setup.dispersed)

    def look(self, path: str, *, deep: bool) -> Look:
        with self._tree.parent_of(path) as (directory, name):
            if directory is None:
                return Look()
            parent = ROOT_GFID if path == "/" else gfid_of(directory)
            details = {}
            if (entry := self._entry(path, name, parent, deep)) is not None:
                try:
                    details = self._details(name, entry)
                except FileNotFoundError:
                    entry = None
            return Look(
                entry=entry,
                parent=parent,
                immutable=bool(flags.protecting(name if entry else b".")),
                parent_version=attribute(directory, "trusted.ec.version")[:8].hex().lstrip("0"),
                parent_marks=marks_of(b"."),
                **details,
            )

    def _details(self, name: bytes, entry: Entry) -> dict[str, Any]:
        status, keys = os.lstat(name), os.listxattr(name, follow_symlinks=False)
        block = int.from_bytes(attribute(name, "trusted.glusterfs.shard.block-size")[:8])
        size = int.from_bytes(attribute(name, "trusted.glusterfs.shard.file-size")[:8])
        return {
            "marks": marks_of(name),
            "indexed": bool(entry.gfid) and handles.is_indexed(self._tree, entry.gfid),
            "served": any(key.startswith(TRACES) for key in keys),
            "signed": "trusted.bit-rot.signature" in keys,
            "owner": f"{stat.S_IMODE(status.st_mode):04o} {status.st_uid}:{status.st_gid}",
            "inode": status.st_ino,
            "modified": status.st_mtime,
            "changed_ns": status.st_ctime_ns,
            "shards": max(0, size - 1) // block if block else 0,
        }

    @contextlib.contextmanager
    def file(self, path: str, gfid: str) -> Iterator[int]:
        """Open a regular file for reading. Raises Busy unless it has this gfid."""
        with self._tree.parent_of(path) as (directory, name), digests.reading(name) as file:
            if directory is None or file is None or gfid_of(file) != gfid:
                raise Busy(CHANGED)
            yield file


def _version(name: bytes) -> str:
    version, size = attribute(name, "trusted.ec.version"), attribute(name, "trusted.ec.size")
    return (version.ljust(16, b"\0") + size.ljust(8, b"\0")).hex()


def marks_of(name: bytes) -> Marks:
    marks: Marks = {}
    for key in os.listxattr(name, follow_symlinks=False):
        if key.startswith(AFR) and any(value := attribute(name, key)):
            marks[key.removeprefix(AFR)] = struct.unpack(">iii", value[:12].ljust(12, b"\0"))
        elif key == "trusted.ec.dirty" and any(value := attribute(name, key)):
            marks[DIRTY] = (int(any(value[:8])), int(any(value[8:])), 0)
    return marks
