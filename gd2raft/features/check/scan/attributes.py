"""Reads the attributes of a copy, and gives another copy those that belong to the file."""

import errno
import os
import stat
from collections.abc import Iterable

from gd2raft.brick.marks import EC_CONFIG, EC_SIZE, EC_VERSION, LINK_TO
from gd2raft.brick.shared_attributes import LAYOUT, is_compared
from gd2raft.brick.tree import attribute
from gd2raft.features.check.scan import usage_counts
from gd2raft.features.check.scan.requests import Attributes

_PLACEMENT = (LAYOUT, LINK_TO, EC_CONFIG)
_OF_NEW_COPIES = (
    *("trusted.glusterfs.dht.mds", "trusted.glusterfs.mdata", f"{usage_counts.PREFIX}limit-"),
    *("trusted.reten_state", "trusted.start_time", "trusted.worm_file", "security.selinux"),
)
_VERSIONS = (EC_VERSION, EC_SIZE)


def _is_shared(key: str) -> bool:
    return is_compared(key) or key in _PLACEMENT


def read(name: bytes) -> Attributes:
    status = os.lstat(name)
    return Attributes(
        mode=status.st_mode,
        uid=status.st_uid,
        gid=status.st_gid,
        size=status.st_size,
        device=status.st_rdev,
        times_ns=(status.st_atime_ns, status.st_mtime_ns),
        link_target=os.readlink(name) if stat.S_ISLNK(status.st_mode) else b"",
        extended={key: attribute(name, key) for key in keys(name) if key.isprintable()},
    )


def keys(name: bytes) -> list[str]:
    return os.listxattr(name, follow_symlinks=False)


def write(name: bytes, wanted: Attributes) -> None:
    """Give a copy the attributes that all copies share. A new owner clears some of the others."""
    os.chown(name, wanted.uid, wanted.gid, follow_symlinks=False)
    remove(name, (key for key in keys(name) if _is_shared(key) and key not in wanted.extended))
    for key in filter(_is_shared, wanted.extended):
        os.setxattr(name, key, wanted.extended[key], follow_symlinks=False)
    if not stat.S_ISLNK(wanted.mode):
        set_mode(name, stat.S_IMODE(wanted.mode))


def write_new(name: bytes, wanted: Attributes, *, stale: bool) -> None:
    """Give a new copy its attributes. A `stale` fragment gets no version, so it is healed."""
    write(name, wanted)
    for key, value in wanted.extended.items():
        if key.startswith(_OF_NEW_COPIES) or (key in _VERSIONS and not stale):
            os.setxattr(name, key, value, follow_symlinks=False)
    os.utime(name, ns=wanted.times_ns, follow_symlinks=False)


def remove(name: bytes, unwanted: Iterable[str]) -> None:
    for key in list(unwanted):
        try:
            os.removexattr(name, key, follow_symlinks=False)
        except OSError as error:
            if error.errno != errno.ENODATA:
                raise


def set_mode(name: bytes, mode: int) -> None:
    """Change a file's mode, without following a symbolic link that a client has put in its place."""
    descriptor = os.open(name, os.O_PATH | os.O_NOFOLLOW)
    try:
        os.chmod(f"/proc/self/fd/{descriptor}", mode)
    finally:
        os.close(descriptor)
