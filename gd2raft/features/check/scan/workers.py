"""Starts a worker process for each brick that is being read, and passes requests to it."""

import asyncio
import contextlib
import subprocess
import sys

import msgspec

from gd2raft.features.check.scan.requests import Reply, Setup

ANSWER_S = 100.0
LINE_BYTES_MAX = 8 << 20
EXIT_S = 5.0
SPARE_S = 15.0
"""How long a process without a brick is kept, because a repair often follows its check."""

Process = asyncio.subprocess.Process


class Spares:
    """The processes that have finished with a brick. Starting one costs more than a small check."""

    def __init__(self) -> None:
        self._idle: dict[Process, asyncio.TimerHandle] = {}

    def add(self, process: Process) -> None:
        self._idle[process] = asyncio.get_running_loop().call_later(SPARE_S, self._expire, process)

    def take(self) -> Process | None:
        while self._idle:
            process, timer = self._idle.popitem()
            timer.cancel()
            if process.returncode is None:
                return process
        return None

    def _expire(self, process: Process) -> None:
        del self._idle[process]
        if process.stdin is not None:
            process.stdin.close()


class Worker:
    """One worker process, which is started again whenever it has exited."""

    def __init__(self, setup: Setup, spares: Spares) -> None:
        self.setup = setup
        self._spares = spares
        self._process: asyncio.subprocess.Process | None = None
        self._turn = asyncio.Lock()

    @property
    def has_exited(self) -> bool:
        return self._process is not None and self._process.returncode is not None

    async def ask(self, request: str) -> str:
        """Send an encoded request, and return the encoded Reply."""
        async with self._turn:
            answered = False
            try:
                async with asyncio.timeout(ANSWER_S):
                    is_running = self._process is not None and not self.has_exited
                    if not is_running and (problem := await self._start()):
                        return refusal(problem)
                    reply = await self._exchange(request.encode())
                answered = True
                return reply.decode()
            except TimeoutError:
                return refusal("its disk does not respond")
            except OSError, EOFError, asyncio.LimitOverrunError:
                return refusal("the process that reads it has exited; see the daemon's log")
            finally:
                if not answered:  # A late reply would be taken for that of the next request.
                    self._hang_up()

    async def _start(self) -> str:
        """Give the brick to a process, and return why it cannot be read, or ""."""
        self._process = self._spares.take() or await asyncio.create_subprocess_exec(
            *(sys.executable, "-P", "-m", "gd2raft.features.check.scan.worker"),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            limit=LINE_BYTES_MAX,
        )
        reply = await self._exchange(msgspec.json.encode(self.setup))
        return msgspec.json.decode(reply, type=Reply).error

    async def _exchange(self, line: bytes) -> bytes:
        process = self._process
        if process is None or process.stdin is None or process.stdout is None:
            raise EOFError
        process.stdin.write(line + b"\n")
        return await process.stdout.readuntil(b"\n")

    def _hang_up(self) -> None:
        """Let the process exit after its current request, so that no change is left half done."""
        process = self._process
        self._process = None
        if process is not None and process.stdin is not None:
            process.stdin.close()

    async def close(self) -> None:
        """Make the process leave the brick, whose file system cannot be unmounted until then."""
        if self._process is not None and not self._turn.locked():
            with contextlib.suppress(TimeoutError, OSError, EOFError):
                async with self._turn, asyncio.timeout(EXIT_S):
                    await self._exchange(b"")
                    self._spares.add(self._process)
                    self._process = None
        process = self._process
        self._hang_up()
        if process is not None:
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(process.wait(), EXIT_S)


def refusal(why: str) -> str:
    """Return the encoded reply for a brick that cannot be read at the moment."""
    return msgspec.json.encode(Reply(error=why, offline=True)).decode()
