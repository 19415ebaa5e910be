"""Moves the brick of an earlier shared storage volume aside, so that the new one starts empty.

glusterd deletes that brick. We keep the most recent one, which also makes the step undoable.
"""

import os
import shutil

import msgspec

from gd2raft.core.plan import Arguments
from gd2raft.features.shared_storage.commands import BRICK, CLEAR_BRICK
from gd2raft.steps import brick_paths, notes
from gd2raft.steps.step import Facts, StepCode, StepContext, StepRefused
from gd2raft.steps.threads import in_thread

PREVIOUS = f"{BRICK}.previous"


class Before(msgspec.Struct, frozen=True):
    inode: int
    """The inode of the former brick, or 0. It tells that directory apart from the new brick."""


async def do(context: StepContext, arguments: Arguments) -> Facts:
    if not context.features.has_glusterd_socket:
        raise StepRefused(
            f"this daemon does not listen on glusterd's socket, so it may not use {BRICK}",
            hint="remove glusterdsocket from its configuration, and stop any glusterd there",
        )
    await in_thread(_move_aside, context)
    return {}


async def undo(context: StepContext, arguments: Arguments) -> Facts:
    await in_thread(_move_back, context)
    return {}


def _move_aside(context: StepContext) -> None:
    with brick_paths.explained(BRICK):
        notes.write(context, BRICK, Before(_inode(BRICK)))
        before = notes.read(context, BRICK, Before)
        if before and before.inode and before.inode == _inode(BRICK):
            shutil.rmtree(PREVIOUS, ignore_errors=True)
            os.rename(BRICK, PREVIOUS)


def _move_back(context: StepContext) -> None:
    before = notes.read(context, BRICK, Before)
    if before and before.inode and before.inode == _inode(PREVIOUS):
        with brick_paths.explained(BRICK):
            os.rename(PREVIOUS, BRICK)
    notes.remove(context, BRICK)


def _inode(path: str) -> int:
    return os.lstat(path).st_ino if os.path.lexists(path) else 0


STEP = StepCode(CLEAR_BRICK, do, undo)
