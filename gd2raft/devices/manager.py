"""Mounts the bricks on this peer's devices, and deletes those that have left their volumes.

The manager is level-triggered. The records (devices.Space) say what to mount and what to delete.
This peer deletes the record of a leaving space only after its file or logical volume is gone, so a
daemon that dies in between continues at its next start. Nothing is deleted while this peer's state
may be out of date. A replaced brick is only unmounted until its successor is full.
"""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from pathlib import Path
from typing import Any, Protocol
from weakref import WeakValueDictionary

import msgspec
import structlog

from gd2raft.commands.sizing import storage_of_space
from gd2raft.commands.step_kinds import (
    DropDevice,
    FindDevice,
    MakeStorage,
    MeasureDevice,
    SetUpDevice,
)
from gd2raft.core import model
from gd2raft.core.findings import Code
from gd2raft.core.kv import Event, Expect
from gd2raft.core.monitoring.storage.codes import (
    BRICK_NOT_GROWN,
    BRICK_NOT_MOUNTED,
    SPACE_NOT_FREED,
)
from gd2raft.core.plan import Change, make_commit
from gd2raft.core.storage import devices, disk_copies
from gd2raft.core.storage.devices import Device, Space
from gd2raft.devices import mounts, wrong_disks
from gd2raft.devices.grower import Grower
from gd2raft.devices.loop_device import Loop
from gd2raft.devices.lvm import Lvm, PoolInUse
from gd2raft.devices.lvm_watch import LvmWatch
from gd2raft.devices.mounter import Mounter, Placed
from gd2raft.devices.pause import Pauses
from gd2raft.devices.run_command import DeviceAway, ProvisionFailed, ProvisionRefused, WrongDisk
from gd2raft.devices.snapshots.keeper import Keeper
from gd2raft.membership import Membership
from gd2raft.mount_table import Mount, is_mounted
from gd2raft.store.interface import StoreError
from gd2raft.tasks import cancel_tasks, start_supervised, supervised, wait_event

MOUNTS = "mounts"
START_S = 3.0
"""How long startup waits for mounts. A brick that is mounted later starts at that moment."""
GATHER_S = 3.0
"""How long a command gets to free the space that it released, before the manager does it."""
MOUNT_TASK = "mounting and freeing of device bricks"
MOUNT_S = 30.0
"""How long the growth of a brick waits for the first attempt to mount it."""
RETRY_S = 10.0
COMMIT_S = 10.0
AT_ONCE_MAX = 4
"""Operations per device. A hanging disk must not use up the turns of the others."""
LOOK_S = 60.0
"""Interval between checks that loop devices still have the space that their records say."""
SHORT_BYTES_MIN, SHORT_SHARE = 64 << 20, 50
"""The shortfall that is not reported: a fiftieth of the device, but at least 64 MiB."""

log = structlog.get_logger("storage")


class Provisioner(Protocol):
    """Creates bricks on one kind of device. Methods are idempotent and raise ProvisionFailed."""

    async def set_up(self, wanted: SetUpDevice) -> dict[str, int]: ...

    async def undo_set_up(self, wanted: SetUpDevice) -> None:
        """Undo `set_up`. If nothing was set up, succeed even without the disk or the tools."""
        ...

    async def measure(self, wanted: MeasureDevice) -> int:
        """Return the bytes available to bricks on the device, including those already in use."""
        ...

    async def is_present(self, wanted: FindDevice) -> bool: ...

    async def found_instead(self, wanted: FindDevice) -> list[str]:
        """Return the ids of the other devices whose disks are where this one was expected."""
        ...

    async def drop(self, gone: DropDevice) -> None: ...

    async def make(self, part: MakeStorage) -> None: ...

    async def mount(self, part: MakeStorage) -> None: ...

    async def enlarge(self, part: MakeStorage, mount: Mount) -> None:
        """Durably enlarge the block device of a mounted brick. Nothing is ever made smaller."""
        ...

    async def unmake(self, part: MakeStorage) -> None: ...

    async def undo_make(self, part: MakeStorage) -> None:
        """Like `unmake`, but succeed even without the tools if the brick was never created.

        Raises DeviceAway if it is impossible to know whether it was created.
        """
        ...


class Storage:
    """Manages the bricks on this peer's devices.

    `mounts_directory` is the directory in which bricks are mounted. `forbidden` lists the daemon's own
    directories. `on_mounted` is called with the path of each brick that was mounted and can start.
    `pid_of` returns the process of a brick, or 0.
    """

    def __init__(
        self,
        *,
        membership: Membership,
        mounts_directory: Path,
        forbidden: Iterable[Path],
        on_mounted: Callable[[str], None],
        pid_of: Callable[[str], int] = lambda path: 0,
    ) -> None:
        self.pauses = Pauses(pid_of)
        self.copies = Keeper(membership, on_mounted, self._forget)
        self._membership = membership
        self._mounts_directory = mounts_directory
        self._forbidden = tuple(forbidden)
        self._mine: dict[str, Device] = {}
        self._mounter = Mounter(self._mount, on_mounted)
        self._lvm = LvmWatch(lambda: [d for d in self._mine.values() if not d.lost], self._in_use)
        self._grower = Grower(membership, self._spaces, self._enlarge)
        self._unfreed: dict[str, str] = {}  # Why each leaving space, by key, is still there.
        self._busy: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()  # By brick id.
        self._turns: WeakValueDictionary[str, asyncio.Semaphore] = WeakValueDictionary()
        self._emptied: set[str] = set()  # Leaving spaces that hold nothing but disk copies.
        self._unmounted: set[str] = set()  # Leaving spaces that are kept for their files.
        self._wake = asyncio.Event()
        self._tasks: list[asyncio.Task[None]] = []

    # Starting and stopping

    async def start(self) -> None:
        """Mount this peer's bricks, then keep following the state in the background."""
        self._learn()
        self._mounter.follow(self._in_use())
        await asyncio.gather(self._mounter.attempted(START_S), self.copies.start(START_S))
        self._tasks = [
            start_supervised(MOUNT_TASK, self._run),
            start_supervised("growth of device bricks", self._grower.run),
            start_supervised("device check", self._watch),
            start_supervised("LVM check", self._lvm.run),
        ]
        self._wake.set()

    async def close(self) -> None:
        await self.pauses.close()
        await cancel_tasks(*self._tasks)
        await self.copies.close()
        await self._mounter.close()

    def problems(self) -> list[tuple[Code, str]]:
        """Return the health code and the text of each known problem. This touches no disk."""
        held = self._leaving() if self._unfreed else {}
        leaving = {key for key, (device, _) in held.items() if not device.lost}
        return [
            *((BRICK_NOT_MOUNTED, text) for text in self._mounter.problems()),
            *((SPACE_NOT_FREED, text) for key, text in self._unfreed.items() if key in leaving),
            *((BRICK_NOT_GROWN, text) for text in self._grower.problems()),
            *self._lvm.problems(),
            *self.copies.problems(),
        ]

    def on_events(self, events: Sequence[Event] | None) -> None:
        """Handle changes of the state. None means that anything may have changed.

        Only this peer's devices are considered, because a large pool has many.
        """
        own_copies = disk_copies.prefix(self._membership.peer_id)
        if events is None or any(event.key.startswith(own_copies) for event in events):
            self._wake.set()
            if self._tasks:
                self.copies.changed()
        if events is None:
            self._learn()
            return
        for event in events:
            if event.key.startswith(model.DEVICES):
                self._learn_one(event.key, event.value)
            elif event.key.startswith(model.SPACES) and event.key.split("/")[1] in self._mine:
                self._wake.set()

    def _learn(self) -> None:
        me = self._membership.peer_id
        self._mine = {device.id: device for device in devices.of_peer(self._membership.view(), me)}

    def _learn_one(self, key: str, value: bytes | None) -> None:
        identity = key.removeprefix(model.DEVICES)
        device = None if value is None else model.load(key, value, Device)
        if device is not None and device.peer_id == self._membership.peer_id:
            known = self._mine.get(identity)
            # An inherited device already has bricks, and those of a renamed one are elsewhere.
            if known is None or known.path != device.path:
                self._wake.set()
            self._mine[identity] = device
        elif self._mine.pop(identity, None) is not None:
            self._wake.set()  # The mounts of a device that another peer has adopted are given up.

    async def _run(self) -> None:
        pause: float | None = None
        while True:
            await wait_event(self._wake, pause)
            pause = await supervised(MOUNT_TASK, self._mount_and_free)

    async def _mount_and_free(self) -> float | None:
        """Return the pause before the next attempt, or None if nothing is left to do."""
        self._wake.clear()
        self._mounter.follow(self._in_use())
        self._grower.changed()
        if self._leaving():
            await asyncio.sleep(GATHER_S)
        if self._membership.current:
            await self._free(self._leaving())
        return RETRY_S if self._leaving() else None

    # Operations for steps. They raise ProvisionFailed.

    async def set_up(self, wanted: SetUpDevice) -> dict[str, Any]:
        """Set up a device and return its facts (see SetUpDevice). Repeating it has no effect."""
        try:
            facts = await self._provisioner(wanted.provisioner).set_up(wanted)
        except WrongDisk as error:
            raise wrong_disks.explain(self._membership.view(), wanted.path, error) from None
        return {**facts, "mounts": str(self._mounts_directory)}

    async def undo_set_up(self, wanted: SetUpDevice) -> None:
        """Restore the disk or directory to its state before `set_up`, if it was set up."""
        await self._provisioner(wanted.provisioner).undo_set_up(wanted)

    async def measure(self, wanted: MeasureDevice) -> dict[str, Any]:
        """Measure a device and return its facts (see MeasureDevice)."""
        try:
            size = await self._provisioner(wanted.provisioner).measure(wanted)
        finally:
            self._lvm.check_now()
        if size < wanted.held:
            raise ProvisionRefused(
                f"device {wanted.path} now has {size} bytes, but {wanted.held} are allocated to "
                "bricks",
                hint=f"enlarge the device, or run `gd2 device set {wanted.device} failed` to move "
                "its bricks to other devices",
            )
        return {"size": size}

    async def find(self, wanted: FindDevice) -> dict[str, Any]:
        """Look for the disk of a lost peer's device, and return its facts (see FindDevice)."""
        provisioner = self._provisioner(wanted.provisioner)
        if await provisioner.is_present(wanted):
            return {"mounts": str(self._mounts_directory)}
        others = await provisioner.found_instead(wanted)
        view = self._membership.view()
        wrong_disks.check_successor(view, self._membership.peer_id, wanted.device, others)
        if wanted.may_be_lost:
            return {"state": devices.State.FAILED.value, "lost": True}
        raise ProvisionRefused(
            f"the new machine does not have the disk of device {wanted.path}",
            hint=f"{'connect' if wanted.provisioner == 'lvm' else 'mount'} that disk and repeat "
            "the command. If the disk is lost too, add force, and `gd2 health` then shows how to "
            "give its bricks a new one",
        )

    async def drop(self, gone: DropDevice) -> None:
        await self._provisioner(gone.provisioner).drop(gone)

    async def make(self, part: MakeStorage) -> None:
        """Create and mount a brick's file system. Repeating it has no effect."""
        async with self._locked(part):
            await self._provisioner(part.provisioner).make(part)

    async def unmake(self, part: MakeStorage) -> None:
        async with self._locked(part):
            await self._provisioner(part.provisioner).unmake(part)

    async def undo_make(self, part: MakeStorage) -> None:
        """Remove whatever was created of a brick. May also raise DeviceAway."""
        async with self._locked(part):
            try:
                await self._provisioner(part.provisioner).undo_make(part)
            except DeviceAway:
                if devices.find(self._membership.view(), part.device) is not None:
                    raise
                log.warning(
                    "a partly created brick could not be removed, because its disk is missing "
                    "and its device has left the pool; if the disk returns, wipe it before you "
                    "use it again",
                    device=part.device_path,
                )

    async def await_mount(self, path: str, timeout_s: float) -> None:
        """Wait for the first attempt to mount a brick whose device has only just come here."""
        self._mounter.follow(self._in_use())
        await self._mounter.first_attempt(path, timeout_s)

    async def release(self, path: str) -> None:
        """Unmount the brick at `path`. It is mounted again when its device has another place."""
        for brick in self._in_use():
            # A brick without a mount needs no turn, which an attempt on a hung disk may hold.
            if brick.path == path and is_mounted(brick.storage.mount):
                await self._unmount(brick.storage)

    def undo_release(self, path: str) -> None:
        self._mounter.forget(path)
        self._wake.set()

    async def grow(self, spaces: Sequence[str]) -> None:
        """Give these spaces' bricks their recorded sizes. Raise ProvisionFailed for any that fail."""
        if problems := await self._grower.grow(spaces):
            raise ProvisionFailed(
                "; ".join(problems[:5]),
                hint="the daemon retries automatically, and `gd2 health` reports the brick until then",
            )

    async def free(self, spaces: Sequence[str]) -> None:
        """Free these spaces. Raise ProvisionFailed, listing those that could not be freed yet."""
        leaving = self._leaving()
        if problems := await self._free({key: leaving[key] for key in spaces if key in leaving}):
            raise ProvisionFailed(
                "; ".join(problems[:5]),
                hint="the daemon retries automatically; gd2 device info shows what is left",
            )

    # Following the state

    def _spaces(self) -> dict[str, tuple[Device, Space]]:
        """Return the current spaces on this peer's devices by key."""
        store = self._membership.store
        return {
            key: (device, model.load(key, item.value, Space))
            for device in self._mine.values()
            for key, item in store.list(devices.space_prefix(device.id))
        }

    def _leaving(self) -> dict[str, tuple[Device, Space]]:
        """Return the leaving spaces whose path is no longer claimed, so no brick process uses it."""
        claims = (
            self._membership.view().brick_claims(self._membership.peer_id) if self._mine else {}
        )
        if self._emptied:
            self._emptied &= self._under_copies()
        return {
            key: (device, space)
            for key, (device, space) in self._spaces().items()
            if space.leaving and (space.path not in claims or claims[space.path].leaving)
            if key not in self._emptied and not (space.is_kept and key in self._unmounted)
        }

    def _under_copies(self) -> set[str]:
        """Return the keys of the spaces that stay allocated as long as they hold disk copies."""
        return {copy.space for copy in self.copies.copies()}

    def _in_use(self) -> list[Placed]:
        """Return the bricks that belong to volumes, and must therefore be mounted."""
        claims = (
            self._membership.view().brick_claims(self._membership.peer_id) if self._mine else {}
        )
        return [
            Placed(space.volume, space.path, storage_of_space(device, space))
            for device, space in self._spaces().values()
            # Without an fsid, its transaction is still creating it.
            if not space.leaving and space.path in claims and claims[space.path].fsid
        ]

    def mount_points(self) -> set[str]:
        """Return the directories at which this peer's bricks on devices are mounted."""
        return {brick.storage.mount for brick in self._in_use()}

    def mount_lock(self, path: str) -> asyncio.Lock:
        """Return the lock that keeps the daemon from mounting the brick at `path` in the background."""
        for brick in self._in_use():
            if brick.path == path:
                return self._busy.setdefault(brick.storage.brick, asyncio.Lock())
        clones = (copy.id for copy in self.copies.copies() if copy.path == path)
        return self.copies.lock(next(clones, path))

    async def _mount(self, part: MakeStorage) -> None:
        async with self._locked(part):
            try:
                await self._provisioner(part.provisioner).mount(part)
            except WrongDisk as error:
                view = self._membership.view()
                raise wrong_disks.explain(view, part.device_path, error) from None

    async def _enlarge(self, device: Device, space: Space) -> None:
        part = storage_of_space(device, space)
        await self.await_mount(space.path, MOUNT_S)
        async with self._locked(part):
            mount = mounts.find(part.mount)
            await self._provisioner(part.provisioner).enlarge(part, mount)
            await mounts.grow(mount, part.size)
        if part.provisioner == "lvm":
            self._lvm.check_now()  # Its thin pool may have been reported as full.

    async def _unmount(self, part: MakeStorage) -> None:
        async with self._locked(part):
            await mounts.unmount(part.mount)

    async def _free(self, leaving: dict[str, tuple[Device, Space]]) -> list[str]:
        """Delete the bricks and then their records. Return the problems that occurred."""
        self._mounter.follow(self._in_use())  # Nothing may mount them again.
        kept = self._under_copies()
        found = await asyncio.gather(
            *(self._unmake(key, *held, key in kept) for key, held in leaving.items())
        )
        gone = {key for key, problem in zip(leaving, found, strict=True) if not problem}
        for_rescue = {key for key in gone if leaving[key][1].is_kept}
        self._unmounted = (self._unmounted - gone) | for_rescue
        gone -= for_rescue
        self._emptied |= gone & kept
        await self._forget(sorted(gone - kept))
        return [problem for problem in found if problem]

    async def _unmake(self, key: str, device: Device, space: Space, has_copies: bool) -> str:
        try:
            with contextlib.suppress(PoolInUse) if has_copies else contextlib.nullcontext():
                release = self._unmount if space.is_kept else self.unmake
                await release(storage_of_space(device, space))
        except ProvisionFailed as error:
            hint = f" ({error.hint})" if error.hint else ""
            problem = (
                f"a former brick of volume {space.volume} on device {device.path}: {error}{hint}"
            )
            if self._unfreed.get(key) != problem:
                log.warning(
                    "cannot free the space of a removed brick yet; fix the cause shown, and the "
                    "daemon retries automatically",
                    path=space.path,
                    cause=problem,
                )
            self._unfreed[key] = problem
            return problem
        self._unfreed.pop(key, None)
        return ""

    # Checking the devices' real capacity

    async def _watch(self) -> None:
        """Check the loop devices one at a time, so that a hung disk blocks only this task."""
        while True:
            await asyncio.sleep(LOOK_S)
            for device in [
                device for device in self._mine.values() if device.provisioner == "loop"
            ]:
                try:
                    await self._look(device)
                except (ProvisionFailed, StoreError) as error:
                    log.info("a device can't be checked now", device=device.path, cause=str(error))
                except Exception:
                    log.exception(
                        "internal error while checking a device; the daemon retries "
                        "automatically; please report this bug (see `gd2 support-bundle --help`)",
                        device=device.path,
                    )

    async def _look(self, device: Device) -> None:
        """Record how much of the device's size is missing, if that has changed significantly."""
        wanted = MeasureDevice(provisioner=device.provisioner, device=device.id, path=device.path)
        missing = device.size - await self._provisioner(device.provisioner).measure(wanted)
        little = max(SHORT_BYTES_MIN, device.size // SHORT_SHARE)
        short = missing if missing > little else 0
        if not self._membership.current or (
            bool(short) == bool(device.short) and abs(short - device.short) <= little
        ):
            return
        store, key = self._membership.store, devices.device_key(device.id)
        item = store.get(key)
        if item is None or model.load(key, item.value, Device) != device:
            return  # The record has just changed. Try again at the next check.
        changed = Change(key, {**msgspec.json.decode(item.value), "short": short})
        await store.commit(
            make_commit(store, (Expect(key, item.modified),), (changed,)), timeout_s=COMMIT_S
        )
        log.warning(
            "the available space of a device has changed; if `short` is above 0, that many bytes "
            "are missing, and `gd2 health` explains what to do",
            device=device.path,
            short=short,
            size=device.size,
        )

    async def _forget(self, keys: Sequence[str]) -> None:
        store = self._membership.store
        items = [(key, item) for key in keys if (item := store.get(key)) is not None]
        if not items:
            return
        commit = make_commit(
            store,
            tuple(Expect(key, item.modified) for key, item in items),
            tuple(Change(key) for key, _ in items),
        )
        try:
            await store.commit(commit, timeout_s=COMMIT_S)
        except StoreError as error:
            raise ProvisionFailed(
                f"the freed space can't be recorded in the pool's state yet: {error}"
            ) from error

    def _provisioner(self, name: str) -> Provisioner:
        if name == "loop":
            return Loop(self._membership.peer_id, self._mine, self._forbidden)
        if name == "lvm":
            return Lvm()
        raise ProvisionRefused(
            f"this peer's daemon does not support the provisioner {name!r}",
            hint="upgrade gd2raft on that peer",
        )

    @contextlib.asynccontextmanager
    async def _locked(self, part: MakeStorage) -> AsyncIterator[None]:
        """Allow one operation at a time per brick, and AT_ONCE_MAX per device."""
        lock = self._busy.setdefault(part.brick, asyncio.Lock())
        turns = self._turns.setdefault(part.device, asyncio.Semaphore(AT_ONCE_MAX))
        async with lock, turns:
            yield
