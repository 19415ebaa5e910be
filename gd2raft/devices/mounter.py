"""Mounts each brick in a task of its own, so that a hanging disk delays only its own bricks."""

import asyncio
import functools
from collections.abc import Awaitable, Callable, Iterable
from typing import NamedTuple

import structlog

from gd2raft.commands.step_kinds import MakeStorage
from gd2raft.devices.run_command import ProvisionFailed
from gd2raft.mount_table import is_mounted
from gd2raft.tasks import cancel_tasks, loop_time, start_supervised, wait_until

RETRY_S = 10.0
SLOW_S = 3.0
"""A mount that takes longer is reported, although it may still succeed."""

log = structlog.get_logger("storage")


class Placed(NamedTuple):
    """A brick on a device. `path` is its directory, below the mount point."""

    volume: str
    path: str
    storage: MakeStorage


class Pending(NamedTuple):
    """A brick that is not mounted yet. `error` is empty during the first attempt."""

    brick: Placed
    since: float
    error: str = ""


class Mounter:
    """Calls `mount` for each brick until it succeeds, and then `on_mounted` with its path."""

    def __init__(
        self, mount: Callable[[MakeStorage], Awaitable[None]], on_mounted: Callable[[str], None]
    ) -> None:
        self._mount = mount
        self._on_mounted = on_mounted
        self._tasks: dict[str, asyncio.Task[None]] = {}  # By path, including finished ones.
        self._followed: dict[str, Placed] = {}  # The brick of each task.
        self._pending: dict[str, Pending] = {}
        self._progress = asyncio.Event()

    def follow(self, bricks: Iterable[Placed]) -> None:
        """Start mounting the bricks that are new, and give up on those that are not listed."""
        wanted = {brick.path: brick for brick in bricks}
        for path, brick in list(self._followed.items()):
            if brick == wanted.get(path):
                continue
            if path in wanted and path not in self._pending and is_mounted(brick.storage.mount):
                self._followed[path] = wanted[path]
            else:
                # The brick has left, or its device was renamed or adopted at another path.
                self.forget(path)
        for path, brick in wanted.items():
            if path not in self._tasks:
                self._followed[path] = brick
                self._pending[path] = Pending(brick, loop_time())
                work = functools.partial(self._keep_trying, brick)
                self._tasks[path] = start_supervised("mounting of a device brick", work)

    def forget(self, path: str) -> None:
        """Treat the brick as new at the next call of `follow`."""
        if path in self._tasks:
            self._tasks.pop(path).cancel()
            del self._followed[path]
            self._pending.pop(path, None)

    async def attempted(self, timeout_s: float) -> None:
        """Wait until every mount has succeeded or failed once, but no longer than the timeout."""
        await wait_until(
            lambda: all(each.error for each in self._pending.values()), self._progress, timeout_s
        )

    async def first_attempt(self, path: str, timeout_s: float) -> None:
        """Wait likewise for one brick."""

        def is_over() -> bool:
            return path not in self._pending or bool(self._pending[path].error)

        await wait_until(is_over, self._progress, timeout_s)

    async def close(self) -> None:
        await cancel_tasks(*self._tasks.values())

    def problems(self) -> list[str]:
        return [
            f"a brick of volume {brick.volume} on device {brick.storage.device_path} is not "
            f"mounted: {error or 'the mount has not finished yet'}"
            for brick, since, error in self._pending.values()
            if error or loop_time() - since >= SLOW_S
        ]

    async def _keep_trying(self, brick: Placed) -> None:
        while not await self._attempt(brick):  # noqa: ASYNC110 (nothing signals a returning disk)
            await asyncio.sleep(RETRY_S)
        self._on_mounted(brick.path)

    async def _attempt(self, brick: Placed) -> bool:
        try:
            await self._mount(brick.storage)
        except ProvisionFailed as error:
            if self._pending[brick.path].error != str(error):
                log.warning(
                    "a brick's file system can't be mounted, so the brick stays offline; fix the "
                    "cause shown, and the daemon retries automatically",
                    mount=brick.storage.mount,
                    cause=str(error),
                    hint=error.hint,
                )
            self._pending[brick.path] = self._pending[brick.path]._replace(error=str(error))
            return False
        finally:
            self._progress.set()
        self._pending.pop(brick.path, None)
        return True
