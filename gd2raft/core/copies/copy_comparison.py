"""Decides whether the bricks of a set differ in a way that self-heal does not know about.

Self-heal never compares bricks. It repairs only the files that another brick marked when a write
failed. A directory that was restored from a backup, or that was out of the set for a while, has
missed writes without any such mark, and clients would read it as if it were current.

A marked file differs for a known reason, if the mark is of the kind that repairs the difference. Any
other difference shows that one of the copies is stale. The marks of a brick that was rolled back
describe the past, so they explain nothing. This module compares names and attributes, and
content_comparison.py the bytes. Neither performs I/O.
"""

import itertools
import posixpath
import stat
import struct
import uuid
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

import msgspec

from gd2raft.core.copies.entries import DATA, METADATA, NAMES, Marks

DIRTY = "dirty"
"""The mark of a change that is in progress or that missed an unnamed brick."""
CLOCK_TOLERANCE_S = 60.0
"""How far the modification times of two identical copies of a file can be apart."""
RECORDED = struct.Struct(">8xqq8x")
"""The nanoseconds of the change time, the modification time, and the seconds of the access time."""


class Member(msgspec.Struct, frozen=True, kw_only=True):
    """A brick of the set.

    `name` is PEER:/path for messages, and `client` is its name in pending marks. `returning` means
    that the brick is about to enter the set, so that its contents are in question. `rolled_back` means
    that its marks are outdated. Unless such a brick is the returning one, it serves only to verify
    fragments. `fragment` is the brick's position in a disperse set. `records_times` means that
    clients record the time of each write on the file. `limit_names` has the attributes with the
    quota limits that must be equal.
    """

    peer_id: str
    path: str
    name: str
    client: str
    arbiter: bool = False
    returning: bool = False
    rolled_back: bool = False
    fragment: int | None = None
    records_times: bool = True
    limit_names: tuple[str, ...] | None = None


class Entry(msgspec.Struct, frozen=True, array_like=True):
    """One brick's copy of a file or directory.

    `size`, `version` and the times are set for regular files only. `version` exists only for
    fragments. `marks` holds the client names that this copy has marked as pending, and DIRTY.
    `digest` is unused, and keeps the positions of the later fields. Only release 1.4 reads `modified`.

    attributes: A digest of the mode, the owner and the extended attributes that all copies share.
    counts: The marks with their counters.
    recorded: The times that clients have recorded on a file, in hex and in the format RECORDED.
    written: The time of the last write by the brick's own clock.
    linked: Whether the copy's link in .glusterfs exists, and leads to it.
    versions: The versions of the data and the attributes of any entry on a dispersed brick.
    limits: The quota limits of a directory, by attribute.
    """

    kind: int
    gfid: str = ""
    size: int = 0
    modified: float = 0.0
    version: str = ""
    digest: str = ""
    marks: tuple[str, ...] = ()
    attributes: str = ""
    counts: Marks = {}
    recorded: str = ""
    written: float = 0.0
    linked: bool = True
    versions: tuple[int, int] = (0, 0)
    limits: dict[str, str] | None = None

    @property
    def write_time_ns(self) -> int:
        """The modification time that clients see."""
        if not self.recorded:
            return round(self.written * 1e9)
        seconds, nanoseconds = RECORDED.unpack(bytes.fromhex(self.recorded))
        return int(seconds * 10**9 + nanoseconds)

    def has_mark(self, name: str, kinds: Iterable[int]) -> bool:
        """Return whether the copy has a mark with this name for one of these kinds of change."""
        if name not in self.counts:
            return name in self.marks
        return any(self.counts[name][kind] for kind in kinds)


class Reading(msgspec.Struct, frozen=True):
    """The digests of consecutive ranges of a copy, and where the next data after them begins.

    `entry` is None if the brick lacks the file. `is_named` is False if only its link in .glusterfs
    is left.
    """

    entry: Entry | None = None
    digests: list[str] = []
    next_data: int = 0
    is_named: bool = True


class Listing(msgspec.Struct, frozen=True, kw_only=True):
    """Entries of one brick by path, in the order of `position`.

    `more` means that further entries follow. `blank` means that the directory has no files and was
    never served as a brick. `unrecorded` has the requested paths that self-heal will skip, although
    their directories are marked. `readings` answers a request for spans. Release 1.4 sends such
    requests only to a daemon that sets `reads_spans`.

    Only a walk gets the last three fields. `identity` changes if the directory is exchanged, and
    `generation` if the brick has run or was rolled back. `fault` is a read error that will not pass.
    """

    entries: dict[str, Entry] = {}
    more: bool = False
    blank: bool = False
    unrecorded: list[str] = []
    readings: list[Reading] = []
    reads_spans: bool = False
    identity: str = ""
    generation: str = ""
    fault: str = ""


Listings = Mapping[Member, Listing]


class Difference(NamedTuple):
    path: str
    returning: Member
    other: Member


def position(path: str) -> list[str]:
    """Return the sort key of a path, which puts a directory right before its contents."""
    return path.split("/")


def common_end(pages: Listings) -> str | None:
    """Return the last path that all pages cover, or None if all bricks are listed to the end."""
    ends = [next(reversed(page.entries)) for page in pages.values() if page.more]
    return min(ends, key=position, default=None)


def suspects(pages: Listings) -> list[str]:
    """Return the paths that are covered by all pages and may differ between the bricks."""
    end = common_end(pages)
    paths = {path for page in pages.values() for path in page.entries}
    return [
        path
        for path in sorted(paths, key=position)
        if (end is None or position(path) <= position(end))
        and any(not _look_alike(pages, path, *pair) for pair in pairs(pages))
    ]


def with_parents(paths: Sequence[str]) -> list[str]:
    """Return the paths followed by their directories, whose marks explain missing files."""
    return list(dict.fromkeys((*paths, *map(posixpath.dirname, paths))))


def unexplained(found: Listings, paths: Iterable[str]) -> list[Difference]:
    """Return the differences that no mark explains. `found` covers `with_parents(paths)`."""
    return [
        Difference(path, *pair)
        for path in paths
        for pair in pairs(found)
        if _is_unexplained(found, path, *pair)
    ]


def misplaced(found: Listings, member: Member, paths: Iterable[str]) -> dict[str, str]:
    """Return the gfids of a brick's entries that another brick lacks or has under another path."""
    own = found[member].entries
    return {
        path: str(uuid.UUID(own[path].gfid))
        for path in paths
        if path in own and len(own[path].gfid) == 32
        if not all(same_file(own[path], each.entries.get(path)) for each in found.values())
    }


def with_other_data(found: Listings, paths: Iterable[str]) -> list[Difference]:
    """Return the files that two bricks have with different data or attributes, and without a mark."""
    return [
        Difference(path, one, other)
        for path in paths
        for one, other in pairs(found)
        if same_file(found[one].entries.get(path), found[other].entries.get(path))
        and _has_other_data(found, path, one, other)
    ]


def pairs(members: Iterable[Member]) -> list[tuple[Member, Member]]:
    """Return each returning brick together with each brick that it must be equal to."""
    ordered = sorted(filter(is_compared, members), key=lambda member: not member.returning)
    return [pair for pair in itertools.combinations(ordered, 2) if pair[0].returning]


def is_compared(member: Member) -> bool:
    return member.returning or not member.rolled_back


def copies_at(found: Listings, path: str) -> dict[Member, Entry]:
    return {member: own.entries[path] for member, own in found.items() if path in own.entries}


def _look_alike(found: Listings, path: str, one: Member, other: Member) -> bool:
    copies = copies_at(found, path)
    a = copies.get(one)
    b = copies.get(other)
    if a is None or b is None or not same_file(a, b):
        return a is b
    if one.rolled_back and (b.marks or not _is_intact(a, b)):
        return False
    return not _changes_between(copies, one, other)


def _is_unexplained(found: Listings, path: str, one: Member, other: Member) -> bool:
    parent = posixpath.dirname(path)
    if not same_file(found[one].entries.get(parent), found[other].entries.get(parent)):
        return False  # The difference begins further up.
    a, b = found[one].entries.get(path), found[other].entries.get(path)
    if a is None or b is None or not same_file(a, b):
        was_served = any(entry and entry.gfid for entry in (a, b))  # Or else it is no stale copy.
        recording = {
            m: own for m, own in found.items() if not (was_served and path in own.unrecorded)
        }
        in_flight = not one.rolled_back and any(
            DIRTY in copy.marks for copy in copies_at(found, parent).values()
        )
        # A directory's mark for data makes self-heal compare all of its names.
        is_known = in_flight or is_marked(copies_at(recording, parent), one, other, (NAMES, DATA))
        return a is not b and not is_known
    return _has_other_data(found, path, one, other)


def _has_other_data(found: Listings, path: str, one: Member, other: Member) -> bool:
    copies = copies_at(found, path)
    changes = _changes_between(copies, one, other)
    if one.rolled_back:
        if not _is_intact(copies[one], copies[other]):
            return True
        changes += _unsettled_changes(copies)
    return not all(is_marked(copies, one, other, kinds) for kinds in changes)


def same_file(a: Entry | None, b: Entry | None) -> bool:
    """Return whether both exist as the same file. One that no client has seen has no gfid yet."""
    if a is None or b is None:
        return False
    return a.kind == b.kind and (a.gfid == b.gfid or not (a.gfid and b.gfid))


def _is_intact(restored: Entry, current: Entry) -> bool:
    """Return whether a backup has preserved the gfid and the link through which clients write."""
    return restored.gfid == current.gfid and (restored.linked or not current.linked)


def _changes_between(
    copies: Mapping[Member, Entry], one: Member, other: Member
) -> list[tuple[int, ...]]:
    """Return for each difference between two copies the kinds of mark that would repair it."""
    a = copies[one]
    b = copies[other]
    changes: list[tuple[int, ...]] = []
    if a.attributes != b.attributes or _has_other_limits(a, b, one.limit_names or ()):
        changes.append((METADATA,))
    if one.arbiter or other.arbiter or a.kind != stat.S_IFREG:
        return changes
    if not _may_have_same_data(a, b):
        has_same_data = bool(a.version) and (a.size, a.versions[DATA]) == (b.size, b.versions[DATA])
        changes.append((METADATA,) if has_same_data else (DATA,))
    tolerance_s = 0.0 if a.recorded and b.recorded else CLOCK_TOLERANCE_S
    apart_s = abs(a.write_time_ns - b.write_time_ns) / 1e9
    if one.rolled_back and not a.version and apart_s > tolerance_s:
        changes.append((DATA, METADATA))
    return changes


def _has_other_limits(a: Entry, b: Entry, names: Iterable[str]) -> bool:
    if a.limits is None or b.limits is None:
        return False
    return any(a.limits.get(name) != b.limits.get(name) for name in names)


def _unsettled_changes(copies: Mapping[Member, Entry]) -> list[tuple[int, ...]]:
    """Return the kinds of change that one current replica has recorded against another.

    The rolled-back brick may have been the only other one to have or to witness such a change.
    Without a mark against it, it would then vouch for the outdated replica.
    """
    current = [member for member in copies if not member.rolled_back]
    kinds = set[int]()
    for accuser, accused in itertools.permutations(current, 2):
        counts = copies[accuser].counts.get(accused.client, ())
        kinds.update(kind for kind, count in enumerate(counts) if count)
    return [(kind,) for kind in sorted(kinds)]


def _is_unwritten(entry: Entry) -> bool:
    """A client gives a new fragment the version 0, but self-heal gives its copy no version."""
    return not entry.size and not entry.version.strip("0")


def _may_have_same_data(a: Entry, b: Entry) -> bool:
    if (a.version or b.version) and _is_unwritten(a) and _is_unwritten(b):
        return True
    if a.version or b.version or a.size != b.size:
        return (a.size, a.version) == (b.size, b.version)
    return True  # The comparison of the contents decides.


def is_marked(
    copies: Mapping[Member, Entry], one: Member, other: Member, kinds: Sequence[int]
) -> bool:
    """Return whether self-heal knows of a change of these kinds that one of two bricks has missed."""
    current = {member: copy for member, copy in copies.items() if not member.rolled_back}
    if one.rolled_back and one.fragment is not None:
        return any(_supersedes(copy, copies[one], kinds) for copy in current.values())
    # Without an accusation, self-heal may choose any replica as the source of a dirty file.
    names = {one.client} if one.rolled_back else {DIRTY, one.client, other.client}
    for member, copy in current.items():
        # A fragment is compared in all respects, whichever of its counters is set.
        is_fragment = member.fragment is not None or bool(copy.version)
        counted = (DATA, METADATA) if is_fragment else kinds
        if any(copy.has_mark(name, counted) for name in names):
            return True
    return False


def _supersedes(current: Entry, restored: Entry, kinds: Sequence[int]) -> bool:
    """Return whether self-heal will rebuild a fragment.

    A client that dies after a write leaves the mark without raising the version. Self-heal then
    takes all fragments for current, and only removes the mark.
    """
    counters = (METADATA if kind == METADATA else DATA for kind in kinds)
    is_newer = any(current.versions[at] > restored.versions[at] for at in counters)
    return is_newer and DIRTY in current.marks
