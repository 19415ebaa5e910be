"""Keeps this peer's disks in line with the records of its disk copies.

The keeper is level-triggered, and each copy that needs work has a task of its own, so a hanging disk
delays only its own copies. Nothing is deleted while this peer's state may be out of date.
"""

import asyncio
import functools
import os
from collections.abc import Awaitable, Callable, Iterable, Sequence
from weakref import WeakValueDictionary

import structlog

from gd2raft.core.findings import Code
from gd2raft.core.monitoring.storage.codes import BRICK_NOT_MOUNTED, SPACE_NOT_FREED
from gd2raft.core.storage import devices, disk_copies
from gd2raft.core.storage.disk_copies import DiskCopy
from gd2raft.devices.run_command import DeviceAway, ProvisionFailed
from gd2raft.devices.snapshots import backends, mounting
from gd2raft.devices.snapshots.watch import CopyWatch
from gd2raft.membership import Membership
from gd2raft.process.disk_calls import DISKS
from gd2raft.tasks import cancel_tasks, start_supervised

GATHER_S = 3.0
"""How long a command gets to apply its own change, in the order that its plan requires."""
RETRY_S = 10.0
AT_ONCE_MAX = 4

log = structlog.get_logger("storage")


class Keeper:
    """`on_mounted` is called with the path of each mounted copy, and `forget` deletes records."""

    def __init__(
        self,
        membership: Membership,
        on_mounted: Callable[[str], None],
        forget: Callable[[Sequence[str]], Awaitable[None]],
    ) -> None:
        self._membership = membership
        self._on_mounted = on_mounted
        self._forget = forget
        self._applied: dict[str, DiskCopy] = {}
        self._failures: dict[str, tuple[DiskCopy, str]] = {}
        self._tasks: dict[str, asyncio.Task[None]] = {}
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        self._turns: WeakValueDictionary[str, asyncio.Semaphore] = WeakValueDictionary()
        self.watch = CopyWatch(membership)

    async def start(self, timeout_s: float) -> None:
        """Mount the copies that are wanted, but wait no longer than the timeout for them."""
        self.watch.start()
        self.changed(delay_s=0)
        if mounting_now := [self._tasks[copy.id] for copy in self.copies() if copy.mounted]:
            await asyncio.wait(mounting_now, timeout=timeout_s)

    async def close(self) -> None:
        await cancel_tasks(*self._tasks.values())
        await self.watch.close()

    def copies(self) -> list[DiskCopy]:
        return disk_copies.of_peer(self._membership.view(), self._membership.peer_id)

    def problems(self) -> list[tuple[Code, str]]:
        """Return the health code and the text of each known problem. This touches no disk."""
        failed = [
            (BRICK_NOT_MOUNTED if copy.mounted else SPACE_NOT_FREED, text)
            for copy, text in self._failures.values()
            if self._record(copy.id) == copy and (copy.leaving or not copy.lost)
        ]
        watched = [
            (code, text)
            for code, text, copy in self.watch.problems
            if copy is None or ((record := self._record(copy.id)) and not record.leaving)
        ]
        return [*failed, *watched]

    def changed(self, delay_s: float = GATHER_S) -> None:
        """Start the work that the current records call for."""
        self.watch.check_soon()
        self._tasks = {id: task for id, task in self._tasks.items() if not task.done()}
        current = {copy.id: copy for copy in self.copies()}
        self._applied = {id: copy for id, copy in self._applied.items() if id in current}
        for copy in current.values():
            if self._applied.get(copy.id) != copy and copy.id not in self._tasks:
                work = functools.partial(self._keep_trying, copy.id, delay_s)
                self._tasks[copy.id] = start_supervised("upkeep of a copy of a brick", work)

    async def follow(self, ids: Iterable[str]) -> None:
        """Apply the records of these copies now. Raises ProvisionFailed."""
        if problems := list(filter(None, await asyncio.gather(*map(self._attempt, ids)))):
            raise ProvisionFailed("; ".join(problems[:5]), hint="the daemon retries automatically")

    async def attach(self, copy: DiskCopy) -> None:
        """Mount a copy for a command that has not been committed yet. Raises ProvisionFailed.

        The copy stays mounted until its record changes or the command's undo calls `follow`.
        """
        async with self.lock(copy.id):
            await mounting.mount(copy, backends.location_of(copy))
            if (record := self._record(copy.id)) and not (record.mounted or record.leaving):
                self._applied[copy.id] = record

    def lock(self, copy_id: str) -> asyncio.Lock:
        """Return the lock that allows one operation at a time on a copy."""
        return self._locks.setdefault(copy_id, asyncio.Lock())

    def _record(self, copy_id: str) -> DiskCopy | None:
        return disk_copies.find(self._membership.view(), self._membership.peer_id, copy_id)

    async def _keep_trying(self, copy_id: str, delay_s: float) -> None:
        await asyncio.sleep(delay_s)
        while self._record(copy_id) not in (None, self._applied.get(copy_id)):
            if await self._attempt(copy_id, unless_applied=True):
                await asyncio.sleep(RETRY_S)

    async def _attempt(self, copy_id: str, *, unless_applied: bool = False) -> str:
        """Apply the record of one copy. Return the problem, or "" if there was none."""
        async with self.lock(copy_id):
            copy = self._record(copy_id)
            if copy is None or (unless_applied and self._applied.get(copy_id) == copy):
                return ""
            disk = copy.location.disk if copy.location else ""
            try:
                async with self._turns.setdefault(disk, asyncio.Semaphore(AT_ONCE_MAX)):
                    await self._apply(copy)
            except (ProvisionFailed, OSError) as error:
                self._applied.pop(copy_id, None)
                self.changed(RETRY_S)
                return self._failed(copy, error)
            self._failures.pop(copy_id, None)
            self._applied[copy_id] = copy
            return ""

    def _failed(self, copy: DiskCopy, error: Exception) -> str:
        action = "mounted" if copy.mounted else "deleted" if copy.leaving else "unmounted"
        hint = f" ({error.hint})" if isinstance(error, ProvisionFailed) and error.hint else ""
        text = f"the copy of brick {copy.source} for {copy.owner} cannot be {action}: {error}{hint}"
        if self._failures.get(copy.id) != (copy, text):
            log.warning("a copy of a brick needs attention; trying again", cause=text)
        self._failures[copy.id] = (copy, text)
        return text

    async def _apply(self, copy: DiskCopy) -> None:
        if copy.leaving:
            await self._delete(copy)
        elif copy.mounted:
            await mounting.mount(copy, backends.location_of(copy))
            self._on_mounted(copy.path)
        elif copy.location is not None:
            await mounting.unmount(copy, copy.location)

    async def _delete(self, copy: DiskCopy) -> None:
        view = self._membership.view()
        claim = view.brick_claims(copy.peer_id).get(copy.path)
        if not self._membership.current or (claim is not None and not claim.leaving):
            raise ProvisionFailed("this peer has not caught up with the pool yet")
        try:
            if copy.location is not None:
                await mounting.unmount(copy, copy.location, detach=False)
                if not copy.keep_data:
                    await backends.remove(copy.location)
        except DeviceAway as error:
            if not await self._is_given_up(copy):
                raise
            log.warning("a deleted copy of a brick remains on a lost disk", cause=str(error))
        await self._forget([copy.key])

    async def _is_given_up(self, copy: DiskCopy) -> bool:
        """Return whether the pool no longer waits for the missing disk that holds this copy.

        Its device has been removed by force, or the original brick has been removed or now has
        another disk.
        """
        view = self._membership.view()
        if copy.space:
            return devices.find(view, copy.space.split("/")[1]) is None
        is_brick = copy.source in view.brick_claims(copy.peer_id)
        return not is_brick or await DISKS.run(copy.source, os.path.isdir, copy.source)
