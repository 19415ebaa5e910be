"""Tells the attributes that all copies of a file share from those that belong to one brick."""

import os
import stat

import xxhash

from gd2raft.brick.marks import AFR, EC, LINK_TO
from gd2raft.brick.tree import attribute

LAYOUT = "trusted.glusterfs.dht"
SHARD = "trusted.glusterfs.shard."
RECORDED_TIMES = "trusted.glusterfs.mdata"
BIT_ROT = "trusted.bit-rot."
QUOTA_LIMITS = ("trusted.glusterfs.quota.limit-set", "trusted.glusterfs.quota.limit-objects")
"""On a brick, these names end with the volume's quota version, unless that is 0."""
_USERS = ("user.", "system.posix_acl_", "security.capability", "security.NTACL", "trusted.")
_PRIVATE = (
    *("trusted.gfid", "trusted.pgfid.", "trusted.glusterfs.", AFR, EC, BIT_ROT),
    *("trusted.distribute.", "trusted.tier.", "trusted.gd2.", "trusted.SGI_", "trusted.io-stats"),
    *("trusted.reten_state", "trusted.start_time", "trusted.worm_file"),
    *("trusted.replace-brick", "trusted.add-brick"),
    "trusted.gfs.squota.",  # Each brick has its own counters for the simple-quota xlator.
)


def is_compared(key: str) -> bool:
    """Return whether an extended attribute must be equal on all copies.

    >>> is_compared("trusted.colour"), is_compared("trusted.gfs.squota.size")
    (True, False)
    """
    return key.startswith(SHARD) or (key.startswith(_USERS) and not key.startswith(_PRIVATE))


def digest(file: bytes, status: os.stat_result) -> str:
    """Return a digest of a copy's mode, owner, shared attributes and placement. Raises OSError."""
    values: list[object] = [status.st_mode, status.st_uid, status.st_gid, status.st_rdev]
    if stat.S_ISLNK(status.st_mode):
        values.append(os.readlink(file))
    for key in sorted(os.listxattr(file, follow_symlinks=False)):
        if is_compared(key) or key == LINK_TO:
            values.append((os.fsencode(key), attribute(file, key)))
        elif key == LAYOUT:
            values.append(attribute(file, key)[8:16])  # This is the directory's hash range.
    return xxhash.xxh3_64_hexdigest(repr(values).encode())


def recorded_change_time(file: bytes) -> int:
    """Return the change time that clients see with `features.ctime`, or 0. Raises OSError."""
    return int.from_bytes(attribute(file, RECORDED_TIMES)[9:17], signed=True)


def quota_limits(directory: bytes) -> dict[str, str]:
    """Return a directory's limits of all quota versions, in hex by attribute. Raises OSError.

    They are not in the digest, because each brick removes those of a former version at its own pace.
    """
    keys = os.listxattr(directory, follow_symlinks=False)
    return {key: attribute(directory, key).hex() for key in keys if key.startswith(QUOTA_LIMITS)}
