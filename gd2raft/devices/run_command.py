"""Runs external commands with a deadline, and reports the command and its output on failure.

This module must not depend on the purpose of any command.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import shlex
import signal
from collections.abc import Iterable, Sequence

SYSTEM_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
PACKAGES = {
    "mkfs.xfs": "xfsprogs",
    "xfs_growfs": "xfsprogs",
    "resize2fs": "e2fsprogs",
    "mount": "mount",
    "umount": "mount",
    "lvm": "lvm2",
}
"""The Debian package that provides each program."""
COMMAND_S = 25.0
OUTPUT_CHARS_MAX = 16 << 20
SHOWN_CHARS_MAX = 400
END_S = 5.0

Words = tuple[str, ...]

_blocked: dict[Words, asyncio.subprocess.Process] = {}
"""Killed commands that are still waiting for a disk. Retries must not pile up behind them."""


class ProvisionFailed(Exception):
    """A command or file operation failed. `hint` says what to do."""

    def __init__(self, message: str, *, hint: str = "") -> None:
        super().__init__(message)
        self.hint = hint


class NotInstalled(ProvisionFailed):
    """The program is not installed, so it cannot have changed anything."""


class TimedOut(ProvisionFailed):
    """The command did not finish in time, which usually means that a disk hangs."""

    def __init__(self, message: str) -> None:
        super().__init__(
            message,
            hint="the disk may be hung or failing; check dmesg on that peer, and try again when "
            "the disk responds",
        )


class DeviceAway(ProvisionFailed):
    """The device's disk is missing or returns only errors."""


async def run_all(commands: Iterable[Words]) -> None:
    """Run the commands in order, stopping at the first failure."""
    for words in commands:
        await run(words)


def system_environment() -> dict[str, str]:
    return {**os.environ, "PATH": f"{os.environ.get('PATH', '')}:{SYSTEM_PATH}", "LC_ALL": "C"}


async def run(words: Sequence[str], timeout_s: float = COMMAND_S, *, kill: bool = True) -> str:
    """Run a command and return its standard output.

    Raises ProvisionFailed if the program is missing, fails or times out. It is killed at the
    timeout or when the caller is cancelled, unless `kill` is False.
    """
    if (earlier := _blocked.get(tuple(words))) is not None and earlier.returncode is None:
        raise TimedOut(
            f"{shown(words)} was not run again, because its previous run (pid {earlier.pid}) is "
            "still waiting for its disk"
        )
    _blocked.pop(tuple(words), None)
    pipe = asyncio.subprocess.PIPE
    try:
        process = await asyncio.create_subprocess_exec(
            *words,
            stdin=asyncio.subprocess.DEVNULL,
            stdout=pipe,
            stderr=pipe,
            env=system_environment(),
            start_new_session=True,
        )
    except FileNotFoundError:
        package = PACKAGES.get(words[0])
        raise NotInstalled(
            f"{words[0]} is not installed", hint=f"apt-get install {package}" if package else ""
        ) from None
    except OSError as error:
        raise ProvisionFailed(
            f"{words[0]} can't be started: {error.strerror}",
            hint="check that the program is executable and that the peer has free memory",
        ) from error
    try:
        async with asyncio.timeout(timeout_s):
            out, err = await process.communicate()
    except TimeoutError:
        raise TimedOut(f"{shown(words)} did not finish within {timeout_s:g} s") from None
    finally:
        if process.returncode is None and kill:
            await _kill(process)
        if process.returncode is None:
            _blocked[tuple(words)] = process
    if process.returncode:
        complaint = (err or out).decode(errors="replace").strip()[-SHOWN_CHARS_MAX:]
        raise ProvisionFailed(
            f"{shown(words)} failed with exit status {process.returncode}: "
            f"{complaint or 'it printed no error'}",
            hint=f"fix the cause that {words[0]} reports; dmesg shows whether a disk has errors",
        )
    return out[:OUTPUT_CHARS_MAX].decode(errors="replace")


async def _kill(process: asyncio.subprocess.Process) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    # A process that is blocked on a dead disk exits only when the disk releases it.
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(END_S):
            await process.wait()


def shown(words: Sequence[str]) -> str:
    return shlex.join(words)[:SHOWN_CHARS_MAX]
