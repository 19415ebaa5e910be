"""Runs external commands with a deadline, and reports the command and its output on failure.

This module must not depend on the purpose of any command.
"""

import asyncio
import os
import shlex
from collections.abc import Iterable, Sequence

from gd2raft import subprocesses
from gd2raft.process.packages import install_hint

SYSTEM_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
COMMAND_S = 25.0
OUTPUT_CHARS_MAX = 16 << 20
SHOWN_CHARS_MAX = 400

Words = tuple[str, ...]

_blocked: dict[Words, asyncio.subprocess.Process] = {}
"""Killed commands that are still waiting for a disk. Retries must not pile up behind them."""


class ProvisionFailed(Exception):
    """A command or file operation failed. `hint` says what to do."""

    def __init__(self, message: str, *, hint: str = "") -> None:
        super().__init__(message)
        self.hint = hint


class ProvisionRefused(ProvisionFailed):
    """The disk or the peer does not meet a precondition of the request. Nothing has gone wrong."""


class WrongDisk(ProvisionRefused):
    """The disk of another device, whose id is `device`, was found in place of the expected one."""

    def __init__(self, message: str, device: str, *, hint: str = "") -> None:
        super().__init__(message, hint=hint)
        self.device = device


class NotInstalled(ProvisionRefused):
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
    try:
        process = await subprocesses.start(words, env=system_environment())
    except FileNotFoundError:
        raise NotInstalled(f"{words[0]} is not installed", hint=install_hint(words[0])) from None
    except OSError as error:
        raise ProvisionFailed(
            f"{words[0]} can't be started: {error.strerror}",
            hint="check that the program is executable and that the peer has free memory",
        ) from error
    try:
        code, output, errors = await subprocesses.finish(process, timeout_s, kill=kill)
    finally:
        if process.returncode is None:
            _blocked[tuple(words)] = process
    if code is None:
        raise TimedOut(f"{shown(words)} did not finish within {timeout_s:g} s")
    if code:
        complaint = (errors or output).strip()[-SHOWN_CHARS_MAX:]
        raise ProvisionFailed(
            f"{shown(words)} failed with exit status {code}: {complaint or 'it printed no error'}",
            hint=f"fix the cause that {words[0]} reports; dmesg shows whether a disk has errors",
        )
    return output[:OUTPUT_CHARS_MAX]


def shown(words: Sequence[str]) -> str:
    return shlex.join(words)[:SHOWN_CHARS_MAX]
