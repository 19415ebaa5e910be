"""Decides whether the copies that a repair would keep are good enough to replace the others."""

from __future__ import annotations

import stat
from collections.abc import Mapping

from gd2raft.core.copies.contents import SHORTER, Contents, Vote, outvoted
from gd2raft.core.copies.entries import CHUNK_BYTES, Entry, SetShape

UNVERIFIED = (
    "The data could not be verified, because only as many fragments are left as a read needs."
)
NOT_READ = "The repair first verifies the contents, and changes nothing if that fails."


def vote_on_sizes(shape: SetShape, entries: Mapping[int, Entry]) -> Vote:
    """Judge the sizes of a file's data copies.

    A power cut shortens several copies alike, so a majority proves nothing against a longer copy.
    Fragments also record the file's size, which does prove it.
    """
    sizes = {brick: entry.size for brick, entry in entries.items()}
    if not (wrong := outvoted(sizes, shape.quorum(data=True))):
        return Vote(wrong)
    usual = entries[min(sizes.keys() - wrong)]
    if usual.size < max(sizes.values()) and not _has_recorded_size(shape, usual):
        return Vote(None, doubt=SHORTER)
    return Vote(wrong)


def _has_recorded_size(shape: SetShape, entry: Entry) -> bool:
    if shape.kind != "disperse" or not entry.version:
        return False
    stripes = -(-int(entry.version[-16:], 16) // (CHUNK_BYTES * shape.fragments))
    return entry.size == stripes * CHUNK_BYTES


def doubt_about(
    shape: SetShape,
    kept: Mapping[int, Entry],
    replaced: Mapping[int, Entry],
    witnesses: int,
    contents: Contents | None,
) -> str:
    """Return why the `kept` copies are not proven, or "" if they are.

    `witnesses` is the number of copies whose contents can be compared to their end.
    """
    if not kept or (contents is not None and contents.matching >= kept.keys()):
        return ""
    usual = kept[min(kept)]
    longest = max((e.size for e in replaced.values() if stat.S_ISREG(e.mode)), default=0)
    if longest > usual.size and not _has_recorded_size(shape, usual):
        return SHORTER
    if not _has_fragments(shape, usual):
        return ""
    too_few = witnesses <= shape.fragments or (contents is not None and contents.unverified)
    return UNVERIFIED if too_few else ""


def _has_fragments(shape: SetShape, entry: Entry) -> bool:
    """Return whether self-heal computes data to restore this entry or the files in it."""
    has_data = entry.is_directory or (stat.S_ISREG(entry.mode) and entry.size > 0)
    return shape.kind == "disperse" and has_data
