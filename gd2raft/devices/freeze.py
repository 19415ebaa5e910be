"""Freezes a file system for a few seconds, so that its image can be copied without reflinks.

A frozen file system blocks all writes, and nothing else would thaw it. A separate process therefore
does the freezing, so that a crash of the daemon cannot leave it frozen. That process thaws the file
system when its time is up or its input is closed, which also happens when the daemon exits.
"""

import asyncio
import contextlib
import os
import time

from gd2raft.devices.run_command import ProvisionFailed, Words, system_environment
from gd2raft.mount_table import is_mounted
from gd2raft.process.disk_calls import DISKS

HOLD_S = 10
"""The longest freeze. glusterfsd exits if its health check cannot write a file for 20 s."""
FLUSH_S = 20.0
THAW_S = 5.0
STDERR_CHARS_MAX = 400
FROZEN = b"frozen\n"

SCRIPT = """trap '' HUP INT TERM PIPE
fsfreeze -f "$1" || exit 1
echo frozen
timeout -s KILL "$2" cat > /dev/null
fsfreeze -u "$1"
"""
"""$1 is the mount as a descriptor, so that nothing else is ever frozen. $2 is in seconds."""


class Hold:
    """A file system that stays frozen until release() is called or its time is up."""

    def __init__(self, mount: str, process: asyncio.subprocess.Process, until: float) -> None:
        self.mount = mount
        self._process = process
        self._until = until

    def left_s(self) -> float:
        """Return how much longer the file system is guaranteed to stay frozen.

        Raises ProvisionFailed if it may already have been thawed.
        """
        left = self._until - time.monotonic()
        if left <= 0 or self._process.returncode is not None:
            raise ProvisionFailed(
                f"{self.mount} can stay frozen for only {HOLD_S} s, which was not enough to copy "
                "it",
                hint="without reflinks (for example on ext4), the brick's entire content must be "
                "copied in that time; try again when the load is lower",
            )
        return left

    async def release(self) -> None:
        """Thaw the file system.

        Raises ProvisionFailed if the thaw is not confirmed in time. It still happens later.
        """
        assert self._process.stdin is not None
        self._process.stdin.close()
        try:
            async with asyncio.timeout(THAW_S):
                await self._process.wait()
        except TimeoutError:
            raise ProvisionFailed(
                f"file system {self.mount} is not thawed yet after being frozen for a copy",
                hint="check dmesg for errors of its disk",
            ) from None


async def freeze(mount: str) -> Hold:
    """Freeze a mounted file system. Raises ProvisionFailed.

    If the freeze completes only after the timeout, the file system is thawed immediately.
    """
    descriptor = await DISKS.run(mount, _opened, mount)
    try:
        await _flush(descriptor, mount)
        until = time.monotonic() + HOLD_S  # The process starts its own timer later than this.
        process = await _start(descriptor)
    finally:
        os.close(descriptor)
    try:
        async with asyncio.timeout(HOLD_S / 2):
            assert process.stdout is not None and process.stderr is not None
            if await process.stdout.readline() == FROZEN:
                return Hold(mount, process, until)
            stderr_text = (
                (await process.stderr.read(STDERR_CHARS_MAX)).decode(errors="replace").strip()
            )
    except BaseException as error:
        assert process.stdin is not None
        process.stdin.close()
        if isinstance(error, TimeoutError):
            raise ProvisionFailed(
                f"{mount} could not be frozen within {HOLD_S / 2:g} s",
                hint="try again when the load is lower",
            ) from None
        raise
    raise ProvisionFailed(
        f"{mount} can't be frozen: {stderr_text or 'fsfreeze printed no error'}",
        hint=f"if it is already frozen, thaw it with `fsfreeze -u {mount}`",
    )


def words(descriptor: int) -> Words:
    return ("sh", "-c", SCRIPT, "freeze", f"/proc/self/fd/{descriptor}", str(HOLD_S))


async def _start(descriptor: int) -> asyncio.subprocess.Process:
    pipe = asyncio.subprocess.PIPE
    return await asyncio.create_subprocess_exec(
        *words(descriptor),
        stdin=pipe,
        stdout=pipe,
        stderr=pipe,
        env=system_environment(),
        start_new_session=True,
        pass_fds=(descriptor,),
    )


def _opened(mount: str) -> int:
    """Return a descriptor of the file system mounted at `mount`.

    Raises ProvisionFailed if nothing is mounted there. The parent file system must not be frozen.
    """
    try:
        descriptor = os.open(mount, os.O_RDONLY | os.O_DIRECTORY)
    except OSError as error:
        raise ProvisionFailed(
            f"the brick's mount point {mount} can't be opened: {error.strerror}",
            hint="check that its disk is mounted, and see dmesg for errors of the disk",
        ) from error
    with contextlib.suppress(OSError):
        if (
            is_mounted(mount)
            and os.fstat(descriptor).st_dev != os.stat(os.path.dirname(mount)).st_dev
        ):
            return descriptor
    os.close(descriptor)
    raise ProvisionFailed(
        f"nothing is mounted at {mount}",
        hint="check that the device's disk is present. The daemon's log says why a brick can't "
        "be mounted. If the brick was unmounted manually, restart the daemon to mount it "
        "again",
    )


async def _flush(descriptor: int, mount: str) -> None:
    """Flush pending writes to the disk before the freeze."""
    try:
        async with asyncio.timeout(FLUSH_S):
            await DISKS.run(mount, os.fsync, descriptor)
            process = await asyncio.create_subprocess_exec(
                "sync", "-f", f"/proc/self/fd/{descriptor}", pass_fds=(descriptor,)
            )
            if await process.wait():
                raise ProvisionFailed(
                    f"pending writes to {mount} could not be flushed to disk: sync -f of it "
                    f"failed with exit status {process.returncode}",
                    hint="check dmesg for errors of the disk",
                )
    except TimeoutError:
        raise ProvisionFailed(
            f"pending writes to {mount} could not be flushed to disk within {FLUSH_S:g} s",
            hint="try again when the disk is less busy",
        ) from None
    except OSError as error:
        raise ProvisionFailed(
            f"{mount} can't be flushed to its disk: {error.strerror}",
            hint="check dmesg for errors of the disk",
        ) from error
