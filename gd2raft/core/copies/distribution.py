"""Judges how one name is spread over the subvolumes of a distributed volume.

A directory exists in every subvolume, and each copy claims a range of hash values. A file exists in
one subvolume, and others may hold a link file that points to it.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from gd2raft.core.copies.entries import Entry
from gd2raft.core.copies.verdicts import Verdict

HASH_MAX = 0xFFFFFFFF


def judge(subvolumes: Sequence[str], entries: Mapping[int, Entry]) -> Verdict | None:
    """Judge the entries of one path, by subvolume number. The verdict's `bad` are subvolumes."""
    entries = {number: entry for number, entry in entries.items() if entry.gfid}
    links = {number: entry for number, entry in entries.items() if entry.is_link_file}
    real = {number: entry for number, entry in entries.items() if number not in links}
    if len({entry.identity for entry in real.values()}) > 1:
        return Verdict("duplicate", "the name stands for different files", tuple(real))
    if any(entry.is_directory for entry in real.values()):
        if not links:
            return _directory(len(subvolumes), real)
    elif len(real) > 1:
        return Verdict("duplicate", "the file exists in several subvolumes", tuple(real))
    targets = {(subvolumes[number], entry.gfid) for number, entry in real.items()}
    if stale := [n for n, link in links.items() if (link.placement, link.gfid) not in targets]:
        detail = "a link file of the distribute layer does not point to the file"
        return Verdict("link-file", detail, tuple(stale), "remove")
    return None


def _directory(subvolumes: int, copies: Mapping[int, Entry]) -> Verdict | None:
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
        return Verdict("directory", "the directory is missing from a subvolume", lacking, "rebuild")
    without = tuple(number for number, entry in copies.items() if not entry.placement)
    detail = "the directory's hash ranges have a gap or overlap"
    return Verdict("layout", detail, without or tuple(copies), "rebuild")
