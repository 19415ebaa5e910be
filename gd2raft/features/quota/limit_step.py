"""quota.limit: set or remove the quota limit of a directory.

The limit is an extended attribute. It is set through a mount, so that every brick receives it,
using a client pid that the quota xlator trusts with its attributes. The directory is addressed by
its gfid, so a concurrent rename is harmless.
"""

import errno
import os
from pathlib import Path

import msgspec

from gd2raft.features.quota import records as quotas
from gd2raft.features.quota.commands.common import PREFIX, USAGE, encoded
from gd2raft.features.quota.commands.step_kinds import SET_LIMIT, SetLimit
from gd2raft.features.quota.usage import CLIENT_PID, by_gfid
from gd2raft.steps import notes
from gd2raft.steps.step import DiskAway, Facts, StepCode, StepContext, StepFailed, StepRefused
from gd2raft.steps.threads import in_thread

MOUNT_S = 20.0


class Before(msgspec.Struct, frozen=True):
    """The previous limit in hex, or "" for none. `recorded` is the limit that the state had."""

    value: str
    recorded: str | None = None


async def do(context: StepContext, arguments: SetLimit) -> Facts:
    async with context.mounted(arguments.volume, CLIENT_PID, MOUNT_S, shared=True) as root:
        await in_thread(
            _set, context, arguments, by_gfid(root, arguments.gfid), _recorded(context, arguments)
        )
    return {}


async def undo(context: StepContext, arguments: SetLimit) -> Facts:
    before = await in_thread(notes.read, context, _what(arguments), Before)
    if before is None:
        return {}
    # If the recorded limit has changed, another peer set it while this undo was pending.
    if before.recorded in (None, _recorded(context, arguments)):
        await _set_back(context, arguments, before)
    await in_thread(notes.remove, context, _what(arguments))
    return {}


async def _set_back(context: StepContext, arguments: SetLimit, before: Before) -> None:
    """Restore the previous limit, or defer the undo if bricks are down.

    A stuck command would hold the volume's lock and block the commands that bring the bricks back.
    """
    try:
        async with context.mounted(arguments.volume, CLIENT_PID, MOUNT_S) as root:
            await in_thread(_restore, arguments, by_gfid(root, arguments.gfid), before)
    except (OSError, StepFailed) as error:
        why = error.strerror if isinstance(error, OSError) else error
        raise DiskAway(
            f"the previous quota limit of {arguments.path} could not be restored: {why}; check "
            "that the volume's bricks are online"
        ) from error


def _recorded(context: StepContext, arguments: SetLimit) -> str:
    limit = quotas.find(context.view(), arguments.volume, arguments.gfid)
    bound = limit and (limit.usage if arguments.name == USAGE else limit.objects)
    return encoded(bound) if bound else ""


def _set(context: StepContext, arguments: SetLimit, directory: Path, recorded: str) -> None:
    if not directory.is_dir():
        if arguments.gone:
            return
        raise StepRefused(
            f"{arguments.path} of volume {arguments.volume} no longer exists",
            hint="check whether the directory was just removed",
        )
    if arguments.gone:
        raise StepRefused(
            f"directory {arguments.path} has been renamed since its quota limit was set",
            hint=f"find its current path with: gd2 volume quota {arguments.volume} list",
        )
    try:
        notes.write(context, _what(arguments), Before(_read(directory, arguments.name), recorded))
        _write(directory, arguments.name, arguments.value)
    except OSError as error:
        raise StepFailed(
            f"the quota limit of {arguments.path} could not be set: {error.strerror}",
            hint=f"check that enough bricks are online: gd2 volume status {arguments.volume}",
        ) from error


def _restore(arguments: SetLimit, directory: Path, before: Before) -> None:
    if directory.is_dir():
        _write(directory, arguments.name, before.value)


def _read(directory: Path, name: str) -> str:
    try:
        return os.getxattr(directory, PREFIX + name).hex()
    except OSError as error:
        if error.errno == errno.ENODATA:
            return ""
        raise


def _write(directory: Path, name: str, value: str) -> None:
    if value:
        os.setxattr(directory, PREFIX + name, bytes.fromhex(value))
    elif _read(directory, name):
        os.removexattr(directory, PREFIX + name)


def _what(arguments: SetLimit) -> str:
    return f"{arguments.volume}/{arguments.gfid}/{arguments.name}"


STEP = StepCode(SET_LIMIT, do, undo)
