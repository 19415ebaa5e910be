"""Runs a program to completion with a deadline, and collects its output.

Callers turn the outcome into their own errors. Long-lived processes belong to `process/`.
"""

import asyncio
import contextlib
import os
import signal
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

KILL_WAIT_S = 5.0


class Outcome(NamedTuple):
    """The result of a program. After a timeout, `code` is None and the output is partial."""

    code: int | None
    output: str
    errors: str

    @property
    def last_error(self) -> str:
        return self.errors.strip().rpartition("\n")[2].strip()[:300]


class TooMuchOutput(Exception):
    """The program was killed because it printed more than its caller accepts."""


async def start(
    command: Sequence[str | Path],
    *,
    env: Mapping[str, str] | None = None,
    has_input: bool = False,
    merge_errors: bool = False,
) -> asyncio.subprocess.Process:
    """Start a program in its own session, for `finish`. Raises OSError."""
    pipe = asyncio.subprocess.PIPE
    return await asyncio.create_subprocess_exec(
        *command,
        stdin=pipe if has_input else asyncio.subprocess.DEVNULL,
        stdout=pipe,
        stderr=asyncio.subprocess.STDOUT if merge_errors else pipe,
        env=env,
        start_new_session=True,
    )


async def finish(
    process: asyncio.subprocess.Process,
    timeout_s: float | None,
    *,
    feed: bytes = b"",
    bytes_max: int | None = None,
    kill: bool = True,
) -> Outcome:
    """Send `feed` to a started program, and wait until it exits. Raises TooMuchOutput.

    The program and its children are killed at the timeout or when the caller is cancelled, unless
    `kill` is False. A program that is blocked on a dead disk survives that, and its `returncode`
    stays None.
    """
    output, errors, code = bytearray(), bytearray(), None
    transfers: list[asyncio.Future[None]] = [
        asyncio.create_task(_read(process.stdout, output, bytes_max)),
        asyncio.create_task(_read(process.stderr, errors, bytes_max)),
        asyncio.shield(_write(process.stdin, feed)),
    ]
    try:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                await asyncio.gather(*transfers)
                code = await process.wait()
    finally:
        for transfer in transfers:
            transfer.cancel()
        if process.returncode is None and kill:
            await _kill(process)
    return Outcome(code, output.decode(errors="replace"), errors.decode(errors="replace"))


async def _read(stream: asyncio.StreamReader | None, into: bytearray, limit: int | None) -> None:
    while stream and (chunk := await stream.read(1 << 16)):
        into += chunk
        if limit is not None and len(into) > limit:
            raise TooMuchOutput


async def _write(stream: asyncio.StreamWriter | None, data: bytes) -> None:
    """Write and wait for the pipe to close. asyncio logs a broken pipe that nobody waits for."""
    if stream is None:
        return
    # A program may exit without reading its input. Its exit status then tells why.
    with contextlib.suppress(BrokenPipeError, ConnectionResetError):
        if data and not stream.is_closing():  # uvloop raises RuntimeError for a closed pipe.
            stream.write(data)
        stream.close()
        await stream.wait_closed()


async def _kill(process: asyncio.subprocess.Process) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(KILL_WAIT_S):
            await process.wait()
