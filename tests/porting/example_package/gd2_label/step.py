"""Writes the label on a brick, and restores the previous label if the command is undone."""

import errno
import os
import uuid

import msgspec

from gd2_label.command import LABEL_BRICK, LabelBrick
from gd2raft.steps import brick_paths, notes
from gd2raft.steps.step import DiskAway, Facts, StepCode, StepContext, StepFailed
from gd2raft.steps.threads import in_thread

XATTR = "trusted.gd2.label"


class Before(msgspec.Struct, frozen=True):
    label: str


async def do(context: StepContext, arguments: LabelBrick) -> Facts:
    await in_thread(_label, context, arguments)
    return {}


async def undo(context: StepContext, arguments: LabelBrick) -> Facts:
    await in_thread(_restore, context, arguments)
    return {}


def _label(context: StepContext, arguments: LabelBrick) -> None:
    _check_mounted(arguments)
    notes.write(context, arguments.path, Before(read_label(arguments.path)))
    try:
        os.setxattr(arguments.path, XATTR, arguments.label.encode())
    except OSError as error:
        message = f"cannot label {arguments.path}: {error.strerror}"
        raise StepFailed(message, hint="check that its disk is writable") from error


def _restore(context: StepContext, arguments: LabelBrick) -> None:
    if (before := notes.read(context, arguments.path, Before)) is None:
        return
    _check_mounted(arguments)
    if before.label:
        os.setxattr(arguments.path, XATTR, before.label.encode())
    elif read_label(arguments.path):
        os.removexattr(arguments.path, XATTR)
    notes.remove(context, arguments.path)


def _check_mounted(arguments: LabelBrick) -> None:
    if brick_paths.volume_id_of(arguments.path) != uuid.UUID(arguments.volume_id).bytes:
        raise DiskAway(f"{arguments.path} is not a brick of this volume", hint="mount its disk")


def read_label(path: str) -> str:
    try:
        return os.getxattr(path, XATTR).decode(errors="replace")
    except OSError as error:
        if error.errno == errno.ENODATA:
            return ""
        raise


STEP = StepCode(LABEL_BRICK, do, undo)
