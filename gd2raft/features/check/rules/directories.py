"""Decides which gfid and which name a directory has. Directories are merged, and never chosen.

A directory is known by its gfid as well as by its name. Bricks that have the same gfid under
different names have missed a rename. Bricks that have different gfids under one name have each
created it on their own.
"""

import posixpath
from collections import Counter
from collections.abc import Iterator

from gd2raft.core.copies.entries import Entry, readable
from gd2raft.features.check.rules.evidence import Evidence, Home
from gd2raft.features.check.rules.verdicts import Verdict, verdict


def _copies(evidence: Evidence) -> dict[int, Entry]:
    entries = {brick: look.entry for brick, look in evidence.looks.items() if look.entry}
    return {brick: entry for brick, entry in entries.items() if entry.is_directory and entry.gfid}


def gfids_to_locate(evidence: Evidence) -> list[str]:
    """Return the gfids of the directories that some brick may have under another name."""
    copies = _copies(evidence)
    sound = Counter(entry.gfid for entry in copies.values() if not entry.fault)
    gfids = {entry.gfid for entry in copies.values()}
    return sorted(gfid for gfid in gfids if sound[gfid] < len(evidence.looks))


def common_gfid(evidence: Evidence) -> str:
    """Return the gfid that the most bricks have for this directory, or "" if none has any."""
    entries = _copies(evidence).values()
    linked = Counter(entry.gfid for entry in entries if not entry.fault)
    counts = Counter(entry.gfid for entry in entries)
    return max(sorted(counts), key=lambda gfid: (linked[gfid], counts[gfid]), default="")


def moves(evidence: Evidence) -> Iterator[Verdict]:
    """Yield the renames that give each directory the name that most bricks have on record."""
    name = posixpath.basename(evidence.path)
    for gfid, recorded in sorted(evidence.homes.items()):
        if not recorded:
            continue
        homes = list(recorded.values())
        right = _most_common(homes)
        here = {}
        for brick, look in evidence.looks.items():
            entry = look.entry
            if entry and entry.is_directory and gfid in (entry.gfid, look.former_gfid):
                here[brick] = Home(evidence.path, f"{look.parent}/{name}")
        actual = [*here.items(), *recorded.items()]  # A brick can have it under both names.
        wrong = {(brick, home.path) for brick, home in actual if not _same(home, right)}
        good = {brick for brick, home in actual if _same(home, right)}
        for old in sorted({path for _, path in wrong}):
            bad = [brick for brick, path in wrong if path == old]
            detail = f"the same directory is called {readable(old)} and {readable(right.path)}"
            target = f"{old}\0{right.path}"
            yield verdict(
                "renamed", detail, bad, "move", good, gfid=gfid, directory=True, target=target
            )


def _most_common(homes: list[Home]) -> Home:
    """Return the home that most bricks record. The path breaks a tie, so that plans repeat."""

    def rank(home: Home) -> tuple[int, str]:
        return sum(_same(home, other) for other in homes), home.path

    return max(homes, key=rank)


def _same(one: Home, other: Home) -> bool:
    """Return whether two homes differ at most because of a directory further up."""
    return one.path == other.path or one.entry == other.entry
