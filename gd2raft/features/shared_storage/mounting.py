"""Keeps the shared storage volume mounted on this peer.

The mount's client is not supervised like a service, because a mount may already be there: glusterd
leaves one behind at a takeover, and its line in /etc/fstab makes one at each boot. A note beside the
mount point names the mounted volume, and marks the mount as ours to remove.
"""

import asyncio
import os
import re
from pathlib import Path

from gd2raft import mount_table
from gd2raft.core import model
from gd2raft.core.plan import Arguments
from gd2raft.core.volumes.shared_storage import NAME
from gd2raft.devices import mounts, run_command
from gd2raft.durable_files import write_durably
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.shared_storage import commands
from gd2raft.features.shared_storage.commands import MOUNT_POINT
from gd2raft.mount_table import is_mounted
from gd2raft.process import log_errors
from gd2raft.process.disk_calls import DISKS
from gd2raft.process.mount import MountFailed
from gd2raft.steps.step import Facts, StepCode, StepContext, StepFailed
from gd2raft.tasks import loop_time

NOTE = Path(f"{MOUNT_POINT}.volume-id")
FSTAB = Path("/etc/fstab")
FSTAB_LINE = re.compile(rf"^[^#\s]+:/{NAME}[ \t]+(/var)?{MOUNT_POINT}/?[ \t].*\n?".encode(), re.M)
MOUNT_S, CHECK_EVERY_S, RETRY_S = 25.0, 10.0, 2.0
REMOUNT_S = 15.0
QUIET_FAILURES = 10
"""After a boot, the first attempts fail until enough bricks run. Later failures are reported."""


class SharedMount:
    def __init__(self, context: FeatureContext) -> None:
        self.failures = 0
        self._context = context
        self._lock = asyncio.Lock()
        self._client: Path | None = None

    async def follow(self, *, remount: bool = False) -> None:
        """Mount or unmount as the state requires. Raises MountFailed."""
        if not self._context.has_glusterd_socket:
            return
        async with self._lock:
            view = self._context.view()
            try:
                if volume := commands.wanted_volume(view):
                    await self._keep_mounted(volume, remount)
                elif self._context.current and NOTE.exists():
                    await _unmount()
                    if not commands.is_enabled(view):
                        await asyncio.to_thread(_remove_from_fstab)
                    await asyncio.to_thread(NOTE.unlink)
            except (OSError, run_command.ProvisionFailed) as error:
                raise MountFailed(
                    f"cannot mount or unmount {MOUNT_POINT}: {error}; fix that, and the daemon "
                    "retries automatically"
                ) from error

    async def _keep_mounted(self, volume: model.Volume, remount: bool) -> None:
        noted = NOTE.read_text() if NOTE.exists() else ""
        found = [mount for mount in mount_table.mounts() if mount.point == MOUNT_POINT]
        is_right = bool(found) and noted in ("", volume.id) and not remount
        if is_right and await DISKS.run(MOUNT_POINT, self._client_runs):
            await mounts.restrict(found)
        else:
            await _unmount()
            await self._mount(volume)
        if noted != volume.id:
            await asyncio.to_thread(NOTE.write_text, volume.id)

    def _client_runs(self) -> bool:
        """Look for the process, because the mount fails in the same way while its bricks are down."""
        if self._client is None or not _is_client(self._client):
            self._client = next(filter(_is_client, Path("/proc").glob("[0-9]*")), None)
        return self._client is not None

    async def _mount(self, volume: model.Volume) -> None:
        place = self._context.mounts
        log_file = str(place.logdir / f"{NAME}-mount.log")
        offset = log_errors.size_of(log_file)
        await asyncio.to_thread(Path(MOUNT_POINT).mkdir, parents=True, exist_ok=True)
        command = place.command(f"/{volume.name}", log_file, ["--process-name=fuse"])
        try:
            await run_command.run([*command, MOUNT_POINT], MOUNT_S)
        except run_command.ProvisionFailed as error:
            await _unmount()
            why = log_errors.errors_since(log_file, offset) or error
            raise MountFailed(
                f"cannot mount {NAME} at {MOUNT_POINT}: {why}; check its bricks with `gd2 volume "
                f"status {NAME}`"
            ) from error


def _is_client(process: Path) -> bool:
    try:
        if not (process / "comm").read_bytes().startswith(b"glusterfs"):
            return False
        return (process / "cmdline").read_bytes().rstrip(b"/\0").endswith(MOUNT_POINT.encode())
    except OSError:
        return False


async def _unmount() -> None:
    while is_mounted(MOUNT_POINT):
        await run_command.run(["umount", "--lazy", "--no-canonicalize", MOUNT_POINT])


def _remove_from_fstab() -> None:
    """Remove the line that glusterd's hook script added before a takeover."""
    if FSTAB.exists() and FSTAB_LINE.search(text := FSTAB.read_bytes()):
        write_durably(FSTAB.resolve(), FSTAB_LINE.sub(b"", text), FSTAB.stat().st_mode & 0o777)


async def _reconcile(context: FeatureContext) -> float | None:
    mount = context.instance(SharedMount)
    try:
        await mount.follow()
    except MountFailed:
        mount.failures += 1
        if mount.failures > QUIET_FAILURES:
            raise
        return RETRY_S
    mount.failures = 0
    return CHECK_EVERY_S if commands.is_enabled(context.view()) else None


async def _follow(context: StepContext, arguments: Arguments) -> Facts:
    try:
        await context.features.instance(SharedMount).follow()
    except MountFailed as error:
        raise StepFailed(str(error)) from error
    return {}


async def _remount(context: StepContext, arguments: Arguments) -> Facts:
    """Mount until the mount works. A brick that lacks the new password yet makes the client exit."""
    deadline = loop_time() + REMOUNT_S
    while context.features.has_glusterd_socket:
        try:
            await context.features.instance(SharedMount).follow(remount=True)
            await DISKS.run(MOUNT_POINT, os.statvfs, MOUNT_POINT, timeout_s=MOUNT_S)
            if is_mounted(MOUNT_POINT):
                break
            why = "the bricks refuse the new password"
        except (MountFailed, OSError) as error:
            why = str(error)
        if loop_time() > deadline:
            hint = f"check its bricks with `gd2 volume status {NAME}`"
            raise StepFailed(f"{MOUNT_POINT} does not work: {why}", hint=hint)
        await asyncio.sleep(RETRY_S)
    return {}


STEPS = (StepCode(commands.FOLLOW_MOUNT, _follow), StepCode(commands.REMOUNT, _remount))
CONTROLLER = Controller(
    name="shared storage mount",
    reconcile=_reconcile,
    watches=(model.GLOBAL_OPTIONS, model.volume_key(NAME)),
    needs_current_state=False,  # Like a brick, the mount does not depend on the voters' quorum.
)
