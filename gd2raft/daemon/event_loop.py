"""The daemon's event loop: uvloop, with child processes started by the standard library.

Children started by uvloop inherit the daemon's file descriptors, so anything that a hook script
leaves running would keep a lock or a pipe open. Preventing that in uvloop requires running Python
between fork and exec, which can deadlock on another thread's lock. This module must not depend on
what runs on the loop.
"""

import asyncio
import os
import subprocess
from asyncio.base_subprocess import BaseSubprocessTransport
from collections.abc import Callable, Coroutine
from typing import Any

import uvloop

from gd2raft.process.pidfd import pidfd_open


class Loop(uvloop.Loop):
    async def subprocess_exec(
        self, protocol_factory: Callable[[], Any], *words: Any, **options: Any
    ) -> Any:
        """Start a child process in the same way as asyncio's subprocess_exec."""
        options = {
            "stdin": subprocess.PIPE,
            "stdout": subprocess.PIPE,
            "stderr": subprocess.PIPE,
            "bufsize": 0,
        } | options
        protocol, started = protocol_factory(), self.create_future()
        child = _Child(self, protocol, words, False, waiter=started, **options)
        try:
            await started
        except BaseException:
            child.close()
            await child.wait()
            raise
        return child, protocol

    async def connect_read_pipe(self, protocol_factory: Callable[[], Any], pipe: Any) -> Any:
        return await super().connect_read_pipe(protocol_factory, _End(pipe))

    async def connect_write_pipe(self, protocol_factory: Callable[[], Any], pipe: Any) -> Any:
        return await super().connect_write_pipe(protocol_factory, _End(pipe))


class _End:
    """A pipe end that only libuv closes.

    uvloop closes the file object after libuv has already closed its descriptor. A thread that opens
    a file in between gets the same descriptor number and loses its file.
    """

    def __init__(self, pipe: Any) -> None:
        self._descriptor = os.dup(pipe.fileno())
        pipe.close()

    def fileno(self) -> int:
        return self._descriptor

    def close(self) -> None:
        """Do nothing, because libuv has already closed the descriptor."""


class _Child(BaseSubprocessTransport):
    """A child process whose exit is detected through a descriptor (pidfd_open(2))."""

    _loop: asyncio.AbstractEventLoop
    _proc: subprocess.Popen[bytes]

    def _start(
        self,
        args: Any,
        shell: bool,
        stdin: Any,
        stdout: Any,
        stderr: Any,
        bufsize: int,
        **options: Any,
    ) -> None:
        self._proc = subprocess.Popen(
            args, shell=shell, stdin=stdin, stdout=stdout, stderr=stderr, bufsize=bufsize, **options
        )
        self._end = pidfd_open(self._proc.pid)
        self._loop.add_reader(self._end, self._has_ended)

    def _has_ended(self) -> None:
        self._loop.remove_reader(self._end)
        os.close(self._end)
        self._process_exited(self._proc.wait())

    async def wait(self) -> int:
        return await self._wait()


def run[Result](main: Coroutine[Any, Any, Result]) -> Result:
    """Run a coroutine like asyncio.run(), but on this module's loop."""
    with asyncio.Runner(loop_factory=Loop) as runner:
        return runner.run(main)
