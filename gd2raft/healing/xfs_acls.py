"""Lets self-heal copy a file with an ACL in a dispersed set that mixes XFS with other file systems.

XFS shows each ACL a second time, in an attribute of its own. Self-heal needs enough fragments whose
attributes are all equal, so it fails on such a file for ever. Other file systems give that attribute
no meaning, and can therefore store what XFS would show.
"""

import contextlib
import os
import struct
from collections.abc import Collection

from gd2raft import mount_table
from gd2raft.brick import heal_index
from gd2raft.brick.tree import attribute
from gd2raft.core import model
from gd2raft.core.copies.heal_progress import Progress
from gd2raft.core.wording import counted
from gd2raft.feature_context import FeatureContext
from gd2raft.healing import assistance

FAILED_PASSES = 2
"""A file that heals anyway is left alone, because nothing updates the attribute later."""
COPIES = {
    "system.posix_acl_access": "trusted.SGI_ACL_FILE",
    "system.posix_acl_default": "trusted.SGI_ACL_DEFAULT",
}
_VERSION_BYTES = 4


async def unblock(
    context: FeatureContext, volume: model.Volume, brick: model.Brick, progress: Progress
) -> None:
    """Update XFS's attribute of the files on which self-heal keeps failing. Raises OSError."""
    failing = [gfid for gfid, count in progress.passes.items() if count >= FAILED_PASSES]
    if volume.kind != "disperse" or not failing:
        return
    if count := await context.disks.run(brick.path, _update, brick.path, failing):
        files = counted(count, "file")
        assistance.record(context, volume, brick, f"added XFS's form of the ACLs of {files}")


def _update(brick: str, gfids: Collection[str]) -> int:
    """Return the number of files that have changed."""
    mount = mount_table.holding(mount_table.mounts(), os.path.realpath(brick))
    if mount.fstype == "xfs":
        return 0  # There, writing the attribute could undo a client's change of the ACL.
    changed = set()
    for gfid in gfids:
        with contextlib.suppress(OSError):  # It has been deleted, or is a symbolic link.
            file = heal_index.file_of(brick, gfid)
            for name, copy in COPIES.items():
                wanted = as_in_xfs(attribute(file, name))
                if attribute(file, copy) == wanted:
                    continue
                if wanted:
                    os.setxattr(file, copy, wanted, follow_symlinks=False)
                else:
                    os.removexattr(file, copy, follow_symlinks=False)
                changed.add(gfid)
    return len(changed)


def as_in_xfs(acl: bytes) -> bytes:
    """Convert an ACL from the kernel's format to that of XFS. No ACL is b"" in both.

    >>> as_in_xfs(bytes.fromhex("02000000 0200 0600 b80b0000")).hex(" ", 4)
    '00000001 00000002 00000bb8 00060000'
    """
    entries = []
    for tag, permissions, owner in struct.iter_unpack("<HHI", acl[_VERSION_BYTES:]):
        entries.append(struct.pack(">IIHxx", tag, owner, permissions))
    return struct.pack(">I", len(entries)) + b"".join(entries) if entries else b""
