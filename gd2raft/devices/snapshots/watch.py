"""Looks for thin pools that copies are filling, copies without a record, and records without a copy.

The pools of bricks on gd2raft's own devices are checked by devices/lvm_watch.py.
"""

import asyncio
import contextlib
import os
from typing import NamedTuple

from gd2raft import mount_table
from gd2raft.core import model, plan
from gd2raft.core.findings import Code
from gd2raft.core.monitoring.storage.codes import DISK_COPY_LOST, SPACE_NOT_FREED, THIN_POOL_FULL
from gd2raft.core.storage import disk_copies
from gd2raft.core.storage.devices import Space
from gd2raft.core.storage.disk_copies import DiskCopy, Location
from gd2raft.devices import lvm_report
from gd2raft.devices.run_command import DeviceAway, ProvisionFailed
from gd2raft.devices.snapshots import backends, thin
from gd2raft.devices.snapshots.backend import id_in
from gd2raft.membership import Membership
from gd2raft.store.interface import StoreError
from gd2raft.tasks import Worker, wait_event

LOOK_S = 60.0
COMMIT_S = 10.0
SETTLE_S = 5.0
"""The delay of a check, so that it does not compete with the commands that caused it."""
REMOVAL = {"btrfs": "btrfs subvolume delete", "loop": "rm", "lvm": "lvremove"}


class Problem(NamedTuple):
    """A health code and its text. A problem with a `copy` ends when that copy is deleted."""

    code: Code
    text: str
    copy: DiskCopy | None = None


class CopyWatch(Worker):
    """`problems` holds the findings of the latest check."""

    task_name = "check of the copies of bricks"

    def __init__(self, membership: Membership) -> None:
        self._membership = membership
        self._disks: dict[tuple[str, str], Location] = {}  # Every disk that has had a copy.
        self._wake = asyncio.Event()
        self._revised: list[DiskCopy] = []  # The records whose `lost` the check has disproved.
        self.problems: list[Problem] = []

    def check_soon(self) -> None:
        self._wake.set()

    async def _run(self) -> None:
        await asyncio.sleep(SETTLE_S)
        await self._learn_disks_of_bricks()
        self._wake.clear()
        while True:
            await self.check()
            if await wait_event(self._wake, LOOK_S if self._copies() or self.problems else None):
                self._wake.clear()  # A change during the delay gets a later check of its own.
                await asyncio.sleep(SETTLE_S)

    async def check(self) -> None:
        copies, found, self._revised = self._copies(), [], []
        for copy in copies:
            if copy.location is not None and copy.location.backend in REMOVAL:
                self._learn(copy.location)
        disks = list(self._disks.values())
        if on_lvm := [disk for disk in disks if disk.backend == "lvm"]:
            with contextlib.suppress(ProvisionFailed):
                found += await self._check_lvm(on_lvm, copies)
        for disk in (disk for disk in disks if disk.backend != "lvm"):
            try:
                found += self._compare(disk, await backends.of(disk).copies(disk), copies)
            except DeviceAway as error:
                found += self._compare(disk, [], copies, str(error))
            except ProvisionFailed, OSError:
                continue
        self.problems = found
        await self._store_losses()

    async def _store_losses(self) -> None:
        """Tell the pool which copies are lost or back, because no peer can judge a snapshot alone."""
        view = plan.View(self._membership.store)
        changes = tuple(
            disk_copies.changed(view, copy, lost=not copy.lost)
            for copy in self._revised
            if disk_copies.find(view, copy.peer_id, copy.id) == copy
        )
        if changes and self._membership.current:
            commit = plan.make_commit(view.reader, view.expectations, changes)
            with contextlib.suppress(StoreError):  # The next check tries again.
                await self._membership.store.commit(commit, timeout_s=COMMIT_S)

    async def _check_lvm(self, groups: list[Location], copies: list[DiskCopy]) -> list[Problem]:
        """Check all volume groups with one listing, because every LVM command reads all disks."""
        volumes = await lvm_report.volumes()
        unwatched = [
            copy.location
            for copy in copies
            if copy.location and copy.location.backend == "lvm" and not self._has_brick(copy.space)
        ]
        found = [Problem(THIN_POOL_FULL, text) for text in thin.filling_pools(volumes, unwatched)]
        for group in groups:
            try:
                found += self._compare(group, thin.copies_among(volumes, group), copies)
            except DeviceAway as error:
                found += self._compare(group, [], copies, str(error))
        return found

    def _compare(
        self, disk: Location, present: list[Location], before: list[DiskCopy], why: str = ""
    ) -> list[Problem]:
        """Compare the listing of a disk with the records. `before` has those from before it.

        The keeper reports the bricks of clones, and the copies that it cannot delete.
        """
        found = [Problem(SPACE_NOT_FREED, _describe(stray)) for stray in self._strays(present)]
        names = {each.name for each in present}
        for copy in before:
            location = None if copy.is_brick or copy.leaving else copy.location
            if location is None or _key(location) != _key(disk):
                continue
            if copy.lost == (location.name in names):
                self._revised.append(copy)
            if location.name not in names:
                cause = why or f"{_where(location)} no longer exists"
                text = f"{copy.owner} has lost its copy of brick {copy.source} ({cause})"
                found.append(Problem(DISK_COPY_LOST, text, copy))
        return found

    def _copies(self) -> list[DiskCopy]:
        return disk_copies.of_peer(self._membership.view(), self._membership.peer_id)

    def _has_brick(self, key: str) -> bool:
        space = model.read(self._membership.store, key, Space) if key else None
        return space is not None and not space.leaving

    def _learn(self, location: Location) -> None:
        self._disks[_key(location)] = location

    async def _learn_disks_of_bricks(self) -> None:
        """Find the disks that may hold copies, although the records may have been lost."""
        paths = list(self._membership.view().brick_claims(self._membership.peer_id))
        table = mount_table.mounts() if paths else []
        one_each = {mount_table.holding(table, path): path for path in paths}
        for mount, path in one_each.items():
            if mount.fstype == "btrfs" or os.path.exists(f"/sys/dev/block/{mount.device}"):
                with contextlib.suppress(ProvisionFailed, OSError):
                    self._learn((await backends.detect(path)).location)

    def _strays(self, present: list[Location]) -> list[Location]:
        """Return the copies that neither have a record nor belong to an unfinished command."""
        store, me = self._membership.store, self._membership.peer_id
        known = {copy.id for copy in self._copies()}
        prefixes = (model.TRANSACTIONS, model.leftovers_prefix(me))
        pending = b"".join(item.value for prefix in prefixes for _, item in store.list(prefix))
        named = ((id_in(each.name, me), each) for each in present)
        return [each for id, each in named if id and id not in known and id.encode() not in pending]


def _key(location: Location) -> tuple[str, str]:
    return location.backend, location.disk or location.group


def _where(location: Location) -> str:
    return {
        "btrfs": f"/{location.name} in the btrfs file system {location.disk}",
        "lvm": f"{location.group}/{location.name}",
    }.get(location.backend, location.name)


def _describe(stray: Location) -> str:
    return (
        f"{_where(stray)} is a copy of a brick that belongs to no snapshot or volume; if it is not "
        f"needed, remove it with `{REMOVAL[stray.backend]}`"
    )
