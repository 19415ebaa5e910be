"""Judges how one name is spread over the subvolumes of a distributed volume.

A directory exists in every subvolume, and each copy claims a range of hash values. A file exists in
one subvolume, and others may hold a link file that points to it. A migration fills such a link file
before it turns it into the file, so a link file can hold the only data.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

import msgspec

from gd2raft.core.copies.entries import MOVING, Entry
from gd2raft.features.check.rules.verdicts import Remedy

HASH_MAX = 0xFFFFFFFF


class Spread(msgspec.Struct, frozen=True):
    """A problem among the subvolumes. `bad` are their numbers, and no `remedy` needs a choice."""

    kind: str
    detail: str
    bad: tuple[int, ...]
    remedy: Remedy = ""


def judge(
    subvolumes: Sequence[str], entries: Mapping[int, Entry], filled: Collection[int] = ()
) -> Spread | None:
    """Judge the entries of one path, by subvolume. `filled` names the link files that hold data."""
    links = {number: entry for number, entry in entries.items() if entry.is_link_file}
    real = {number: entry for number, entry in entries.items() if number not in links}
    directories = [entry for entry in real.values() if entry.is_directory]
    if len(real) > 1 and len(directories) < len(real):
        alike = len({entry.identity for entry in real.values()}) == 1
        detail = "the file exists in several subvolumes"
        detail = detail if alike else "the name stands for different files"
        return Spread("duplicate", detail, tuple(real))
    targets = {(subvolumes[number], entry.gfid): entry for number, entry in real.items()}
    stale = [
        number
        for number, link in links.items()
        if (target := targets.get((link.placement, link.gfid))) is None
        or (number in filled and link.size > target.size)
    ]
    if last := tuple(number for number in stale if number in filled):
        detail = "a link file of the distribute layer holds data, and may be the file's last copy"
        return Spread("link-file", detail, last)
    if stale and not real:
        return Spread(
            "lost", "only a link file of the distribute layer is left of it", tuple(stale)
        )
    if stale:
        detail = "a link file of the distribute layer does not point to the file"
        return Spread("link-file", detail, tuple(stale), "remove")
    return _directory(len(subvolumes), real) if directories else None


def target_of_move(subvolumes: Sequence[str], entries: Mapping[int, Entry]) -> int | None:
    """Return the set to which a migration had moved a file when it was cut off.

    The target gets the file's mode once it has all the data. The source is still flagged then.
    """
    sources = [entry for entry in entries.values() if entry.mode & MOVING == MOVING]
    if len(entries) != 2 or len(sources) != 1:
        return None
    moved = sources[0].placement, sources[0].gfid, sources[0].mode & ~MOVING
    return next((n for n, e in entries.items() if (subvolumes[n], e.gfid, e.mode) == moved), None)


def _directory(subvolumes: int, copies: Mapping[int, Entry]) -> Spread | None:
    """Judge a directory. After add-brick it may lack copies, but its layout is still whole."""
    ranges = sorted(
        (int(entry.placement[:8], 16), int(entry.placement[8:], 16))
        for entry in copies.values()
        if len(entry.placement) == 16 and int(entry.placement, 16)
    )
    ends = [-1, *(end for _, end in ranges)]
    if [start - 1 for start, _ in ranges] + [HASH_MAX] == ends:
        return None
    if not ranges and next(iter(copies.values())).path == "/":  # It has never been mounted.
        return None
    if lacking := tuple(number for number in range(subvolumes) if number not in copies):
        return Spread("directory", "the directory is missing from a subvolume", lacking, "spread")
    without = tuple(number for number, entry in copies.items() if not entry.placement)
    detail = "the directory's hash ranges have a gap or overlap"
    return Spread("layout", detail, without or tuple(copies), "spread")


def needs_look(subvolumes: Sequence[str], entries: Mapping[int, Entry]) -> bool:
    """Return whether a listing shows anything that the subvolumes may disagree about."""
    directories = [entry for entry in entries.values() if entry.is_directory]
    if directories and (
        len(directories) < len(subvolumes) or len({e.gfid for e in directories}) > 1
    ):
        return True
    if all(entry.needs_link for entry in entries.values()):
        return True
    filled = [number for number, entry in entries.items() if entry.size]
    return judge(subvolumes, entries, filled) is not None
