"""Provides the files and the mount that `gluster volume quota VOLUME list` uses directly.

At paths that are compiled into it, `gluster` expects the list of directories with limits, quotad's
pid file and a mount of the volume. If it is given paths, it reads their limits from the mount.
Otherwise it queries quotad for each directory.
"""

import asyncio
import os
from pathlib import Path

import structlog

from gd2raft.core import model
from gd2raft.core.glusterd.workdir import WORKDIR
from gd2raft.durable_files import write_atomically
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.quota import conf_file as quota_conf
from gd2raft.features.quota.quotad import RemoteVolumes
from gd2raft.features.quota.records import QuotaLimit
from gd2raft.features.quota.usage import CLIENT_PID
from gd2raft.mount_table import is_mounted
from gd2raft.process.mount import MountFailed

RUN = Path("/var/run/gluster")
MOUNT_S, READ_S, POLL_S = 12.0, 30.0, 0.02
START_S, RECONNECT_S = 15.0, 3.5
"""`gluster` retries its connection to quotad every 3 s and fails if it queries before that."""

log = structlog.get_logger("gluster-cli")


class QuotaList:
    def __init__(self, context: FeatureContext) -> None:
        self._remote = context.instance(RemoteVolumes)
        self._starting = asyncio.Lock()
        self._mounts = context.mounts
        self._quotad = context.mounts.rundir / "gluster" / "quotad" / "quotad.pid"
        self._held: dict[str, asyncio.Task[None]] = {}
        self._writing = asyncio.Lock()

    def link(self) -> None:
        """Link quotad's pid file to the place where `gluster` looks for it.

        `gluster` contacts quotad only if the file exists when it starts. The file therefore exists,
        empty, even while quotad is not running.
        """
        place = RUN / "quotad" / "quotad.pid"
        try:
            place.parent.mkdir(parents=True, exist_ok=True)
            self._quotad.parent.mkdir(parents=True, exist_ok=True)
            self._quotad.touch()
            if place.is_symlink() or (place.exists() and not place.read_bytes()):
                place.unlink()
            if not place.exists():  # Otherwise the file belongs to a glusterd.
                place.symlink_to(self._quotad)
        except OSError as error:
            log.warning(
                "cannot link quotad's pid file, so `gluster volume quota ... list` will fail; "
                "use `gd2 volume quota VOLUME list` instead",
                cause=str(error),
            )

    async def await_quotad(self, volume: model.Volume) -> None:
        """Wait until quotad serves the volume. Raises OSError.

        On a peer without a brick of the volume, the first listing starts quotad.
        """
        async with self._starting:
            if await self._remote.serve(volume, START_S):
                await asyncio.sleep(RECONNECT_S)

    async def prepare(self, volume: str, limits: list[QuotaLimit]) -> None:
        """Write quota.conf and mount the volume, after any previous mount has gone.

        Every `gluster` process unmounts and removes the same directory. It complains if the
        directory is not mounted, even when it has read nothing there. Raises MountFailed or
        OSError.
        """
        async with self._writing:
            await asyncio.to_thread(write, Path(WORKDIR) / "vols" / volume / "quota.conf", limits)
        while (last := self._held.get(volume)) is not None:
            await asyncio.wait([last])
        mounted = asyncio.get_running_loop().create_future()
        directory = RUN.resolve() / f"{volume}_quota_list"
        self._held[volume] = asyncio.create_task(self._hold(volume, directory, mounted))
        await asyncio.shield(mounted)

    async def _hold(self, volume: str, directory: Path, mounted: asyncio.Future[None]) -> None:
        """Keep the volume mounted until `gluster` unmounts it, or for at most READ_S."""
        try:
            if is_mounted(directory):  # An earlier daemon left it mounted.
                mounted.set_result(None)
                return
            async with self._mounts.mounted(
                volume, client_pid=CLIENT_PID, timeout_s=MOUNT_S, directory=directory
            ):
                mounted.set_result(None)
                for _ in range(int(READ_S / POLL_S)):
                    if directory.name not in os.listdir(directory.parent):
                        break
                    await asyncio.sleep(POLL_S)
        except (MountFailed, OSError) as error:
            if not mounted.done():
                mounted.set_exception(error)
        finally:
            del self._held[volume]


def write(path: Path, limits: list[QuotaLimit]) -> None:
    write_atomically(path, quota_conf.HEADER + b"".join(quota_conf.entries(limits)))


async def _link_pid_file(context: FeatureContext) -> None:
    if context.has_glusterd_socket:
        context.instance(QuotaList).link()


CONTROLLER = Controller(name="quotad pid file", reconcile=_link_pid_file, needs_current_state=False)
