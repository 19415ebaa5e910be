"""The stored snapshots, limits and schedules.

Keys, below features/snapshot/:
    volumes/VOLUME/NAME    Snapshot. Names are unique in the pool.
    settings               Settings
    limits/VOLUME          Limit
    schedules/VOLUME       Schedule
    successions/PEER-ID    Succession
"""

from collections.abc import Collection, Sequence
from typing import Any

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.copies import availability
from gd2raft.core.keyspace import KeySpace
from gd2raft.core.model import Record
from gd2raft.core.plan import NotFound
from gd2raft.core.storage import disk_copies
from gd2raft.core.storage.devices import hex_of
from gd2raft.core.storage.disk_copies import DiskCopy
from gd2raft.core.volumes import previous_versions, schedules

PREFIX = f"{model.FEATURES}snapshot/"
SNAPSHOTS = model.SNAPSHOTS
SETTINGS = previous_versions.SNAPSHOT_SETTINGS
LIMITS = f"{PREFIX}limits/"
SCHEDULES = f"{PREFIX}schedules/"
SUCCESSIONS = f"{PREFIX}successions/"

HARD_LIMIT_MAX = 256
NO_QUORUM = {availability.TYPE: "none"}


class Snapshot(Record, frozen=True, kw_only=True, omit_defaults=True):
    """A volume at one instant.

    volume_id: The id of the read-only volume that serves the snapshot.
    source: The volume's record at that instant, with the bricks and options of that time.
    created: In epoch seconds, by a clock that may have been wrong.
    number: It is higher than that of every earlier snapshot, or 0 if taken before 0.9.0.
    copies: The id of each brick's DiskCopy, by brick id. A brick that was down has none.
    stale: The ids of copied bricks that were waiting for self-heal.
    quota_limits: The volume's quota records by the last part of their key, or None if there were
        too many to keep.
    periods: For a scheduled snapshot, the periods in which it was the first.
    drained: No write to a disperse set was in flight when the bricks were copied.
    """

    id: str
    name: str
    volume_id: str
    source: model.Volume
    created: float
    copies: dict[str, str]
    number: int = 0
    stale: tuple[str, ...] = ()
    description: str = ""
    active: bool = False
    quota_limits: dict[str, dict[str, Any]] | None = {}
    periods: tuple[str, ...] = ()
    drained: bool = False

    @property
    def warning(self) -> str:
        """Why the snapshot's data cannot be trusted, or ""."""
        if self.source.kind != "disperse" or self.drained:
            return ""
        return (
            f"snapshot {self.name} may contain corrupt data in files that were being written, "
            "because it was taken of a dispersed volume without waiting for writes in flight"
        )

    @property
    def volume(self) -> str:
        """The name of the volume of which the snapshot was taken."""
        return self.source.name

    @property
    def volume_name(self) -> str:
        """The name of the volume that serves the snapshot."""
        return hex_of(self.volume_id)

    @property
    def key(self) -> str:
        return f"{SNAPSHOTS}{self.volume}/{self.name}"


class _Order(Record, frozen=True, kw_only=True):
    """The fields by which snapshots are sorted, which are much quicker to decode than all."""

    created: float
    number: int = 0


class Settings(Record, frozen=True, kw_only=True, omit_defaults=True):
    """The settings of the pool. `hard_limit` is the most snapshots that one volume may have."""

    hard_limit: int = HARD_LIMIT_MAX
    soft_limit_percent: int = 90
    auto_delete: bool = False
    activate_on_create: bool = False


class Limit(Record, frozen=True, kw_only=True, omit_defaults=True):
    """A volume's own hard limit. The lower of this and the pool's limit applies."""

    hard_limit: int = HARD_LIMIT_MAX


class Schedule(schedules.Schedule, frozen=True, kw_only=True, omit_defaults=True):
    """Takes a snapshot of a volume in every period that `keep` lists.

    keep: The number of snapshots to keep, by period.
    """

    keep: dict[str, int]

    def periods(self) -> Collection[str]:
        return self.keep


class Succession(Record, frozen=True, kw_only=True):
    """The peer with the id `new` has yet to inherit some snapshots of the lost peer `old`."""

    old: model.Peer
    new: str


KEY_SPACES = (
    KeySpace(SUCCESSIONS, Succession),
    KeySpace(SNAPSHOTS, Snapshot),
    KeySpace(SETTINGS, Settings),
    KeySpace(LIMITS, Limit),
    KeySpace(SCHEDULES, Schedule),
)


def of_volume(view: model.View, volume: str) -> list[Snapshot]:
    """Return the snapshots of a volume, oldest first."""
    return _oldest_first(view, f"{SNAPSHOTS}{volume}/")


def all_snapshots(view: model.View) -> list[Snapshot]:
    """Return the snapshots of all volumes, oldest first."""
    return _oldest_first(view, SNAPSHOTS)


def _oldest_first(view: model.View, prefix: str) -> list[Snapshot]:
    return sorted(
        model.read_all(view.reader, prefix, Snapshot),
        key=lambda each: (each.number, each.created, each.name),
    )


def find(view: model.View, name: str) -> Snapshot | None:
    for key, item in view.reader.list(SNAPSHOTS):
        if key.rpartition("/")[2] == name:
            return model.load(key, item.value, Snapshot)
    return None


def lookup(view: model.View, name: str) -> Snapshot:
    """Return the snapshot with this name or id, or raise NotFound."""
    found = find(view, name) or next((s for s in all_snapshots(view) if s.id == name), None)
    if found is None:
        raise NotFound(
            f"snapshot {name[:300]} does not exist",
            hint="`gd2 snapshot list` shows the snapshots",
            code="snapshot-not-found",
        )
    return found


def copies_of(view: model.View, snapshot: Snapshot) -> dict[str, DiskCopy]:
    """Return the snapshot's copies by brick id, except those that left with a detached peer."""
    return {
        brick.id: copy
        for brick in snapshot.source.bricks()
        if brick.id in snapshot.copies
        and (copy := disk_copies.find(view, brick.peer_id, snapshot.copies[brick.id]))
    }


def is_complete(volume: model.Volume, missing: set[str], stale: set[str]) -> bool:
    """Return whether every file can be read without the `missing` bricks.

    Stale bricks count against a subvolume only if it also lacks a brick. Otherwise the sources for
    their self-heal are in the snapshot too.
    """
    affected = (s for s in volume.subvols if any(brick.id in missing for brick in s.bricks))
    return availability.usable(replace(volume, subvols=tuple(affected)), missing | stale)


def missing(view: model.View, snapshot: Snapshot, lost: Collection[str] | None = None) -> set[str]:
    """Return the ids of the bricks without a copy. `lost` is newer than what the peers have stored."""
    copies = copies_of(view, snapshot)
    lost = [brick for brick, copy in copies.items() if copy.lost] if lost is None else lost
    return {b.id for b in snapshot.source.bricks() if b.id not in copies or b.id in lost}


def has_all_files(snapshot: Snapshot, gone: set[str]) -> bool:
    """Return whether every file can be read. Nobody writes, so one current replica is enough."""
    source = replace(snapshot.source, options=snapshot.source.options | NO_QUORUM)
    return is_complete(source, gone, set(snapshot.stale))


def last_good(view: model.View, volume: str) -> Snapshot | None:
    """Return the volume's newest snapshot that has all files and no known damage."""
    stored = view.reader.list(f"{SNAPSHOTS}{volume}/")
    order = {key: model.load(key, item.value, _Order) for key, item in stored}
    for key in sorted(order, key=lambda key: (order[key].number, order[key].created), reverse=True):
        snapshot = view.record(key, Snapshot)
        if snapshot is None or snapshot.warning:
            continue
        damaged = {brick for brick, copy in copies_of(view, snapshot).items() if copy.damage}
        if has_all_files(snapshot, missing(view, snapshot) | damaged):
            return snapshot
    return None


def settings(view: model.View) -> Settings:
    return model.read(view.reader, SETTINGS, Settings) or Settings()


def own_limit(view: model.View, volume: str) -> int:
    return (model.read(view.reader, LIMITS + volume, Limit) or Limit()).hard_limit


def hard_limit(view: model.View, volume: str) -> int:
    """Return the most snapshots that the volume may have."""
    return min(settings(view).hard_limit, own_limit(view, volume))


def soft_limit(view: model.View, volume: str) -> int:
    """Return the number of snapshots above which there is a warning, or the oldest is deleted."""
    return hard_limit(view, volume) * settings(view).soft_limit_percent // 100


def schedule_of(view: model.View, volume: str) -> Schedule | None:
    return model.read(view.reader, SCHEDULES + volume, Schedule)


def all_schedules(view: model.View) -> list[Schedule]:
    return model.read_all(view.reader, SCHEDULES, Schedule)


def expired(schedule: Schedule, snapshots: Sequence[Snapshot]) -> list[Snapshot]:
    """Return the snapshots that none of their periods keeps. `snapshots` is ordered oldest first.

    A snapshot that was taken by hand never expires. Neither does one of a period that the schedule
    no longer has.
    """
    kept = {
        snapshot.id
        for period, count in schedule.keep.items()
        for snapshot in [each for each in snapshots if period in each.periods][-count:]
    }
    return [
        snapshot
        for snapshot in snapshots
        if snapshot.periods and set(snapshot.periods) <= schedule.keep.keys()
        if snapshot.id not in kept
    ]
