"""Enlarges this peer's bricks whose spaces are marked as `growing`, and then clears the mark.

The mark goes only after the larger file system is on the disk. Every operation compares sizes first,
so a resize that a crash or a failure has interrupted is simply repeated.
"""

import asyncio
from collections.abc import Awaitable, Callable, Collection, Mapping

import structlog
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.kv import Expect
from gd2raft.core.plan import make_commit, put
from gd2raft.core.storage.devices import Device, Space
from gd2raft.core.storage.placement import shown
from gd2raft.devices.run_command import ProvisionFailed
from gd2raft.membership import Membership
from gd2raft.store.interface import StoreError
from gd2raft.tasks import wait_event

RETRY_S = 10.0
COMMIT_S = 10.0

log = structlog.get_logger("storage")


class Grower:
    """`spaces` returns this peer's spaces by key, and `enlarge` gives one brick its recorded size."""

    def __init__(
        self,
        membership: Membership,
        spaces: Callable[[], Mapping[str, tuple[Device, Space]]],
        enlarge: Callable[[Device, Space], Awaitable[None]],
    ) -> None:
        self._membership = membership
        self._spaces = spaces
        self._enlarge = enlarge
        self._failed: dict[str, str] = {}  # Why each brick is still too small, by key.
        self._wake = asyncio.Event()

    def changed(self) -> None:
        self._wake.set()

    def problems(self) -> list[str]:
        due = self._due() if self._failed else {}
        return [text for key, text in self._failed.items() if key in due]

    async def run(self) -> None:
        while True:
            self._wake.clear()
            due, view = self._due(), self._membership.view()
            # A command may be copying or exchanging the brick. A resize runs its own step.
            idle = [k for k, (_, space) in due.items() if not view.lock(f"volume/{space.volume}")]
            if idle:
                await self.grow(idle)
            await wait_event(self._wake, RETRY_S if due else None)

    async def grow(self, keys: Collection[str]) -> list[str]:
        """Enlarge the bricks of these spaces, and return the problems that occurred."""
        due = self._due()
        self._failed = {key: text for key, text in self._failed.items() if key in due}
        found = await asyncio.gather(*(self._attempt(key, *due[key]) for key in keys if key in due))
        return [problem for problem in found if problem]

    def _due(self) -> dict[str, tuple[Device, Space]]:
        return {
            key: (device, space)
            for key, (device, space) in self._spaces().items()
            if space.growing and not space.leaving
        }

    async def _attempt(self, key: str, device: Device, space: Space) -> str:
        try:
            await self._enlarge(device, space)
        except ProvisionFailed as error:
            hint = f" ({error.hint})" if error.hint else ""
            problem = (
                f"a brick of volume {space.volume} on device {device.path} has not grown to "
                f"{shown(space.size)}: {error}{hint}"
            )
            if self._failed.get(key) != problem:
                log.warning(
                    "cannot enlarge a brick yet; fix the cause shown, and the daemon retries "
                    "automatically",
                    path=space.path,
                    cause=problem,
                )
            self._failed[key] = problem
            return problem
        self._failed.pop(key, None)
        log.info("a brick was enlarged", volume=space.volume, path=space.path, size=space.size)
        await self._clear_mark(key, space.size)
        return ""

    async def _clear_mark(self, key: str, size: int) -> None:
        """Record that the brick has this size. After a conflict, `run` repeats the work."""
        store = self._membership.store
        if (item := store.get(key)) is None:
            return
        space = model.load(key, item.value, Space)
        if space.size != size or not space.growing:
            return  # Another resize has raised the size again, or another attempt was faster.
        change = put(self._membership.view(), key, replace(space, growing=False))
        commit = make_commit(store, (Expect(key, item.modified),), (change,))
        try:
            await store.commit(commit, timeout_s=COMMIT_S)
        except StoreError as error:
            log.info("the growth of a brick cannot be recorded yet", cause=str(error))
