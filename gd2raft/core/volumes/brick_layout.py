"""Where GlusterFS keeps its own things on a brick, below the brick's path. PURE."""

from __future__ import annotations

INDEX = ".glusterfs/indices/xattrop"
"""Has a link, named by its gfid, for each file of which other copies may lack changes."""


def is_entry(name: str) -> bool:
    """Of the names in INDEX, all but that of the file which the others are links of."""
    return not name.startswith("xattrop-")


def handle_of(gfid: str) -> str:
    """A hard link of the file, a symbolic link to the directory.

    >>> handle_of("ca3f9100")
    '.glusterfs/ca/3f/ca3f9100'
    """
    return f".glusterfs/{gfid[:2]}/{gfid[2:4]}/{gfid}"
