"""Lists a brick directory for a comparison of copies (core/copies/copy_comparison.py).

The directory need not belong to a volume yet. File names can be any bytes, so paths are exchanged
as Latin-1 text.
"""

import asyncio
import contextlib
import hashlib
import os
import stat
import struct
import time
import uuid
from pathlib import Path

import msgspec

from gd2raft.brick import heal_index, marks, ranges, shared_attributes, walker
from gd2raft.brick.shared_attributes import RECORDED_TIMES
from gd2raft.brick.tree import GFID, attribute, gfid_of, hole_end, status_of
from gd2raft.brick.walker import Directories
from gd2raft.core.copies.content_comparison import Span
from gd2raft.core.copies.copy_comparison import RECORDED, Entry, Listing, Reading
from gd2raft.core.copies.entries import RANGE_BYTES
from gd2raft.core.volumes.brick_layout import NAME_INDEX, STAMP, handle_of
from gd2raft.core.volumes.volume_paths import ROOT_GFID, Gfid
from gd2raft.gluster.diagnostics.query import DiskQuery, QueryFailed
from gd2raft.process.disk_calls import DISKS

PAGE_ENTRIES_MAX = 2000
PAGE_PATH_BYTES_MAX = 100_000
READ_S, DISK_S, IDLE_S = 2.0, 8.0, 60.0
RECORDED_PART = slice(17, 17 + RECORDED.size)
"""The part of RECORDED_TIMES that an entry carries."""
MODIFIED_OF_1_4 = struct.Struct(">33xQQ")
"""Release 1.4 takes these two numbers for a time, and would call any other value a difference."""


class ListingQuery(msgspec.Struct, frozen=True, kw_only=True):
    """Requests the `spans`, the entries `paths`, or else the page that follows the path `after`.

    gfids: The paths to find by gfid, wherever this brick has them. This includes their children.
    walk: Identifies the comparison, whose pages read each directory only once.
    digests: Always false. Without it, release 1.4 reads whole files for digests that nobody uses.
    """

    brick: str
    after: str = "/"
    paths: list[str] = []
    gfids: dict[str, Gfid] = {}
    walk: str = ""
    spans: list[Span] = []
    digests: bool = False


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
        return _answer(known, wanted)
    identity, generation = _identify(wanted.brick)
    found = _answer(known, wanted)
    if _identify(wanted.brick)[0] != identity:
        return Listing(fault="its directory was exchanged")
    return msgspec.structs.replace(found, identity=identity, generation=generation)


def _answer(known: Directories, wanted: ListingQuery) -> Listing:
    if wanted.spans:
        found = Listing(readings=[read_span(wanted.brick, span) for span in wanted.spans])
    else:
        found = _chosen(wanted) if wanted.paths else _page(known, wanted)
    return msgspec.structs.replace(found, reads_spans=True)


def read_span(brick: str, span: Span) -> Reading:
    """Read a part of a file, under whichever name the brick has it. This blocks and raises OSError."""
    file = os.fsencode(brick) + span.path.encode("latin-1")
    with contextlib.suppress(FileNotFoundError, NotADirectoryError):
        is_named = status_of(file) and attribute(file, GFID).hex() in ("", span.gfid)
        if len(span.gfid) == 32 and not is_named:
            file = os.fsencode(f"{brick}/{handle_of(str(uuid.UUID(span.gfid)))}")
        with ranges.reading(file) as opened:
            if opened is not None:
                is_fragment = bool(attribute(opened, marks.EC_VERSION))
                offsets = range(span.offset, span.end, RANGE_BYTES)
                digests = [ranges.digest_range(opened, at, fragment=is_fragment) for at in offsets]
                next_data = hole_end(opened, span.end)
                has_name = bool(is_named) or os.fstat(opened).st_nlink > 1
                return Reading(_entry(brick, file), digests, next_data, has_name)
    return Reading()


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
    for path, _ in walker.paths(root, wanted.after, skip=walker.skip_internal, known=known):
        if (entry := _entry(wanted.brick, root + path.encode("latin-1"))) is None:
            continue
        entries[path] = entry
        path_bytes += len(path)
        full = len(entries) >= PAGE_ENTRIES_MAX or path_bytes >= PAGE_PATH_BYTES_MAX
        if full or time.monotonic() > deadline:
            return Listing(entries=entries, more=True)
    return Listing(entries=entries, blank=wanted.after == "/" and not entries and not served)


def _chosen(wanted: ListingQuery) -> Listing:
    found = Listing()
    for path in wanted.paths:
        with contextlib.suppress(FileNotFoundError, NotADirectoryError):
            file = _located(wanted, path)
            if entry := _entry(wanted.brick, file):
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


def _entry(brick: str, file: bytes) -> Entry | None:
    """Describe a file, or return None if it is missing.

    The marks are read last, so that they cover any write that the other fields reflect.
    """
    try:
        status = os.lstat(file)
        gfid = attribute(file, GFID).hex()
        entry = Entry(
            stat.S_IFMT(status.st_mode),
            gfid,
            attributes=shared_attributes.digest(file, status),
            linked=_is_linked(brick, gfid, status),
            versions=marks.fragment_version(file),
        )
        if stat.S_ISREG(status.st_mode):
            entry = _with_data(entry, file, status)
        elif stat.S_ISDIR(status.st_mode):
            entry = msgspec.structs.replace(entry, limits=shared_attributes.quota_limits(file))
        counts = marks.read(file)
        return msgspec.structs.replace(entry, marks=tuple(counts), counts=counts)
    except FileNotFoundError, NotADirectoryError:
        return None


def _is_linked(brick: str, gfid: str, status: os.stat_result) -> bool:
    handle = status_of(f"{brick}/{handle_of(str(uuid.UUID(gfid)))}") if len(gfid) == 32 else None
    if handle is None:
        return False
    return stat.S_ISDIR(status.st_mode) or handle.st_ino == status.st_ino


def _with_data(entry: Entry, file: bytes, status: os.stat_result) -> Entry:
    modified = status.st_mtime
    times = attribute(file, RECORDED_TIMES)
    recorded = ""
    with contextlib.suppress(struct.error):
        whole, fraction = MODIFIED_OF_1_4.unpack_from(times)
        modified = whole + fraction / 1e9
        recorded = times[RECORDED_PART].hex()
    version = attribute(file, marks.EC_VERSION).hex()
    return msgspec.structs.replace(
        entry,
        size=status.st_size,
        modified=modified,
        version=version,
        recorded=recorded,
        written=status.st_mtime,
    )
