"""Records this peer's problems: offline or crashed bricks and services, full disks, pending heals
and split-brain.

Processes are checked whenever one changes, and disk_watch.py checks the files. The task sleeps
while there are no bricks.
"""

import asyncio
import time
from collections.abc import Callable, Iterator, Mapping

import msgspec

from gd2raft.brick import heal_index
from gd2raft.core import model
from gd2raft.core.copies.heal_blockers import STALLED
from gd2raft.core.copies.heal_progress import StuckFiles
from gd2raft.core.monitoring.bricks.codes import (
    BRICK_FULL,
    BRICK_HANGS,
    BRICK_LINKS_BROKEN,
    BRICK_OFFLINE,
    DISK_FAILED,
    SERVICE_OFFLINE,
)
from gd2raft.core.monitoring.conditions import (
    COPY_BEHIND,
    FILES_BUSY,
    MACHINE,
    WRITES_INTERRUPTED,
    Condition,
    lost_bricks,
)
from gd2raft.core.monitoring.events.gluster_events import split_brains
from gd2raft.core.monitoring.security.codes import CERTIFICATE_ENDS
from gd2raft.core.monitoring.volumes.codes import (
    FORMAT_MISMATCH,
    HEAL_PENDING,
    HEAL_STUCK,
    SPLIT_BRAIN,
)
from gd2raft.core.restored_bricks import restored_copies
from gd2raft.core.volumes.brick_layout import HEAL_DIRECTORY
from gd2raft.core.volumes.stored_format import format_of
from gd2raft.feature_context import FeatureContext
from gd2raft.membership import Membership
from gd2raft.observe.bricks import crash_watch
from gd2raft.observe.bricks.brick_disk import Disk, WatchedBrick
from gd2raft.observe.bricks.disk_watch import CertificateEnds, DiskWatch, Notices
from gd2raft.observe.bricks.hang_watch import RECORDED, HangWatch
from gd2raft.observe.bricks.hung_crashes import HungCrashes
from gd2raft.observe.bricks.link_watch import LinkWatch
from gd2raft.observe.bricks.split_brain_search import Pending, SplitBrainSearch
from gd2raft.observe.events.notebook import Notebook
from gd2raft.process import ProcessManager
from gd2raft.tasks import cancel_tasks, loop_time, start_supervised, wait_event

SHARE_MAX = 0.05
"""Maximum share of the daemon's time. Every change triggers a check of all local volumes."""
LOOK_S = 2.0
CRASHES_LOOK_S = 60.0
START_S, SERVICE_START_S = 5.0, 60.0
"""Time that a brick and a service may take to come online, unless they have failed.

No client waits for a service, and on a busy peer its slow start is not worth a warning.
"""
REPORT_S = 5.0
"""Allowed clock skew: another peer may date a split-brain this long before its heal began."""


class LocalWatch:
    """Call start(), then changed() whenever a process or the state may have changed."""

    def __init__(
        self,
        membership: Membership,
        processes: ProcessManager,
        notebook: Notebook,
        certificate_ends: CertificateEnds,
        notices: Notices,
        context: FeatureContext,
    ) -> None:
        self._files = DiskWatch(certificate_ends, notices, self.changed)
        self._search = SplitBrainSearch(context, self.changed)
        self._links = LinkWatch(self.changed)
        self._hangs = HangWatch(context, self.changed)
        self.on_look: Callable[[], None] = lambda: None
        self._stalled: Mapping[str, StuckFiles] = {}
        self._context = context
        self._membership = membership
        self._processes = processes
        self._notebook = notebook
        self._missed: dict[str, float] = {}  # When each process, by key, went offline.
        self._dispersed = False
        # Split-brain gfids, kept after their events are deleted.
        self._reported: dict[str, frozenset[str]] = {}
        self._first_look_at = 0.0
        self._has_crashes = False
        self._awaited: set[str] = set()  # Crashed services that this daemon has not run yet.
        self._unchecked: dict[str, Condition] = {}  # Recorded before this daemon started.
        self._wake = asyncio.Event()
        self._tasks: list[asyncio.Task[None]] = []

    def start(self) -> None:
        self._tasks = [
            start_supervised("process watch", self._run),
            start_supervised("disk watch", self._files.run),
            start_supervised("watch for hung bricks", self._hangs.run),
            start_supervised("watch for hung crashes", HungCrashes(self._processes).run),
            start_supervised("split-brain search", lambda: self._search.run(self._pending)),
            start_supervised("sampling of bricks' links", self._links.run),
        ]

    async def close(self) -> None:
        await cancel_tasks(*self._tasks)

    def changed(self) -> None:
        self._wake.set()

    def unhealed(self) -> list[tuple[model.Volume, model.Brick, Disk]]:
        """Return the bricks on which self-heal has work. `on_look` is called when they may change."""
        disks = {path: disk for path, disk in self._files.disks.items() if disk.needs_pass}
        return [
            (v, b, disks[b.path]) for v, b in (self._bricks() if disks else ()) if b.path in disks
        ]

    def disk(self, path: str) -> Disk:
        return self._files.disks.get(path, Disk())

    def report_stalled(self, names: Mapping[str, StuckFiles]) -> None:
        """Set the names of the files on which self-heal fails, by the path of a brick."""
        if names != self._stalled:
            self._stalled = names
            self.changed()

    def conditions_changed(self) -> None:
        """Check again if there are dispersed bricks or pending heals, which depend on other peers."""
        if self._dispersed or any(disk.needs_pass for disk in self._files.disks.values()):
            self.changed()

    async def _run(self) -> None:
        while True:
            began = time.thread_time()
            if self._membership.current:
                self._look()
            self._wake.clear()
            await asyncio.sleep(min(LOOK_S, (time.thread_time() - began) / SHARE_MAX))
            waits = self._missed or self._unchecked or not self._membership.current
            rest_s = CRASHES_LOOK_S if self._has_crashes else None
            await wait_event(self._wake, LOOK_S if waits else rest_s)

    def _look(self) -> None:
        found, well = [], set()
        bricks = list(self._bricks())
        self._dispersed = any(volume.kind == "disperse" for volume, _ in bricks)
        if not self._first_look_at:
            self._first_look_at = time.monotonic()
            self._resume({brick.path for _, brick in bricks})
        elif time.monotonic() - self._first_look_at >= START_S:
            self._unchecked = {}
        self._reported = reported = {
            volume: gfids | self._reported.get(volume, gfids)
            for volume, gfids in split_brains(
                self._membership.view(), self._heals_since(bricks)
            ).items()
        }
        self._search.watch(frozenset(brick.path for _, brick in self._pending()))
        self._links.watch({b.path: self._processes.status(b.path).pid for _, b in bricks})
        self._hangs.watch([brick for _, brick in bricks])
        self._files.watch(
            [self._watched(v, brick, reported.get(v.name, frozenset())) for v, brick in bricks]
        )
        for condition, wrong in self._all(bricks):
            self._unchecked.pop(condition.key, None)
            if wrong:
                found.append(condition)
            else:
                well.add(condition.key)
        found += self._unchecked.values()
        found += self._crashes(bricks)
        self._notebook.conditions(self._membership.peer_id, found, well)
        self.on_look()

    def _crashes(self, bricks: list[tuple[model.Volume, model.Brick]]) -> list[Condition]:
        stored = self._notebook.found(self._membership.peer_id).found
        volumes = dict.fromkeys(self._processes.keys(), "")
        volumes |= {brick.path: volume.name for volume, brick in bricks}
        self._awaited -= volumes.keys()
        if time.monotonic() - self._first_look_at >= SERVICE_START_S:
            self._awaited.clear()
        new = self._processes.take_crashes()
        found = crash_watch.updated(stored, new, volumes, time.time(), self._awaited)
        self._has_crashes = bool(found)
        return found

    def _pending(self) -> list[Pending]:
        return [(v, brick) for v, brick, disk in self.unhealed() if disk.heals]

    def _heals_since(self, bricks: list[tuple[model.Volume, model.Brick]]) -> dict[str, float]:
        """Return when each volume's pending heals began. Earlier split-brains are resolved."""
        disks, since = self._files.disks, dict[str, float]()
        noted = {
            each.name: each.since
            for each in self._notebook.found(self._membership.peer_id).found
            if each.code == HEAL_PENDING.name
        }
        for volume, brick in bricks:
            if disks.get(brick.path, Disk()).heals:
                at = noted.get(brick.path, time.time()) - REPORT_S
                since[volume.name] = min(at, since.get(volume.name, at))
        return since

    def _resume(self, paths: set[str]) -> None:
        """Restore the problems recorded before this daemon started, until they are rechecked."""
        disks = self._files.disks
        for known in self._notebook.found(self._membership.peer_id).found:
            disk = disks.get(known.name, Disk())
            if known.crashes is not None:
                if not known.volume:
                    self._awaited.add(known.name)
            elif not known.brick:
                self._unchecked[known.key] = known
            elif known.name in paths and known.code == HEAL_PENDING.name:
                disks[known.name] = disk._replace(heals=True)
            elif known.name in paths and known.code == BRICK_HANGS.name:
                self._hangs.stalls[known.name] = RECORDED
            elif known.name in paths and known.code == BRICK_LINKS_BROKEN.name:
                self._links.broken[known.name] = known.why
            elif known.name in paths and known.code == SPLIT_BRAIN.name:
                disks[known.name] = disk._replace(split=True)
            elif known.name in paths and known.code == BRICK_FULL.name:
                inodes = known.reason == "inodes"
                disks[known.name] = disk._replace(percent=known.percent, inodes=inodes)

    def _all(
        self, bricks: list[tuple[model.Volume, model.Brick]]
    ) -> Iterator[tuple[Condition, bool]]:
        """Yield every possible problem and whether it is present."""
        seen = set()
        noted = {each.key for each in self._notebook.found(self._membership.peer_id).found}
        for volume, brick in bricks:
            key = brick.path
            seen.add(key)
            status = self._processes.status(key)
            down = Condition(
                code=BRICK_OFFLINE.name,
                name=key,
                volume=volume.name,
                brick=brick.id,
                why=status.last_error,
                reason=status.reason,
            )
            yield down, self._is_down(key, START_S, was=down.key in noted)
            plain = msgspec.structs.replace(down, why="", reason="")
            if status.online:
                why = self._hangs.stalls[key].why
                yield msgspec.structs.replace(plain, code=BRICK_HANGS.name, why=why), bool(why)
            if (example := self._links.broken.get(key)) is not None:
                yield (
                    msgspec.structs.replace(plain, code=BRICK_LINKS_BROKEN.name, why=example),
                    bool(example),
                )
            if (disk := self._files.disks.get(key)) is not None:
                # The heal index of a rolled-back brick describes the past.
                current = restored_copies.find(self._membership.view(), brick) is None
                heals = disk.heals and current
                used = f"{disk.percent} % {'of its inodes are used' if disk.inodes else 'used'}"
                full = msgspec.structs.replace(
                    plain,
                    code=BRICK_FULL.name,
                    why=used,
                    percent=disk.percent,
                    reason="inodes" if disk.inodes else "",
                )
                yield full, disk.percent > 0
                yield msgspec.structs.replace(plain, code=HEAL_PENDING.name), heals
                for other in volume.bricks() if heals and disk.accused else ():
                    if volume.pending_name(other) in disk.accused:
                        about = {"name": other.id, "brick": other.id}
                        yield msgspec.structs.replace(plain, code=COPY_BEHIND, **about), True
                if interrupted := disk.interrupted and current:
                    yield msgspec.structs.replace(plain, code=WRITES_INTERRUPTED), True
                if any(disk.misfit):
                    setting, why = disk.misfit
                    yield (
                        msgspec.structs.replace(
                            plain, code=FORMAT_MISMATCH.name, reason=setting, why=why
                        ),
                        True,
                    )
                if disk.failure:
                    yield (
                        msgspec.structs.replace(plain, code=DISK_FAILED.name, why=disk.failure),
                        True,
                    )
                stalled, busy = self._stalled.get(key, StuckFiles())
                if busy and heals:
                    yield msgspec.structs.replace(plain, code=FILES_BUSY, name=busy), True
                if heals and disk.nameless:
                    files = ", ".join(f"<gfid:{gfid}>" for gfid in disk.nameless)
                    yield msgspec.structs.replace(plain, code=HEAL_STUCK.name, why=files), True
                elif stalled and (heals or interrupted):
                    stuck = msgspec.structs.replace(plain, code=HEAL_STUCK.name, reason=STALLED)
                    yield msgspec.structs.replace(stuck, why=stalled), True
                if disk.split:
                    yield msgspec.structs.replace(plain, code=SPLIT_BRAIN.name), True
        for notice in self._files.notices:
            yield Condition(code=notice.code, name=MACHINE, why=notice.what), True
        for name, ends in self._files.ending.items():
            condition = Condition(code=CERTIFICATE_ENDS.name, name=name, volume=name, why=ends)
            yield condition, bool(ends)
        for status in self._processes.services_status():
            if status.finished or status.key.startswith("rebalance"):
                continue  # Their job reports on these.
            seen.add(status.key)
            condition = Condition(
                code=SERVICE_OFFLINE.name,
                name=status.key,
                why=status.last_error,
                reason=status.reason,
            )
            yield condition, self._is_down(status.key, SERVICE_START_S, was=condition.key in noted)
        for key in self._missed.keys() - seen:
            del self._missed[key]

    def _bricks(self) -> Iterator[tuple[model.Volume, model.Brick]]:
        for volume in self._context.started_volumes():
            yield from ((volume, brick) for brick in self._context.bricks(volume))

    def _is_down(self, key: str, start_s: float, *, was: bool) -> bool:
        status = self._processes.status(key)
        if status.online:
            self._missed.pop(key, None)
            return False
        now = loop_time()
        since = self._missed.setdefault(key, now)
        return was or bool(status.last_error) or now - since >= start_s

    def _witness_of(self, volume: model.Volume, brick: model.Brick) -> frozenset[str]:
        if volume.kind != "replicate" or not self.disk(brick.path).heals:
            return frozenset()
        bricks = next(subvol.bricks for subvol in volume.subvols if brick in subvol.bricks)
        absent = lost_bricks(self._membership.view(), bricks)
        running = (b for b in bricks if absent and b.id not in (*absent, brick.id))
        return frozenset(map(volume.pending_name, running))

    def _watched(
        self, volume: model.Volume, brick: model.Brick, reported: frozenset[str]
    ) -> WatchedBrick:
        lists_writes = volume.kind == "disperse" and not any(
            lost_bricks(self._membership.view(), subvol.bricks)
            for subvol in volume.subvols
            if brick in subvol.bricks
        )
        status = self._processes.status(brick.path)
        reported |= self._search.found.get(brick.path, frozenset())
        members = heal_index.members_of(volume, brick)
        return WatchedBrick(
            brick.path,
            volume.name,
            volume.options,
            status.online,
            lists_writes,
            members,
            reported,
            running=bool(status.pid),
            witness_of=self._witness_of(volume, brick),
            hidden=f"{brick.path}/{HEAL_DIRECTORY}{volume.id}"
            if volume.kind == "replicate"
            else "",
            format=format_of(volume),
        )
