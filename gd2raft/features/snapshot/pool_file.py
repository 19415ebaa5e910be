"""The snapshot settings and schedules in the pool file of `gd2 apply`. This module does no I/O."""

from collections import Counter
from collections.abc import Iterator
from typing import Annotated, Any

import msgspec

from gd2raft.core import model
from gd2raft.core.plan import View
from gd2raft.core.pool_file import Action, Entry, PoolSection, VolumeSection, described, located
from gd2raft.core.volumes.schedules import PERIODS, offset_of, time_of
from gd2raft.features.snapshot import records
from gd2raft.features.snapshot.commands.config import SnapshotConfig
from gd2raft.features.snapshot.commands.delete import SnapshotDelete
from gd2raft.features.snapshot.commands.schedule import (
    SnapshotSchedule,
    SnapshotUnschedule,
)

Kept = Annotated[int, described("The number of snapshots to keep. The default is to take none.")]


class Settings(Entry, frozen=True, kw_only=True):
    snap_max_hard_limit: Annotated[int, described("The most snapshots of one volume.")] | None = (
        None
    )
    snap_max_soft_limit: Annotated[int, described("A percentage of the hard limit.")] | None = None
    auto_delete: Annotated[bool, described("Delete the oldest above the soft limit.")] | None = None
    activate_on_create: Annotated[bool, described("Activate new snapshots.")] | None = None


class Schedule(Entry, frozen=True, kw_only=True):
    hourly: Kept = 0
    daily: Kept = 0
    weekly: Kept = 0
    monthly: Kept = 0
    at: Annotated[str, described("The time of day, as HH:MM in UTC.")] = "00:00"


def _differing(settings: records.Settings, other: records.Settings) -> dict[str, Any]:
    """Return the values of `settings` that `other` does not have, by the name of their setting."""
    theirs = _named(other)
    return {name: value for name, value in _named(settings).items() if value != theirs[name]}


def _named(settings: records.Settings) -> dict[str, Any]:
    return {
        "snap_max_hard_limit": settings.hard_limit,
        "snap_max_soft_limit": settings.soft_limit_percent,
        "auto_delete": settings.auto_delete,
        "activate_on_create": settings.activate_on_create,
    }


def _export_settings(view: View) -> Settings | None:
    changed = _differing(records.settings(view), records.Settings())
    return Settings(**changed) if changed else None


def _settings_actions(view: View, wanted: Settings) -> Iterator[Action]:
    auto_deletes = wanted.auto_delete
    if auto_deletes is None:
        auto_deletes = records.settings(view).auto_delete
    for field, current in _named(records.settings(view)).items():
        if (value := getattr(wanted, field)) not in (None, current):
            name = field.replace("_", "-")
            word = ("disable", "enable")[value] if isinstance(value, bool) else str(value)
            lowers = field.endswith("_limit") and value < current
            deletes = auto_deletes and (lowers or (field == "auto_delete" and _has_excess(view)))
            yield Action(
                SnapshotConfig(**{field: value}),
                ("snapshot", "config", name, word),
                (name,),
                "lets auto-delete remove the oldest snapshots" if deletes else "",
            )


def _has_excess(view: View) -> bool:
    """Return whether a volume has so many snapshots that auto-delete would remove one."""
    counts = Counter(snapshot.volume for snapshot in records.all_snapshots(view))
    return any(count >= records.soft_limit(view, name) for name, count in counts.items())


def _export_schedule(view: View, volume: model.Volume) -> Schedule | None:
    if (found := records.schedule_of(view, volume.name)) is None:
        return None
    keep: dict[str, Any] = {period: found.keep.get(period, 0) for period in PERIODS}
    return Schedule(**keep, at=time_of(found.offset_s))


def _schedule_actions(view: View, volume: model.Volume, wanted: Schedule) -> Iterator[Action]:
    with located("at"):
        wanted = msgspec.structs.replace(wanted, at=time_of(offset_of(wanted.at)))
    current, command = _export_schedule(view, volume), ("snapshot", "schedule", volume.name)
    if not any(getattr(wanted, period) for period in PERIODS):
        if current is not None:
            yield Action(SnapshotUnschedule(volume=volume.name), (*command, "off"))
        return
    old = msgspec.structs.asdict(current or Schedule())
    changed = {k: v for k, v in msgspec.structs.asdict(wanted).items() if v != old[k]}
    fewer = [period for period in PERIODS if 0 < changed.get(period, 0) < old[period]]
    if changed:
        yield Action(
            SnapshotSchedule(volume=volume.name, **changed),
            (*command, *(word for k, v in changed.items() for word in (f"--{k}", str(v)))),
            destructive=f"deletes the older {' and '.join(fewer)} snapshots" if fewer else "",
        )


def _delete_snapshots(view: View, volume: model.Volume) -> Iterator[Action]:
    for snapshot in records.of_volume(view, volume.name):
        yield Action(
            SnapshotDelete(snapshot=snapshot.name),
            ("snapshot", "delete", snapshot.name),
            destructive=f"deletes the snapshots of volume {volume.name}",
        )


SECTIONS = (
    PoolSection(
        key="snapshot-config",
        type=Settings,
        summary="The limits and settings of volume snapshots.",
        export=_export_settings,
        actions=_settings_actions,
    ),
    VolumeSection(
        key="snapshot-schedule",
        type=Schedule,
        summary="Regular snapshots of the volume. An empty mapping removes the schedule.",
        export=_export_schedule,
        actions=_schedule_actions,
        before_deletion=_delete_snapshots,
    ),
)
