"""What the supervisors of one peer have in common, and how they start and stop a whole process."""

import asyncio
import os
import signal
from collections import deque
from collections.abc import Awaitable, Callable, Collection
from concurrent.futures import Executor
from dataclasses import dataclass, field

from structlog.typing import FilteringBoundLogger as Log

from gd2raft.process.command_line import Launch, Places
from gd2raft.process.handle import Handle
from gd2raft.process.inherited import Inherited
from gd2raft.process.ports import PortRange
from gd2raft.process.recent_exits import RecentExits
from gd2raft.process.spawn import Spawned, spawn
from gd2raft.process.specs import Crash, Timing

Terminate = Callable[[str, str, float], Awaitable[object]]
CRASHES_MAX = 1000


@dataclass(kw_only=True)
class Resources:
    """The resources of all supervisors, and their callbacks into the manager.

    `others(key)` returns the port of every other process, by its pid.
    """

    places: Places
    inherited: Inherited
    timing: Timing
    ports: PortRange
    slots: asyncio.Semaphore
    log: Log
    terminate: Terminate
    others: Callable[[str], dict[int, int]]
    changed: Callable[[str, bool], None]
    done: Callable[[str], None]
    crashes: deque[Crash] = field(default_factory=lambda: deque(maxlen=CRASHES_MAX))
    executor: Executor | None = None
    admit: Callable[[str], Awaitable[int]] | None = None
    exits: RecentExits = field(default_factory=RecentExits)

    def in_thread[T](self, work: Callable[[], T]) -> asyncio.Future[T]:
        return asyncio.get_running_loop().run_in_executor(self.executor, work)

    async def spawn(
        self,
        launch: Launch,
        port: int,
        *,
        shared_pids: Collection[int],
        abandon: Callable[[Spawned], None] = lambda spawned: None,
    ) -> Spawned:
        """Spawn in a thread, preferably on `port`. Raises Refusal or OSError.

        After a timeout the thread continues, and `abandon` receives its process. A retry adopts
        that process if it is still running.
        """
        others = self.others(launch.key)
        taken, other_pids = set(others.values()), {*others, *shared_pids}
        future = self.in_thread(
            lambda: spawn(launch, self.places, port, taken, self.ports, other_pids)
        )
        try:
            async with asyncio.timeout(self.timing.spawn_s):
                return await asyncio.shield(future)
        except TimeoutError:
            future.add_done_callback(lambda done: _drop(done, abandon))
            raise TimeoutError(
                f"starting the process did not finish within {self.timing.spawn_s:g} s; a disk of "
                "this peer may be hung"
            ) from None
        except asyncio.CancelledError:
            future.add_done_callback(_drop)
            raise

    async def stop(self, key: str, handle: Handle, *, ask_first: bool) -> None:
        """Stop a process with TERMINATE if `ask_first`, then SIGTERM, then SIGKILL.

        The process is still running on return only if it survived all three.
        """
        timing = self.timing
        if ask_first and await self._terminate(key, handle):
            await handle.wait(timing.terminate_s)
        for number, patience_s in (signal.SIGTERM, timing.term_s), (signal.SIGKILL, timing.kill_s):
            if not handle.ended:
                self.log.info(
                    "sending a signal to a brick or service process",
                    key=key,
                    pid=handle.pid,
                    signal=number.name,
                )
                handle.signal(number)
                await handle.wait(patience_s)

    async def _terminate(self, key: str, handle: Handle) -> bool:
        timeout_s = self.timing.terminate_s
        try:
            async with asyncio.timeout(timeout_s):
                await self.terminate(handle.line.socket, handle.line.brick_name, timeout_s)
        except Exception as error:  # Whatever the callback raises, SIGTERM comes next.
            self.log.warning(
                "a brick did not accept the request to shut down, so it is stopped with SIGTERM "
                "instead; no action is needed",
                key=key,
                cause=str(error),
            )
            return False
        return True


def _drop(
    future: asyncio.Future[Spawned], abandon: Callable[[Spawned], None] = lambda spawned: None
) -> None:
    """Close the pidfd of an abandoned spawn."""
    if not future.cancelled() and future.exception() is None:
        try:
            abandon(future.result())
        finally:
            os.close(future.result().pidfd)
