"""The REST bodies of snapshots. Those that GlusterD2 has keep its field names."""

import time
from datetime import UTC, datetime

import msgspec

from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.volumes import schedules
from gd2raft.features.snapshot import records
from gd2raft.features.snapshot.records import Schedule, Snapshot
from gd2raft.features.snapshot.volfiles import served
from gd2raft.rest.schemas import BrickStatus, Shape, VolumeInfo, volume_info


class SnapInfo(Shape, frozen=True, kw_only=True):
    """A snapshot of the volume `parentname`.

    `snapinfo` describes the read-only volume that serves it, under the name of the snapshot.
    `missing-bricks` lists the bricks of which it has no copy. `pause-ms` is the longest time for
    which a brick was paused to take it. `periods` is empty unless a schedule took it.
    `warning` says why its data may be corrupt, and is normally empty.
    """

    id: str
    name: str
    parentname: str
    description: str
    created_at: datetime
    active: bool
    periods: list[str]
    missing_bricks: list[str]
    pause_ms: float
    warning: str = ""
    snapinfo: VolumeInfo


class SnapList(Shape, frozen=True, kw_only=True):
    """The snapshots of one volume, oldest first."""

    parentname: str
    snaps: list[SnapInfo]


class LvsData(Shape, frozen=True, kw_only=True):
    """The storage of a copy. `vgname` is empty unless `backend` is `lvm`.

    `size` is in bytes, and `lvsize` is the same size as LVM prints it.
    """

    backend: str = ""
    device: str = ""
    vgname: str = ""
    size: int = 0
    lvsize: str = ""
    datapercentage: float | None = None


class SnapBrickStatus(Shape, frozen=True, kw_only=True):
    """One brick of a snapshot. `source` is the brick that was copied."""

    brick: BrickStatus
    source: str
    lvs_data: LvsData


class SnapStatus(Shape, frozen=True, kw_only=True):
    """The bricks of the snapshot with the name `snaps`."""

    id: str
    snaps: str
    parentname: str
    active: bool
    snapbrickstatus: list[SnapBrickStatus]


class RestoredOption(Shape, frozen=True, kw_only=True):
    """An option that a restore changes. Null means that the option is not set."""

    name: str
    current: str | None
    restored: str | None


class RestorePreview(Shape, frozen=True, kw_only=True):
    """What a restore would do now.

    `obstacle` says why the snapshot cannot be restored in place, and is empty if it can.
    `missing-bricks` lists the bricks that would not be restored, which requires `force`. `effects`
    describes the changes in sentences.
    """

    snapshot: str
    volume: str
    volume_started: bool
    obstacle: str
    options: list[RestoredOption]
    missing_bricks: list[str]
    effects: list[str]


class VolumeLimits(Shape, frozen=True, kw_only=True):
    """The limits of one volume, as numbers of snapshots, and how many it has."""

    volume: str
    snap_max_hard_limit: int
    effective_hard_limit: int
    effective_soft_limit: int
    count: int


class SnapConfig(Shape, frozen=True, kw_only=True):
    """The settings of the pool. `snap-max-soft-limit` is a percentage of the hard limit."""

    snap_max_hard_limit: int
    snap_max_soft_limit: int
    auto_delete: bool
    activate_on_create: bool
    volumes: list[VolumeLimits]


class ScheduleInfo(Shape, frozen=True, kw_only=True):
    """A volume's schedule, with the number of snapshots that each period keeps.

    `at` is in UTC. `next-run` is in the past while a run is overdue. `missed` says why the latest
    run failed or was late, and is otherwise empty.
    """

    volume: str
    hourly: int = 0
    daily: int = 0
    weekly: int = 0
    monthly: int = 0
    at: str
    last_run: datetime | None
    next_run: datetime
    missed: str


def _moment(epoch_s: float) -> datetime:
    return datetime.fromtimestamp(int(epoch_s), UTC)


def snap_info(view: model.View, snapshot: Snapshot) -> SnapInfo:
    copies = records.copies_of(view, snapshot)
    info = volume_info(view, served(view, snapshot).volume)
    return SnapInfo(
        id=snapshot.id,
        name=snapshot.name,
        parentname=snapshot.volume,
        description=snapshot.description,
        created_at=_moment(snapshot.created),
        active=snapshot.active,
        periods=list(snapshot.periods),
        missing_bricks=[
            brick_name(view, b) for b in snapshot.source.bricks() if b.id not in copies
        ],
        pause_ms=max((copy.pause_ms for copy in copies.values()), default=0.0),
        warning=snapshot.warning,
        snapinfo=msgspec.structs.replace(info, name=snapshot.name),
    )


def snap_config(view: model.View, volumes: list[str]) -> SnapConfig:
    settings = records.settings(view)
    return SnapConfig(
        snap_max_hard_limit=settings.hard_limit,
        snap_max_soft_limit=settings.soft_limit_percent,
        auto_delete=settings.auto_delete,
        activate_on_create=settings.activate_on_create,
        volumes=[
            VolumeLimits(
                volume=name,
                snap_max_hard_limit=records.own_limit(view, name),
                effective_hard_limit=records.hard_limit(view, name),
                effective_soft_limit=records.soft_limit(view, name),
                count=len(view.snapshot_names(name)),
            )
            for name in volumes
        ],
    )


def schedule_info(schedule: Schedule) -> ScheduleInfo:
    # The schedule of a new volume has skipped its first run at the moment when it was set.
    runs = [at for at in schedule.taken.values() if at != schedule.changed]
    return ScheduleInfo(
        volume=schedule.volume,
        hourly=schedule.keep.get("hourly", 0),
        daily=schedule.keep.get("daily", 0),
        weekly=schedule.keep.get("weekly", 0),
        monthly=schedule.keep.get("monthly", 0),
        at=schedules.time_of(schedule.offset_s),
        last_run=_moment(max(runs)) if runs else None,
        next_run=_moment(schedules.next_run(schedule, time.time())),
        missed=schedule.missed,
    )
