"""Reads and sets the owner, the mode and the users' attributes of a brick's root. This blocks.

The functions raise OSError.
"""

import os
import stat
from collections.abc import Mapping

import msgspec

from gd2raft.brick import marks
from gd2raft.brick.shared_attributes import is_compared
from gd2raft.brick.tree import attribute
from gd2raft.core.copies.entries import DIRTY, METADATA


class Root(msgspec.Struct, frozen=True):
    """`values` holds the extended attributes in hex, including the ACLs.

    `accused` names the replicas that have missed a change of these attributes, and `version` counts
    such changes on a fragment.
    """

    uid: int
    gid: int
    mode: int
    values: dict[str, str] = {}
    accused: tuple[str, ...] = ()
    version: int = 0


def read(brick: str) -> Root:
    path = os.path.realpath(brick)
    status = os.stat(path)
    pending = marks.read(path)
    return Root(
        uid=status.st_uid,
        gid=status.st_gid,
        mode=stat.S_IMODE(status.st_mode),
        values={key: attribute(path, key).hex() for key in filter(is_compared, os.listxattr(path))},
        accused=tuple(name for name in pending if name != DIRTY and pending[name][METADATA]),
        version=marks.fragment_version(path)[1],
    )


def write(brick: str, root: Root) -> None:
    """Make the brick's root equal to `root`, apart from the marks for self-heal."""
    for key in filter(is_compared, os.listxattr(brick)):
        if key not in root.values:
            os.removexattr(brick, key)
    os.chown(brick, root.uid, root.gid)
    for key, value in root.values.items():
        os.setxattr(brick, key, bytes.fromhex(value))
    os.chmod(brick, root.mode)  # This comes last, because setting an ACL changes the mode.


def current(by_pending_name: Mapping[str, Root]) -> Root:
    """Return a root of one set that has missed no change, as far as the others know."""
    accused = {name for root in by_pending_name.values() for name in root.accused}

    def rank(name: str) -> tuple[bool, int]:
        return name not in accused, by_pending_name[name].version

    return by_pending_name[max(by_pending_name, key=rank)]
