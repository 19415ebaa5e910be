"""Decides whether the bricks of a set differ in a way that self-heal does not know about.

Self-heal never compares bricks. It repairs only the files that another brick marked when a write
failed. A directory that was restored from a backup, or that was out of the set for a while, has
missed writes without any such mark, and clients would read it as if it were current.

A marked file differs for a known reason. Any other difference shows that one of the copies is
stale. This module performs no I/O.
"""

from __future__ import annotations

import itertools
import posixpath
import uuid
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

import msgspec

DIRTY = "dirty"
"""The mark of a change that is in progress or that missed an unnamed brick."""
CLOCK_TOLERANCE_S = 60.0
"""How far the modification times of two identical copies of a file can be apart."""


class Member(msgspec.Struct, frozen=True, kw_only=True):
    """A brick of the set.

    `name` is PEER:/path for messages, and `client` is its name in pending marks. `returning` means
    that the brick is about to enter the set, so that its contents are in question.
    """

    peer_id: str
    path: str
    name: str
    client: str
    arbiter: bool = False
    returning: bool = False


class Entry(msgspec.Struct, frozen=True, array_like=True):
    """One brick's copy of a file or directory.

    `size`, `modified`, `version` and `digest` are set for regular files only. `version` exists only
    for fragments, and `digest` only if the file was read. `marks` holds the client names that this
    copy has marked as pending, and DIRTY.
    """

    kind: int
    gfid: str = ""
    size: int = 0
    modified: float = 0.0
    version: str = ""
    digest: str = ""
    marks: tuple[str, ...] = ()


class Listing(msgspec.Struct, frozen=True, kw_only=True):
    """Entries of one brick by path, in the order of `position`.

    `more` means that further entries follow. `blank` means that the directory has no files and was
    never served as a brick. `unrecorded` has the requested paths that self-heal will skip, although
    their directories are marked.

    Only a walk gets the last three fields. `identity` changes if the directory is exchanged, and
    `generation` if the brick has run or was rolled back. `fault` is a read error that will not pass.
    """

    entries: dict[str, Entry] = {}
    more: bool = False
    blank: bool = False
    unrecorded: list[str] = []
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
        and any(not _look_alike(pages, path, *pair) for pair in _pairs(pages))
    ]


def with_parents(paths: Sequence[str]) -> list[str]:
    """Return the paths followed by their directories, whose marks explain missing files."""
    return list(dict.fromkeys((*paths, *map(posixpath.dirname, paths))))


def unexplained(found: Listings, paths: Iterable[str]) -> list[Difference]:
    """Return the differences that no mark explains. `found` covers `with_parents(paths)`."""
    return [
        Difference(path, *pair)
        for path in paths
        for pair in _pairs(found)
        if _is_unexplained(found, path, *pair)
    ]


def misplaced(found: Listings, member: Member, paths: Iterable[str]) -> dict[str, str]:
    """Return the gfids of a brick's entries that another brick lacks or has under another path."""
    own = found[member].entries
    return {
        path: str(uuid.UUID(own[path].gfid))
        for path in paths
        if path in own and len(own[path].gfid) == 32
        if not all(_same_file(own[path], each.entries.get(path)) for each in found.values())
    }


def with_other_data(found: Listings, paths: Iterable[str]) -> list[Difference]:
    """Return the files that two bricks have with different data, and without a mark."""
    return [
        Difference(path, one, other)
        for path in paths
        for one, other in _pairs(found)
        if _same_file(found[one].entries.get(path), found[other].entries.get(path))
        and _has_other_data(found, path, one, other)
    ]


def _pairs(members: Iterable[Member]) -> list[tuple[Member, Member]]:
    ordered = sorted(members, key=lambda member: not member.returning)
    return [pair for pair in itertools.combinations(ordered, 2) if pair[0].returning]


def _look_alike(found: Listings, path: str, one: Member, other: Member) -> bool:
    a, b = found[one].entries.get(path), found[other].entries.get(path)
    if a is None or b is None or not _same_file(a, b):
        return a is b
    if one.arbiter or other.arbiter:
        return True
    return (a.size, a.modified, a.version) == (b.size, b.modified, b.version)


def _is_unexplained(found: Listings, path: str, one: Member, other: Member) -> bool:
    parent = posixpath.dirname(path)
    if not _same_file(found[one].entries.get(parent), found[other].entries.get(parent)):
        return False  # The difference begins further up.
    a, b = found[one].entries.get(path), found[other].entries.get(path)
    if a is None or b is None or not _same_file(a, b):
        was_served = any(entry and entry.gfid for entry in (a, b))  # Or else it is no stale copy.
        recording = {
            m: own for m, own in found.items() if not (was_served and path in own.unrecorded)
        }
        in_flight = any(
            DIRTY in own.entries[parent].marks for own in found.values() if parent in own.entries
        )
        return a is not b and not (in_flight or _is_marked(recording, parent, one, other))
    return _has_other_data(found, path, one, other)


def _has_other_data(found: Listings, path: str, one: Member, other: Member) -> bool:
    a, b = found[one].entries[path], found[other].entries[path]
    if one.arbiter or other.arbiter or _same_data(a, b):
        return False
    return not _is_marked(found, path, one, other)


def _same_file(a: Entry | None, b: Entry | None) -> bool:
    """Return whether both exist as the same file. One that no client has seen has no gfid yet."""
    if a is None or b is None:
        return False
    return a.kind == b.kind and (a.gfid == b.gfid or not (a.gfid and b.gfid))


def _same_data(a: Entry, b: Entry) -> bool:
    if a.version or b.version or a.size != b.size:
        return (a.size, a.version) == (b.size, b.version)
    if a.digest and b.digest:
        return a.digest == b.digest
    return abs(a.modified - b.modified) <= CLOCK_TOLERANCE_S


def _is_marked(found: Listings, path: str, one: Member, other: Member) -> bool:
    copies = [listing.entries[path] for listing in found.values() if path in listing.entries]
    return any({DIRTY, one.client, other.client}.intersection(copy.marks) for copy in copies)
