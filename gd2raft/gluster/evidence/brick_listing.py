"""Lists a brick directory for a comparison of copies (core/volumes/copy_comparison.py).

The directory need not belong to a volume yet. File names can be any bytes, so paths are exchanged
as Latin-1 text.
"""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
import os
import stat
import struct
import time
from pathlib import Path

import msgspec

from gd2raft.brick import heal_index, marks, ordered_walk
from gd2raft.brick.ordered_walk import Directories
from gd2raft.brick.tree import attribute, gfid_of, status_of
from gd2raft.core.volumes.brick_layout import NAME_INDEX, STAMP, handle_of, is_internal
from gd2raft.core.volumes.copy_comparison import Entry, Listing
from gd2raft.core.volumes.volume_paths import ROOT_GFID, Gfid
from gd2raft.gluster.diagnostics.query import DiskQuery, QueryFailed
from gd2raft.process.disk_calls import DISKS

PAGE_ENTRIES_MAX = 2000
PAGE_PATH_BYTES_MAX = 100_000
READ_S, DISK_S, IDLE_S = 2.0, 8.0, 60.0
DIGEST_BYTES_MAX = 64 << 20
CTIME_TIMES = struct.Struct(">17x16xQQ")
"""The modification time in trusted.glusterfs.mdata, which is the same on all current copies."""


class ListingQuery(msgspec.Struct, frozen=True, kw_only=True):
    """Requests the entries `paths` with digests, or else the page that follows the path `after`.

    gfids: The paths to find by gfid, wherever this brick has them. This includes their children.
    walk: Identifies the comparison, whose pages read each directory only once.
    """

    brick: str
    after: str = "/"
    paths: list[str] = []
    gfids: dict[str, Gfid] = {}
    walk: str = ""


_walks: dict[tuple[str, str], tuple[Directories, asyncio.TimerHandle]] = {}


def _directories(wanted: ListingQuery) -> Directories:
    """Return what a walk has read so far, and forget it when no further page is requested."""
    key, directories = (wanted.walk, wanted.brick), Directories()
    if key in _walks:
        directories, expiry = _walks[key]
        expiry.cancel()
    if wanted.walk:
        _walks[key] = directories, asyncio.get_running_loop().call_later(IDLE_S, _walks.pop, key)
    return directories


async def read(wanted: ListingQuery) -> Listing:
    try:
        return await DISKS.run(wanted.brick, _list, _directories(wanted), wanted, timeout_s=DISK_S)
    except OSError as error:
        if wanted.walk and not isinstance(error, TimeoutError | FileNotFoundError):
            return Listing(fault=error.strerror or type(error).__name__)
        raise QueryFailed(
            f"cannot list the files of brick {wanted.brick}: {error.strerror or 'no response'}; "
            "check its disk"
        ) from error


LIST = DiskQuery("brick-listing", read, ListingQuery)


def _list(known: Directories, wanted: ListingQuery) -> Listing:
    if not wanted.walk:
        return _chosen(wanted) if wanted.paths else _page(known, wanted)
    identity, generation = _identify(wanted.brick)
    found = _chosen(wanted) if wanted.paths else _page(known, wanted)
    if _identify(wanted.brick)[0] != identity:
        return Listing(fault="its directory was exchanged")
    return msgspec.structs.replace(found, identity=identity, generation=generation)


def _identify(brick: str) -> tuple[str, str]:
    """Return the identity and the generation for a Listing. Both survive a reboot."""
    handle, stamp = status_of(f"{brick}/{handle_of(ROOT_GFID)}"), b""
    with contextlib.suppress(FileNotFoundError):
        stamp = Path(brick, STAMP).read_bytes()
    # Inode numbers are reused, but no copy can preserve a ctime.
    inode, created = (handle.st_ino, handle.st_ctime_ns) if handle else (0, 0)
    return f"{os.stat(brick).st_ino} {inode}", f"{created} {hashlib.sha256(stamp).hexdigest()[:16]}"


def _page(known: Directories, wanted: ListingQuery) -> Listing:
    entries, path_bytes, deadline = dict[str, Entry](), 0, time.monotonic() + READ_S
    root = os.fsencode(wanted.brick)
    served = os.path.lexists(f"{wanted.brick}/{handle_of(ROOT_GFID)}")
    os.stat(root)
    for path, _ in ordered_walk.paths(root, wanted.after, is_skipped=is_internal, known=known):
        if (entry := _entry(root + path.encode("latin-1"), digest=False)) is None:
            continue
        entries[path] = entry
        path_bytes += len(path)
        full = len(entries) >= PAGE_ENTRIES_MAX or path_bytes >= PAGE_PATH_BYTES_MAX
        if full or time.monotonic() > deadline:
            return Listing(entries=entries, more=True)
    return Listing(entries=entries, blank=wanted.after == "/" and not entries and not served)


def _chosen(wanted: ListingQuery) -> Listing:
    deadline, found = time.monotonic() + READ_S, Listing()
    for path in wanted.paths:
        with contextlib.suppress(FileNotFoundError, NotADirectoryError):
            file = _located(wanted, path)
            if entry := _entry(file, digest=time.monotonic() < deadline):
                found.entries[path] = entry
            if _is_unrecorded(wanted.brick, file):
                found.unrecorded.append(path)
    return found


def _located(wanted: ListingQuery, path: str) -> bytes:
    for top in filter(wanted.gfids.__contains__, (path, os.path.dirname(path))):
        place = heal_index.file_of(wanted.brick, wanted.gfids[top])
        return os.fsencode(place) + path.removeprefix(top.rstrip("/")).encode("latin-1")
    return os.fsencode(wanted.brick) + path.encode("latin-1")


def _is_unrecorded(brick: str, file: bytes) -> bool:
    """Return whether self-heal copies only the recorded names of a directory, but not this one."""
    directory, name = os.path.split(file)
    if not marks.lacking_names(directory):
        return False
    record = os.fsencode(f"{brick}/{NAME_INDEX}/{gfid_of(directory)}")
    return os.path.isdir(record) and not os.path.lexists(os.path.join(record, name))


def _entry(file: bytes, *, digest: bool) -> Entry | None:
    """Describe a file, or return None if it is missing.

    The marks are read last, so that they cover any write that the other fields reflect.
    """
    try:
        status = os.lstat(file)
        entry = Entry(stat.S_IFMT(status.st_mode), attribute(file, "trusted.gfid").hex())
        if stat.S_ISREG(status.st_mode):
            entry = _with_data(entry, file, status, digest=digest)
        return msgspec.structs.replace(entry, marks=tuple(marks.read(file)))
    except (FileNotFoundError, NotADirectoryError):
        return None


def _with_data(entry: Entry, file: bytes, status: os.stat_result, *, digest: bool) -> Entry:
    modified = status.st_mtime
    with contextlib.suppress(struct.error):
        seconds, nanoseconds = CTIME_TIMES.unpack_from(attribute(file, "trusted.glusterfs.mdata"))
        modified = seconds + nanoseconds / 1e9
    version = attribute(file, marks.EC_VERSION).hex()
    readable = digest and not version and status.st_size <= DIGEST_BYTES_MAX
    return msgspec.structs.replace(
        entry,
        size=status.st_size,
        modified=modified,
        version=version,
        digest=_digest(file) if readable else "",
    )


def _digest(file: bytes) -> str:
    with open(os.open(file, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK), "rb") as opened:
        return hashlib.file_digest(opened, "sha256").hexdigest()
