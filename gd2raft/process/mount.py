"""Mounts a volume temporarily with our own glusterfs process, for work that needs a client.

Mounts are in mounts/ inside the run directory. `forget_mounts` removes those that a killed daemon
left behind. This module must not depend on what a mount is used for.
"""

import asyncio
import contextlib
import os
import tempfile
from collections.abc import AsyncIterator, Callable, Sequence
from pathlib import Path

from gd2raft.core.model import Volume
from gd2raft.mount_table import is_mounted
from gd2raft.process import log_errors, mount_commands
from gd2raft.process.command_line import NO_LOG
from gd2raft.process.disk_calls import DISKS
from gd2raft.process.shared_mount import SharedMount

DIRECTORY = "mounts"
POLL_S = (0.001, 0.05)
"""The initial and maximum polling intervals. A mount takes about 15 ms."""
SHARED_S = 2.0
"""Time for which a shared mount accepts new users, such as successive commands of a script."""
UNCACHED = (
    "--attribute-timeout=0",
    "--entry-timeout=0",
    "--xlator-option=*-md-cache.pass-through=true",
    "--xlator-option=*-nl-cache.pass-through=true",
)
"""Disables caching, so that each user of a shared mount sees other clients' latest changes."""
ONE_THREAD = "--xlator-option=*-client-*.event-threads=1"
"""Makes a client start faster, which matters if it only reads a few attributes."""
END_BY_ITSELF_S, END_S = 1.0, 10.0
FUSE = "/dev/fuse"
REJECTED = (
    "if auth.reject lists this peer, remove it from the list, because it also blocks quota, "
    "self-heal and rebalance"
)


class MountFailed(Exception):
    """The volume could not be mounted. The message has the first errors from the client log."""

    def __init__(self, text: str, hint: str = "") -> None:
        super().__init__(text)
        self.hint = hint


class MountPlace:
    """Creates temporary mounts. `host` and `port` are those of the volfile server."""

    def __init__(self, *, host: str, port: int, rundir: Path, logdir: Path) -> None:
        self.host = host
        self.port = port
        self.rundir = rundir
        self.logdir = logdir
        self._shared: dict[SharedMount, tuple[Volume, int]] = {}

    def command(
        self,
        volfile_id: str,
        log_file: str | Path,
        options: Sequence[str] = (),
        *,
        private: bool = False,
    ) -> mount_commands.Words:
        """Return the command that mounts a volume from this volfile server, without the point."""
        return mount_commands.of_volume(
            self.host, self.port, volfile_id, log_file, options, private=private
        )

    def shared(
        self, volume: Volume, *, client_pid: int, timeout_s: float
    ) -> contextlib.AbstractAsyncContextManager[Path]:
        """Mount like `mounted`, but reuse a recent mount if the volume has not changed since."""
        for mount, made_for in self._shared.items():
            if mount.open and made_for == (volume, client_pid):
                return mount.used()
        fresh = self.mounted(
            volume.name, client_pid=client_pid, timeout_s=timeout_s, options=(*UNCACHED, ONE_THREAD)
        )
        mount = SharedMount(fresh, SHARED_S, self._shared.pop)
        self._shared[mount] = (volume, client_pid)
        return mount.used()

    @contextlib.asynccontextmanager
    async def mounted(
        self,
        volume: str,
        *,
        client_pid: int,
        timeout_s: float,
        volfile_id: str = "",
        directory: Path | None = None,
        options: Sequence[str] = (),
    ) -> AsyncIterator[Path]:
        """Mount the volume and yield its root. Raises MountFailed.

        `client_pid` is a negative number that tells GlusterFS's xlators which privileges the client
        has. `volfile_id` selects a graph other than the client graph. Only root can reach the mount,
        and files are also accessible by gfid under .gfid/.

        `directory` sets a fixed mount point, which other users may be able to reach. Such a mount is
        read-only and has no .gfid/, which would bypass the permissions of directories.
        """
        if not os.path.exists(FUSE):
            raise MountFailed(
                f"cannot mount volume {volume}: this machine has no {FUSE}",
                "run `modprobe fuse`; in a container, pass in the device (docker run --device "
                "/dev/fuse --cap-add SYS_ADMIN)",
            )
        path = str(self.logdir / f"{volume}-mount.log")
        log = path if await DISKS.run(self.logdir, log_errors.can_log, path) else NO_LOG
        private = directory is None
        if directory is None:
            directory = self._new_directory(volume)
        else:
            directory.mkdir(parents=True, exist_ok=True)
        offset = log_errors.size_of(log)
        access = "--aux-gfid-mount" if private else "--read-only"
        options = (*options, f"--client-pid={client_pid}", access, "--no-daemon")
        command = self.command(volfile_id or volume, log, options, private=private)
        process = await _start(command, directory)
        try:
            await _until_mounted(
                process, directory, volume, lambda: log_errors.errors_since(log, offset), timeout_s
            )
            yield directory
        finally:
            await asyncio.shield(_end(process, directory))

    def _new_directory(self, volume: str) -> Path:
        try:
            (self.rundir / DIRECTORY).mkdir(parents=True, exist_ok=True)
            # The mode of the mount point itself does not count, because the volume's root covers it.
            (self.rundir / DIRECTORY).chmod(0o700)
            return Path(tempfile.mkdtemp(prefix=f"{volume[:40]}-", dir=self.rundir / DIRECTORY))
        except OSError as error:
            raise MountFailed(
                f"cannot mount volume {volume} under {self.rundir}: {error.strerror}",
                "run `gd2 health` to find a disk that is full or read-only",
            ) from error


async def _start(command: Sequence[str], directory: Path) -> asyncio.subprocess.Process:
    nothing = asyncio.subprocess.DEVNULL
    try:
        return await asyncio.create_subprocess_exec(
            *command,
            str(directory),
            stdin=nothing,
            stdout=nothing,
            stderr=nothing,
            start_new_session=True,
        )
    except OSError as error:
        directory.rmdir()
        raise MountFailed(
            f"cannot start glusterfs: {error.strerror}; check that the GlusterFS client "
            "is installed"
        ) from error


async def _until_mounted(
    process: asyncio.subprocess.Process,
    directory: Path,
    volume: str,
    errors: Callable[[], str],
    timeout_s: float,
) -> None:
    """Wait until a lookup of the mount's root succeeds, which shows that the volume works."""
    last = "it is not mounted"
    pause_s = POLL_S[0]
    try:
        async with asyncio.timeout(timeout_s):
            while True:
                if process.returncode is not None:
                    why = errors() or "the glusterfs client exited"
                    hint = REJECTED if "Authentication failed" in why else ""
                    raise MountFailed(f"cannot mount volume {volume}: {why}", hint)
                if is_mounted(directory):
                    try:
                        await DISKS.run(directory, os.stat, directory)
                        return
                    except OSError as error:
                        last = error.strerror or str(error)
                await asyncio.sleep(pause_s)
                pause_s = min(1.1 * pause_s, POLL_S[1])
    except TimeoutError:
        raise MountFailed(
            f"the mount of volume {volume} was not ready within {timeout_s:g} s: {last}"
        ) from None


async def _end(process: asyncio.subprocess.Process, directory: Path) -> None:
    """Unmount, and signal the client only if it does not exit on its own.

    An immediate signal would race with its exit. asyncio then loses the exit code and logs a
    warning.
    """
    await _unmount(directory)
    for end, wait_s in ((None, END_BY_ITSELF_S), (process.terminate, END_S), (process.kill, END_S)):
        if process.returncode is not None:
            break
        if end is not None:
            with contextlib.suppress(ProcessLookupError):
                end()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(wait_s):
                await process.wait()
    with contextlib.suppress(OSError):
        directory.rmdir()


async def _unmount(directory: Path) -> None:
    nothing = asyncio.subprocess.DEVNULL
    with contextlib.suppress(OSError, TimeoutError):
        umount = await asyncio.create_subprocess_exec(
            "umount", "-l", str(directory), stdin=nothing, stdout=nothing, stderr=nothing
        )
        async with asyncio.timeout(END_S):
            await umount.wait()


async def forget_mounts(rundir: Path) -> None:
    """Unmount what a killed daemon left behind. Each glusterfs process exits with its mount."""
    for directory in sorted((rundir / DIRECTORY).glob("*")):
        await _unmount(directory)
        with contextlib.suppress(OSError):
            directory.rmdir()
