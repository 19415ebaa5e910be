"""The locations of GlusterFS's internal files, relative to a brick's directory."""

INDICES = ".glusterfs/indices"
INDEX = ".glusterfs/indices/xattrop"
"""Contains a link, named by gfid, for each file whose other copies may be missing changes."""
DIRTY_INDEX = ".glusterfs/indices/dirty"
"""Contains such a link for each file of a replica in which a change has begun and not ended."""
NAME_INDEX = ".glusterfs/indices/entry-changes"
"""For granular heals, it has a directory, named by gfid, with the names that a replica has missed."""
UNLISTED_MARKS = ".glusterfs/gd2-unlisted-marks"
"""This file exists while the brick is searched for marks that its heal index lacks."""
HELD = ".glusterfs/gd2-held"
"""Contains a hard link, named by gfid, to each fragment that self-heal must not delete yet."""
HEAL_DIRECTORY = ".glusterfs-anonymous-inode-"
"""With the volume's id appended, it names the directory in which self-heal hides outdated names."""
STAMP = ".glusterfs/gd2raft-generation"
"""The brick's generation (generations.py). GlusterFS ignores this file."""
BRICK_LIST = ".glusterfs/gd2raft-bricks"
"""The bricks of the volume, as this brick last knew them (brick_lists.py)."""
SET_ASIDE_DIRECTORY = ".glusterfs/stale"
"""Has a directory with the brick's former files for each time that the brick was refilled."""
PURGED = ".glusterfs/gd2raft-purged"
"""Holds the former files that an administrator has given up, until they are deleted."""
NEEDS_ROOM = ".glusterfs/gd2raft-needs-room"
"""A symbolic link to the epoch of a refill that does not fit beside the former files."""
KEPT = ".glusterfs/gd2-kept"
"""Contains a directory for each repair, with whatever the repair removed or had overwritten."""
KEPT_DAYS = 14
"""How long it stays there, unless it may be the last copy of a file."""


def is_entry(name: str) -> bool:
    """Return whether a name in an index is an entry, not the base file that entries link to."""
    return not name.startswith(("xattrop-", "dirty-"))


def handle_of(gfid: str) -> str:
    """Return the path of a gfid's handle: a hard link to a file, or a symlink to a directory.

    >>> handle_of("ca3f9100")
    '.glusterfs/ca/3f/ca3f9100'
    """
    return f".glusterfs/{gfid[:2]}/{gfid[2:4]}/{gfid}"


def is_internal(name: str) -> bool:
    """Return whether a name in a brick's root belongs to GlusterFS or to the file system."""
    return name in (".glusterfs", ".trashcan", "lost+found") or name.startswith(HEAL_DIRECTORY)
