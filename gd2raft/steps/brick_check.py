"""brick.check: verify that a directory is this volume's brick and that clients can use it."""

import contextlib
import os
import uuid
from collections.abc import Iterable, Mapping

from gd2raft.commands.step_kinds import CHECK_BRICK, CheckBrick
from gd2raft.core.options import options
from gd2raft.gluster import tls_files, user_xlators
from gd2raft.process import disk_errors
from gd2raft.process.disk_calls import DISKS
from gd2raft.steps import brick_contents, brick_identity, brick_paths
from gd2raft.steps.step import (
    Facts,
    StepCode,
    StepContext,
    StepFailed,
    StepRefused,
    nothing_to_undo,
)
from gd2raft.steps.threads import in_thread

FORCED_S = 2.0
MOUNT_S = 15.0
MOUNTED = "check that its disk is mounted."
ON_DEVICE = (
    "The brick is on a device. If the device's disk is present, restarting that peer's daemon "
    "mounts it."
)
LOST_WITH_PEER = (
    "If the disk is lost too, add force to recreate and heal the bricks that have other copies. "
    "A brick of a distribute volume has no copy, and then stays offline. If you join with a token, "
    "add force to a new `gd2 peer invite`."
)


def exchanged(volume: str) -> str:
    """Return the advice for a brick whose disk was replaced with an empty one."""
    return (
        f"If the disk was replaced with an empty one, run `gd2 volume start {volume} force`, "
        "which starts the other bricks and fails for this one. Then run `gd2 volume reset-brick "
        f"{volume} PEER:/path start` and commit the reset. In a volume without copies the brick's "
        "files are lost, so add another directory with add-brick and remove this brick with "
        "force."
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
            await context.storage.await_mount(arguments.path, MOUNT_S)
        if volume is not None and not replacing:
            await brick_identity.check_may_start(context, volume, arguments.path)
        await in_thread(_check, arguments, advice)
        # With pool certificates, the daemon creates the files.
        if volume is not None and not volume.tls:
            await in_thread(_check_tls, volume.options)
        if volume is not None and (xlators := options.user_xlators(volume.options)):
            await in_thread(_check_xlators, volume.name, xlators)
        return {}
    with contextlib.suppress(TimeoutError):  # A hung disk must not keep the other bricks down.
        await DISKS.run(arguments.path, _check_mark, arguments, timeout_s=FORCED_S)
    return {}


def _check_mark(arguments: CheckBrick) -> bytes | None:
    """Return the brick's volume-id mark, or raise StepFailed if it belongs to another volume."""
    path = arguments.path
    found = brick_paths.volume_id_of(path)
    if found is not None and found != uuid.UUID(arguments.volume_id).bytes:
        raise StepRefused(
            f"brick {path} belongs to another volume "
            f"({uuid.UUID(bytes=found) if len(found) == 16 else found.hex()}), "
            f"not to {arguments.volume}",
            hint="check that the right disk is mounted; even force does not start this brick",
        )
    return found


def _check(arguments: CheckBrick, advice: str) -> None:
    path = arguments.path
    if failure := disk_errors.failure_of(path):
        raise StepFailed(
            f"the disk of brick {path} of volume {arguments.volume} has failed: {failure}",
            hint="repair its file system, or add force to continue without it and then move the "
            "brick with replace-brick",
        )
    found = _check_mark(arguments)
    if not os.path.isdir(path):
        what = "is not a directory" if os.path.lexists(path) else "does not exist"
        raise StepRefused(
            f"brick {path} of volume {arguments.volume} {what}",
            hint=f"{MOUNTED} {advice}",
        )
    if found is None:
        raise StepRefused(
            f"brick {path} has no mark of volume {arguments.volume}: its directory lacks the "
            f"extended attribute {brick_paths.VOLUME_ID}",
            hint=f"{MOUNTED} {advice}",
        )
    with brick_paths.explained(path):
        brick_contents.make_indices(path)


def _check_tls(options: Mapping[str, str]) -> None:
    if trouble := tls_files.trouble(options):
        raise StepRefused(
            f"this peer cannot use TLS, so no client could use the volume: {trouble}",
            hint="install the TLS files, with unexpired certificates, on every peer and client, "
            "or turn client.ssl and server.ssl off; use force to start the bricks anyway",
        )


def _check_xlators(volume: str, names: Iterable[str]) -> None:
    if trouble := user_xlators.trouble(names):
        raise StepRefused(
            trouble,
            hint=f"install the xlator, or remove its option with: gd2 volume reset {volume} OPTION",
        )


STEP = StepCode(CHECK_BRICK, do, nothing_to_undo)
