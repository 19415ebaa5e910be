"""brick.check: verify that a directory is this volume's brick and that clients can use it."""

from __future__ import annotations

import asyncio
import contextlib
import os
import uuid
from collections.abc import Iterable, Mapping

from gd2raft.commands.step_kinds import CHECK_BRICK, CheckBrick
from gd2raft.core.volumes import options
from gd2raft.gluster import tls_files, user_xlators
from gd2raft.steps import brick_paths
from gd2raft.steps.brick_prepare import INDICES
from gd2raft.steps.step import Facts, StepCode, StepContext, StepFailed, nothing_to_undo
from gd2raft.steps.threads import in_thread

FORCED_S = 2.0
MOUNTED = "is its disk mounted?"
ON_DEVICE = "It is on a device: with the device's disk there, a restart of that daemon mounts it."
LOST_WITH_PEER = (
    "If it is lost too, add force: bricks with copies are made anew and healed. A brick of a distribute "
    "volume has none: first gd2 volume remove-brick VOLUME PEER:/path force, or stop and delete that volume with force"
)


def exchanged(volume: str) -> str:
    """Return the advice for a brick whose disk was replaced with an empty one."""
    return (
        f"One that was exchanged for an empty one: gd2 volume start {volume} force (it starts the others, and fails for this one), "
        f"then gd2 volume reset-brick {volume} PEER:/path start, and commit. "
        "In a volume without copies its files are lost: add-brick another folder, and remove-brick this one with force"
    )


async def do(context: StepContext, arguments: CheckBrick) -> Facts:
    if not arguments.forced:
        volume = context.view().volume(arguments.volume)
        replacing = volume is not None and context.peer_id not in volume.peer_ids()
        advice = LOST_WITH_PEER if replacing else exchanged(arguments.volume)
        if volume is not None and any(
            b.device for b in volume.bricks() if b.path == arguments.path
        ):
            advice = f"{ON_DEVICE} {advice}"
        await in_thread(_check, arguments, advice)
        # With pool certificates, the daemon creates the files.
        if volume is not None and not volume.tls:
            await in_thread(_check_tls, volume.options)
        if volume is not None and (xlators := options.user_xlators(volume.options)):
            await in_thread(_check_xlators, volume.name, xlators)
        return {}
    with contextlib.suppress(TimeoutError):  # A hung disk must not keep the other bricks down.
        await asyncio.wait_for(asyncio.to_thread(_check_mark, arguments), FORCED_S)
    return {}


def _check_mark(arguments: CheckBrick) -> bytes | None:
    """Return the brick's volume-id mark, or raise StepFailed if it belongs to another volume."""
    path = arguments.path
    found = brick_paths.volume_id_of(path)
    if found is not None and found != uuid.UUID(arguments.volume_id).bytes:
        raise StepFailed(
            f"brick {path} belongs to another volume "
            f"({uuid.UUID(bytes=found) if len(found) == 16 else found.hex()}), "
            f"not to {arguments.volume}",
            hint="not even force starts it; is the right disk mounted?",
        )
    return found


def _check(arguments: CheckBrick, advice: str) -> None:
    path = arguments.path
    found = _check_mark(arguments)
    if not os.path.isdir(path):
        what = "is not a directory" if os.path.lexists(path) else "does not exist"
        raise StepFailed(
            f"brick {path} of volume {arguments.volume} {what}",
            hint=f"{MOUNTED} {advice}",
        )
    if found is None:
        raise StepFailed(
            f"brick {path} has no mark of volume {arguments.volume} ({brick_paths.VOLUME_ID})",
            hint=f"{MOUNTED} {advice}",
        )
    with brick_paths.explained(path):
        os.makedirs(os.path.join(path, INDICES), mode=0o700, exist_ok=True)


def _check_tls(options: Mapping[str, str]) -> None:
    if trouble := tls_files.trouble(options):
        raise StepFailed(
            f"this peer can't talk TLS, and so no client could use the volume: {trouble}",
            hint="every peer and client needs the files, with certificates that have not expired; or switch client.ssl and server.ssl off. force starts the bricks all the same",
        )


def _check_xlators(volume: str, names: Iterable[str]) -> None:
    if trouble := user_xlators.trouble(names):
        raise StepFailed(trouble, hint=f"install it, or: gd2 volume reset {volume} OPTION")


STEP = StepCode(CHECK_BRICK, do, nothing_to_undo)
