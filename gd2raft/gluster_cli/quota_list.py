"""What `gluster volume quota V list` reads by itself, in places that are compiled into it: which
directories have limits, whether quotad runs, and the volume, mounted.

With paths it reads their limits in the mount; without, it asks quotad about each directory.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Awaitable, Callable
from pathlib import Path

import structlog

from gd2raft.core import model, quota_conf
from gd2raft.core.quotas import QuotaLimit
from gd2raft.mount_table import is_mounted
from gd2raft.process.mount import MountFailed, MountPlace

RUN = Path("/var/run/gluster")
WORKDIR = "/var/lib/glusterd"
"""Where scripts look for glusterd's files (hooks, groups), and `gluster` for quota.conf."""
CLIENT_PID = -5
"""What glusterfs calls a client that may read limits."""
MOUNT_S, READ_S, POLL_S = 12.0, 30.0, 0.02
START_S, RECONNECT_S = 15.0, 3.5
"""`gluster` tries to connect to quotad every 3 s, and fails if it has to ask before it is connected."""

Serve = Callable[[model.Volume, float], Awaitable[bool]]

log = structlog.get_logger("gluster-cli")


class QuotaList:
    """`quotad`: pid file of this peer's. `serve`: Reconciler.serve_quota."""

    def __init__(self, mounts: MountPlace, quotad: Path, serve: Serve) -> None:
        self._serve = serve
        self._starting = asyncio.Lock()
        self._mounts = mounts
        self._quotad = quotad
        self._held: dict[str, asyncio.Task[None]] = {}
        self._writing = asyncio.Lock()

    def link(self) -> None:
        """`gluster` talks to quotad only if it finds this file when it starts. So it is there,
        empty, while quotad doesn't run."""
        place = RUN / "quotad" / "quotad.pid"
        try:
            place.parent.mkdir(parents=True, exist_ok=True)
            self._quotad.parent.mkdir(parents=True, exist_ok=True)
            self._quotad.touch()
            if place.is_symlink() or (place.exists() and not place.read_bytes()):
                place.unlink()
            if not place.exists():  # else it is a glusterd's
                place.symlink_to(self._quotad)
        except OSError as error:
            log.warning("`gluster volume quota ... list` won't find quotad", cause=str(error))

    async def await_quotad(self, volume: model.Volume) -> None:
        """On a peer without a brick of the volume, the first list starts one. Raises OSError."""
        async with self._starting:
            if await self._serve(volume, START_S):
                await asyncio.sleep(RECONNECT_S)

    async def prepare(self, volume: str, limits: list[QuotaLimit]) -> None:
        """When the last mount is gone: each `gluster` unmounts the one folder and removes it, and
        complains if it isn't mounted, even when it has read nothing there.

        Raises MountFailed, OSError."""
        async with self._writing:
            await asyncio.to_thread(write, Path(WORKDIR) / "vols" / volume / "quota.conf", limits)
        while (last := self._held.get(volume)) is not None:
            await asyncio.wait([last])
        mounted = asyncio.get_running_loop().create_future()
        folder = RUN.resolve() / f"{volume}_quota_list"
        self._held[volume] = asyncio.create_task(self._hold(volume, folder, mounted))
        await asyncio.shield(mounted)

    async def _hold(self, volume: str, folder: Path, mounted: asyncio.Future[None]) -> None:
        """Until `gluster` has unmounted it; not for ever if it never does."""
        try:
            if is_mounted(folder):  # by an earlier daemon
                mounted.set_result(None)
                return
            async with self._mounts.mounted(
                volume, client_pid=CLIENT_PID, timeout_s=MOUNT_S, folder=folder
            ):
                mounted.set_result(None)
                for _ in range(int(READ_S / POLL_S)):
                    if folder.name not in os.listdir(folder.parent):
                        break
                    await asyncio.sleep(POLL_S)
        except (MountFailed, OSError) as error:
            if not mounted.done():
                mounted.set_exception(error)
        finally:
            del self._held[volume]


def write(path: Path, limits: list[QuotaLimit]) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    new = path.with_suffix(".new")
    new.write_bytes(quota_conf.HEADER + b"".join(quota_conf.entries(limits)))
    os.replace(new, path)
