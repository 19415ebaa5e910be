"""Mark the good copies as heal sources before an empty brick replaces another.

AFR supports this through an extended attribute, set on the root of a mount that has the special
replace-brick client pid. Under its own locks, AFR then marks the root of every good copy with
"entries, metadata and data pending for <volume>-client-<index>". The self-heal daemon finds that
mark and fills the brick directory by directory.

The mark refers to the client index, which the new brick inherits, so it is in place before any
client learns of the new brick. An undone step may leave the mark behind. Self-heal then compares
the old brick with the others once and clears the mark.

In a disperse set, version counters reveal what is missing. But the self-heal daemon looks at the
root only when it sees a brick connect, and it can miss that. Changing the root while the brick is
offline puts the root into the heal index, where health sees it too.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
from pathlib import Path

from gd2raft.commands.step_kinds import MARK_PENDING_HEAL, MarkPendingHeal
from gd2raft.gluster import pending_marks
from gd2raft.steps import brick_contents
from gd2raft.steps.step import Facts, StepCode, StepContext, StepFailed
from gd2raft.steps.threads import in_thread

REPLACED = "trusted.replace-brick"
TOUCHED = "trusted.gd2raft.new-brick"
CLIENT_PID = -12
"""The special client pid for adding or replacing bricks.

AFR rejects REPLACED from any other client (observed with GlusterFS 10.3).
"""
CONNECT_S = 20.0
POLL_S = 0.1


async def do(context: StepContext, arguments: MarkPendingHeal) -> Facts:
    async with context.mounted(arguments.volume, CLIENT_PID, CONNECT_S) as root:
        await _others_serve(root, arguments)
        if arguments.replicate:
            await in_thread(_mark, root, arguments)
        else:
            await in_thread(_touch, root)
    return {}


async def undo(context: StepContext, arguments: MarkPendingHeal) -> Facts:
    await in_thread(pending_marks.unmark_empty, arguments.path)
    return {}


async def _others_serve(root: Path, arguments: MarkPendingHeal) -> None:
    """Wait until enough other bricks of the set are connected to heal the new one.

    Otherwise data that only the old brick has would be lost.
    """
    found = 0
    try:
        async with asyncio.timeout(CONNECT_S):
            while True:
                found = await asyncio.to_thread(_connected, root, arguments)
                if found >= arguments.others_min:
                    return
                await asyncio.sleep(POLL_S)
    except TimeoutError:
        raise StepFailed(
            f"{found} of the other bricks of {arguments.subvolume} are online, and healing the "
            f"new brick requires {arguments.others_min}",
            hint=f"bring the other bricks online first; see: gd2 volume status {arguments.volume}",
        ) from None


def _connected(root: Path, arguments: MarkPendingHeal) -> int:
    return sum(
        _is_connected(root / ".meta/graphs/active" / f"{arguments.volume}-client-{i}" / "private")
        for i in arguments.others
    )


def _is_connected(private: Path) -> bool:
    try:
        return "connected = 1" in private.read_text().splitlines()
    except OSError:
        return False


def _touch(root: Path) -> None:
    # A read-only volume refuses this, and then depends on the self-heal daemon alone.
    with contextlib.suppress(OSError):
        os.setxattr(root, TOUCHED, b"1")
        os.removexattr(root, TOUCHED)


def _mark(root: Path, arguments: MarkPendingHeal) -> None:
    try:
        # A dirty root makes AFR merge the directories, which would bring deleted files back.
        if not brick_contents.user_entry(arguments.path):
            pending_marks.mark_empty(arguments.path)
        os.setxattr(root, REPLACED, f"{arguments.volume}-client-{arguments.index}\0".encode())
    except OSError as error:
        raise StepFailed(
            f"could not mark the other bricks of {arguments.subvolume} as heal sources for "
            f"{arguments.path}: {error.strerror}",
            hint=f"check that they are online: gd2 volume status {arguments.volume}",
        ) from error


STEP = StepCode(MARK_PENDING_HEAL, do, undo)
