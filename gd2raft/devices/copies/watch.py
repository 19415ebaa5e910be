"""Looks for thin pools that copies are filling, and for copies on the disks that have no record.

The pools of bricks on gd2raft's own devices are checked by devices/lvm_watch.py.
"""

from __future__ import annotations

import asyncio
import contextlib
import os

from gd2raft import mount_table
from gd2raft.core import model
from gd2raft.core.storage import disk_copies
from gd2raft.core.storage.devices import Space
from gd2raft.core.storage.disk_copies import DiskCopy, Location
from gd2raft.devices.copies import backends, thin
from gd2raft.devices.copies.backend import id_in
from gd2raft.devices.run_command import ProvisionFailed
from gd2raft.membership import Membership
from gd2raft.tasks import Worker, wait_event

LOOK_S = 60.0
SETTLE_S = 5.0
"""The delay of a check, so that it does not compete with the commands that caused it."""
REMOVAL = {"btrfs": "btrfs subvolume delete", "loop": "rm", "lvm": "lvremove"}


class CopyWatch(Worker):
    """`problems` holds the health code and the text of each finding of the latest check."""

    task_name = "check of the copies of bricks"

    def __init__(self, membership: Membership) -> None:
        self._membership = membership
        self._disks: dict[tuple[str, str], Location] = {}  # Every disk that has had a copy.
        self._wake = asyncio.Event()
        self.problems: list[tuple[str, str]] = []

    def check_soon(self) -> None:
        self._wake.set()

    async def _run(self) -> None:
        await asyncio.sleep(SETTLE_S)
        await self._learn_disks_of_bricks()
        while True:
            self._wake.clear()
            await self.check()
            if await wait_event(self._wake, LOOK_S if self._copies() or self.problems else None):
                await asyncio.sleep(SETTLE_S)

    async def check(self) -> None:
        copies, found = self._copies(), []
        for copy in copies:
            if copy.location is not None and copy.location.backend in REMOVAL:
                self._learn(copy.location)
        on_lvm = [
            copy.location
            for copy in copies
            if copy.location and copy.location.backend == "lvm" and not self._has_brick(copy.space)
        ]
        with contextlib.suppress(ProvisionFailed):
            pools = await thin.filling_pools(on_lvm) if on_lvm else []
            found += [("THIN_POOL_FULL", text) for text in pools]
        for disk in list(self._disks.values()):
            with contextlib.suppress(ProvisionFailed, OSError):
                strays = self._strays(await backends.of(disk).copies(disk))
                found += [("SPACE_NOT_FREED", _describe(stray)) for stray in strays]
        self.problems = found

    def _copies(self) -> list[DiskCopy]:
        return disk_copies.of_peer(self._membership.view(), self._membership.peer_id)

    def _has_brick(self, key: str) -> bool:
        space = model.read(self._membership.store, key, Space) if key else None
        return space is not None and not space.leaving

    def _learn(self, location: Location) -> None:
        self._disks[location.backend, location.disk or location.group] = location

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


def _describe(stray: Location) -> str:
    where = {
        "btrfs": f"/{stray.name} in the btrfs file system {stray.disk}",
        "lvm": f"{stray.group}/{stray.name}",
    }.get(stray.backend, stray.name)
    return (
        f"{where} is a copy of a brick that belongs to no snapshot or volume; if it is not needed, "
        f"remove it with `{REMOVAL[stray.backend]}`"
    )
