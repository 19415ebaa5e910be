"""Compares each file that loses one of several names because another file is renamed over it.

No changelog names such a file, and the search of unlogged.py may no longer reach it. Only the
secondary still knows which file had the name, so it is queried before it gets the rename.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from urllib.parse import unquote

from . import hints
from .brick_files import BY_GFID, NO_PARENT, Brick
from .delivery import Delivery


def records(brick: Brick, delivery: Delivery, changelogs: list[str]) -> list[str]:
    names = {n for file in changelogs for gfid, n in _renames(file) if not brick.directory(gfid)}
    replaced = set(delivery.files_named(sorted(names)).values()) - {""}
    return [f"D {gfid}" for gfid in sorted(replaced) if hints.is_file(gfid)]


def _renames(changelog: str) -> Iterator[tuple[str, str]]:
    """Yield the gfid and the new name of each renamed file."""
    with open(changelog, "rb") as file:
        for words in (os.fsdecode(line).removesuffix("\n").split(" ") for line in file):
            if words[2:3] == ["RENAME"] and not (BY_GFID + words[4]).startswith(NO_PARENT):
                yield words[1], BY_GFID + unquote(words[4])
