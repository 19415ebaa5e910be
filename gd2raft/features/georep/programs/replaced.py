"""Compares each file that loses one of several names because another file is renamed over it.

No changelog names such a file, and the search of unlogged.py may no longer reach it. Only the
secondary still knows which file had the name, so it is queried before it gets the rename.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from typing import Any
from urllib.parse import unquote

from . import hints, patches
from .brick_files import BY_GFID, NO_PARENT, Brick
from .delivery import Delivery
from .resend import replay


def install(brick: Brick, delivery: Delivery) -> None:
    def compare_first(
        process: Callable[..., None], crawler: Any, files: list[str], *more: int
    ) -> None:
        renames = [rename for file in files for rename in _renames(file)]
        names = {name for gfid, name in renames if not brick.directory(gfid)}
        replaced = set(delivery.files_named(sorted(names)).values()) - {""}
        if records := [f"D {gfid}" for gfid in sorted(replaced) if hints.is_file(gfid)]:
            replay(crawler, records)
        process(crawler, files, *more)

    patches.wrap("primary.GPrimaryChangelogMixin.process", compare_first)


def _renames(changelog: str) -> Iterator[tuple[str, str]]:
    """Yield the gfid and the new name of each renamed file."""
    with open(changelog, "rb") as file:
        for words in (os.fsdecode(line).removesuffix("\n").split(" ") for line in file):
            if words[2:3] == ["RENAME"] and not (BY_GFID + words[4]).startswith(NO_PARENT):
                yield words[1], BY_GFID + unquote(words[4])
