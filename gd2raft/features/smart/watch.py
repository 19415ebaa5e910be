"""Reads the SMART data of this peer's disks once a day, and stores what has changed."""

from __future__ import annotations

import asyncio
import time

from msgspec.structs import replace

from gd2raft.core import plan
from gd2raft.core.pool import feature_levels
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.smart import records, topology, verdict
from gd2raft.features.smart.records import Disk, Disks
from gd2raft.features.smart.smartctl import Reading, Smartctl
from gd2raft.features.smart.topology import PhysicalDisk

SETTLE_S, LOOK_S = 30.0, 60.0
"""The first look waits until disks are mounted. Later ones notice new disks and moved bricks."""
READ_S, READ_AGAIN_S = 86400.0, 3600.0
"""The shorter interval is for a disk that is failing, or that was asleep or did not answer."""
COMMIT_S = 10.0
BRICKS_MAX = 20


class Watch:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._smartctl = Smartctl()
        self._settled_at = time.monotonic() + SETTLE_S
        self._tried_at: dict[str, float] = {}
        self._readings: dict[str, Reading] = {}

    async def reconcile(self) -> float:
        if (left_s := self._settled_at - time.monotonic()) > 0:
            return left_s
        if feature_levels.enabled(self._context.view(), "disk-health"):
            disks = await asyncio.to_thread(topology.disks_under, self._paths())
            self._tried_at = {key: at for key, at in self._tried_at.items() if key in disks}
            self._readings = {key: each for key, each in self._readings.items() if key in disks}
            due = [key for key in disks if self._is_due(key)]
            await asyncio.gather(*(self._read(key, disks[key].device) for key in due))
            await self._store(disks)
        return LOOK_S

    def _paths(self) -> list[str]:
        context, view = self._context, self._context.view()
        volumes = filter(None, map(view.volume, view.bricks_of(context.peer_id).volumes))
        return [str(context.state_dir), *(b.path for v in volumes for b in context.bricks(v))]

    def _is_due(self, key: str) -> bool:
        stored = records.of_peer(self._context.view(), self._context.peer_id)
        is_well = key in self._readings and not any(d.problems for d in stored if d.id == key)
        interval_s = READ_S if is_well else READ_AGAIN_S
        return key not in self._tried_at or time.monotonic() >= self._tried_at[key] + interval_s

    async def _read(self, key: str, device: str) -> None:
        reading = await self._smartctl.read(device)
        self._tried_at[key] = time.monotonic()
        self._readings.pop(key, None)
        if reading is not None:
            self._readings[key] = reading

    async def _store(self, disks: dict[str, PhysicalDisk]) -> None:
        context, view = self._context, self._context.view()
        stored = {disk.id: disk for disk in records.of_peer(view, context.peer_id)}
        known = {key: stored[key] for key in disks if key in stored}  # Silence clears nothing.
        for key, reading in self._readings.items():
            known[key] = verdict.judged(stored.get(key, Disk(id=key)), reading, time.time())
        found = {key: self._placed(disk, disks[key]) for key, disk in sorted(known.items())}
        if found != stored and view.peer(context.peer_id):
            change = plan.put(
                view, records.DISKS + context.peer_id, Disks(disks=(*found.values(),))
            )
            commit = plan.make_commit(view.reader, (), (change,))
            await context.store.commit(commit, timeout_s=COMMIT_S)

    def _placed(self, disk: Disk, physical: PhysicalDisk) -> Disk:
        """Only a failing disk names its bricks, so that other changes of bricks store nothing."""
        if not disk.problems:
            return disk
        state = str(self._context.state_dir)
        bricks = sorted(physical.paths - {state})
        return replace(
            disk,
            device=physical.device,
            bricks=tuple(bricks[:BRICKS_MAX]),
            unlisted=len(bricks[BRICKS_MAX:]),
            has_state=state in physical.paths,
            arrays=tuple(sorted(physical.arrays)),
        )


CONTROLLER = Controller(
    name="disk health", reconcile=lambda context: context.instance(Watch).reconcile()
)
