"""Judges how one name is spread over the subvolumes of a distributed volume.

A directory exists in every subvolume, and each copy claims a range of hash values. A file exists in
one subvolume, and others may hold a link file that points to it. A migration fills such a link file
before it turns it into the file, so a link file can hold the only data.
"""

from collections.abc import Collection, Mapping, Sequence

import msgspec

from gd2raft.core.copies.entries import MOVING, Entry
from gd2raft.core.volumes.reused_bricks import cover_all_hashes
from gd2raft.features.check.rules.verdicts import Remedy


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
    links = {set_index: entry for set_index, entry in entries.items() if entry.is_link_file}
    real = {set_index: entry for set_index, entry in entries.items() if set_index not in links}
    directories = [entry for entry in real.values() if entry.is_directory]
    if len(real) > 1 and len(directories) < len(real):
        alike = len({entry.identity for entry in real.values()}) == 1
        detail = "the name stands for different files"
        if alike:
            detail = "the file exists in several subvolumes"
        return Spread("duplicate", detail, tuple(real))
    targets = {entry.gfid: entry for entry in real.values()}
    stale = []
    for set_index, link in links.items():
        # A link file can name the wrong set, because its file has moved again or the commit of a
        # shrink has renumbered the sets. A client then searches all sets for the file.
        target = targets.get(link.gfid)
        # A descriptor that was open during a move writes to the link file, and then to the file.
        if target is None or (set_index in filled and link.size > target.size):
            stale.append(set_index)
    last = tuple(set_index for set_index in stale if set_index in filled)
    if last:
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
    source = sources[0]
    for set_index, entry in entries.items():
        is_target = subvolumes[set_index] == source.placement and entry.gfid == source.gfid
        if is_target and entry.mode == source.mode & ~MOVING:
            return set_index
    return None


def _directory(subvolumes: int, copies: Mapping[int, Entry]) -> Spread | None:
    """Judge a directory. After add-brick it may lack copies, but its layout is still whole."""
    ranges = []
    for entry in copies.values():
        layout = entry.placement  # The first and the last hash, each as eight hexadecimal digits.
        if len(layout) == 16 and int(layout, 16):
            ranges.append((int(layout[:8], 16), int(layout[8:], 16)))
    if cover_all_hashes(ranges):
        return None
    if not ranges and next(iter(copies.values())).path == "/":  # It has never been mounted.
        return None
    if lacking := tuple(set_index for set_index in range(subvolumes) if set_index not in copies):
        return Spread("directory", "the directory is missing from a subvolume", lacking, "spread")
    without = tuple(set_index for set_index, entry in copies.items() if not entry.placement)
    detail = "the directory's hash ranges have a gap or overlap"
    return Spread("layout", detail, without or tuple(copies), "spread")


def needs_look(subvolumes: Sequence[str], entries: Mapping[int, Entry]) -> bool:
    """Return whether a listing shows anything that the subvolumes may disagree about."""
    directories = [entry for entry in entries.values() if entry.is_directory]
    gfids = {entry.gfid for entry in directories}
    if directories and (len(directories) < len(subvolumes) or len(gfids) > 1):
        return True
    if all(entry.needs_link for entry in entries.values()):
        return True
    filled = [set_index for set_index, entry in entries.items() if entry.size]
    return judge(subvolumes, entries, filled) is not None
