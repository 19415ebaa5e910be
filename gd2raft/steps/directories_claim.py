"""directories.claim: make a volume's only set the authority for the attributes of its directories.

The distribute xlator marks one set as the source of each directory's owner and mode. While a volume
has only one set, the xlator is bypassed and sets no marks. When a second set arrives, a client
creates each directory there without a mark. Its next lookup finds no source, and gives the
directory the mode 000 and the owner root on every brick. GlusterFS 10 and 11 both have this fault.

A mark has no effect while there is one set, so the step needs no undo.
"""

from __future__ import annotations

import contextlib
import os

from gd2raft.commands.step_kinds import CLAIM_DIRECTORIES, ClaimDirectories
from gd2raft.steps.brick_paths import explained, volume_id_of
from gd2raft.steps.step import Facts, StepCode, StepContext, nothing_to_undo
from gd2raft.steps.threads import in_thread

MARK, NOTHING_PENDING = "trusted.glusterfs.dht.mds", bytes(4)
INTERNAL = ".glusterfs"
BATCH = 100
"""The step can be cancelled after this many directories."""


async def do(context: StepContext, arguments: ClaimDirectories) -> Facts:
    with explained(arguments.path):
        pending = await in_thread(_top_directories, arguments.path)
        while pending:
            await in_thread(_claim_some, pending)
    return {}


def _top_directories(brick: str) -> list[str]:
    """Return the directories in the brick's root, or none if its disk is lost."""
    if volume_id_of(brick) is None:
        return []
    return [path for path in _subdirectories(brick) if not _is_internal(path)]


def _claim_some(pending: list[str]) -> None:
    """Mark some of the directories, and replace them in the list with their subdirectories."""
    for _ in range(BATCH):
        # Clients delete and rename directories meanwhile.
        with contextlib.suppress(FileNotFoundError, NotADirectoryError):
            path = pending.pop()
            with contextlib.suppress(FileExistsError):
                os.setxattr(path, MARK, NOTHING_PENDING, os.XATTR_CREATE, follow_symlinks=False)
            pending += _subdirectories(path)
        if not pending:
            return


def _is_internal(path: str) -> bool:
    name = os.path.basename(path)
    return name == INTERNAL or name.startswith(f"{INTERNAL}-anonymous-inode-")


def _subdirectories(path: str) -> list[str]:
    with os.scandir(path) as entries:
        return [entry.path for entry in entries if entry.is_dir(follow_symlinks=False)]


STEP = StepCode(CLAIM_DIRECTORIES, do, nothing_to_undo)
