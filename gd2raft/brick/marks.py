"""Names and decodes the attributes in which GlusterFS records what self-heal must do.

A replica counts the changes of data, metadata and names that each other replica has missed. Under
the name `dirty`, it counts the changes that are under way. A fragment has only the latter, and a
version. A missing or short attribute counts as zeros.

The functions that take a file do not follow symbolic links, and raise OSError.
"""

import os
import struct

from gd2raft.brick.tree import attribute
from gd2raft.core.copies.entries import BEING_HEALED as BEING_HEALED
from gd2raft.core.copies.entries import DATA, DIRTY, NAMES, Marks

AFR, EC = "trusted.afr.", "trusted.ec."
AFR_DIRTY, EC_DIRTY = AFR + DIRTY, EC + DIRTY
EC_VERSION, EC_SIZE, EC_CONFIG = f"{EC}version", f"{EC}size", f"{EC}config"
LINK_TO = "trusted.glusterfs.dht.linkto"
"""Names the subvolume that a link file points to, or that a file is being moved to."""


def against(client: str) -> str:
    """Return the attribute that accuses a replica, given its `Volume.pending_name`."""
    return AFR + client


def read(file: str | bytes) -> Marks:
    """Return the marks that are set, by the name of the accused replica or as DIRTY."""
    marks: Marks = {}
    for key in os.listxattr(file, follow_symlinks=False):
        if key.startswith(AFR) and any(value := attribute(file, key)):
            marks[key.removeprefix(AFR)] = struct.unpack_from(">iii", value.ljust(12, b"\0"))
        elif key == EC_DIRTY and any(counts := fragment_dirty(file)):
            marks[DIRTY] = (int(counts[0] != 0), int(counts[1] != 0), 0)
    return marks


def lacking_names(file: str | bytes) -> set[str]:
    """Return the replicas that a granular heal can update only by the record of a directory's names."""
    accused = {name: counts for name, counts in read(file).items() if name != DIRTY}
    whole = any(counts[DATA] for counts in accused.values())
    return {name for name, counts in accused.items() if counts[NAMES] and not whole}


def fragment_dirty(file: str | bytes) -> tuple[int, int]:
    """Return how many changes of data and of metadata have not ended on all fragments."""
    return struct.unpack_from(">qq", attribute(file, EC_DIRTY).ljust(16, b"\0"))


def fragment_version(file: str | bytes) -> tuple[int, int]:
    """Return the versions of a fragment's data and metadata."""
    return struct.unpack_from(">QQ", attribute(file, EC_VERSION).ljust(16, b"\0"))


def fragment_state(file: str | bytes) -> str:
    """Return the versions and the file's size, which all current fragments share, in hex."""
    version, size = attribute(file, EC_VERSION), attribute(file, EC_SIZE)
    return (version.ljust(16, b"\0") + size.ljust(8, b"\0")).hex()
