"""The health findings about snapshots. The core reports on their disks and processes."""

from collections import Counter
from collections.abc import Iterator

from gd2raft.core import model
from gd2raft.core.findings import About, Code, Finding, Severity
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.volumes import schedules
from gd2raft.core.wording import counted, some
from gd2raft.features.snapshot import records

MISSED = Code(
    "SNAPSHOT_MISSED",
    Severity.WARNING,
    "A scheduled snapshot cannot be taken. The finding ends when a retry succeeds. See "
    "[schedules](../operate/snapshots.md#schedules).",
    "Fix the cause that the finding names. The leader retries a failed run automatically.",
    "gd2 snapshot schedule {volume}",
)
LATE = Code(
    "SNAPSHOT_LATE",
    Severity.INFO,
    "The latest scheduled snapshot was taken more than 15 minutes late, for example because the "
    "pool was down. The notice ends with the next snapshot that is taken on time.",
    "No action is needed. If the servers are always off at that time, choose another one with "
    "`gd2 snapshot schedule VOLUME --at HH:MM`.",
    "gd2 snapshot schedule {volume}",
)
LIMIT = Code(
    "SNAPSHOT_LIMIT",
    Severity.WARNING,
    "A volume has more snapshots than its soft limit. At the hard limit, no more can be taken.",
    "Delete snapshots that you no longer need, or change the limits with `gd2 snapshot config`.",
    "gd2 snapshot list {volume}",
)
LOST = Code(
    "SNAPSHOT_LOST",
    Severity.WARNING,
    "A snapshot is missing files, because disks or peers that held its copies are gone.",
    "If a disk is only disconnected, reconnect and mount it. Otherwise activate the snapshot with "
    "`force` to copy the remaining files that you need. Then take a new snapshot, and delete the "
    "damaged one.",
    "gd2 snapshot list {volume}",
)
UNSAFE = Code(
    "SNAPSHOT_UNSAFE",
    Severity.WARNING,
    "A snapshot of a dispersed volume was taken by glusterd or by gd2raft before 0.9.0, which did "
    "not wait for writes in flight. Files that were being written may contain corrupt data, even "
    "in parts that had been synced, and reading them gives no error.",
    "Verify the files that you take from such a snapshot. Delete it when you have a newer backup.",
    "gd2 snapshot list {volume}",
)


def _missed(view: model.View) -> Iterator[Finding]:
    for schedule in records.all_schedules(view):
        if schedules.is_failing(schedule):
            name = schedule.volume
            what = f"a scheduled snapshot of volume {name} was missed: {schedule.missed}"
            yield Finding(MISSED, what, About.VOLUME, name, "", name, schedule.missed_at)


def _late(view: model.View) -> Iterator[Finding]:
    for schedule in records.all_schedules(view):
        if schedule.missed and not schedules.is_failing(schedule):
            name = schedule.volume
            what = f"the latest scheduled snapshot of volume {name} was taken late"
            yield Finding(LATE, what, About.VOLUME, name, "", name, schedule.missed_at)


def _near_limit(view: model.View) -> Iterator[Finding]:
    counts = Counter(key.split("/")[-2] for key, _ in view.reader.list(records.SNAPSHOTS))
    for name, count in counts.items():
        if count > records.soft_limit(view, name):
            limit = records.hard_limit(view, name)
            what = f"volume {name} has {counted(count, 'snapshot')}, and its limit is {limit}"
            yield Finding(LIMIT, what, About.VOLUME, name, volume=name)


def _lost(view: model.View) -> Iterator[Finding]:
    damaged: dict[str, list[str]] = {}
    for snapshot in records.all_snapshots(view):
        if not records.has_all_files(snapshot, records.missing(view, snapshot)):
            damaged.setdefault(snapshot.volume, []).append(snapshot.name)
    for name, snapshots in damaged.items():
        what = f"these snapshots of volume {name} have lost too many bricks: {some(snapshots, 5)}"
        yield Finding(LOST, what, About.VOLUME, name, volume=name)


def _unsafe(view: model.View) -> Iterator[Finding]:
    unsafe: dict[str, list[str]] = {}
    for snapshot in records.all_snapshots(view):
        if snapshot.warning:
            unsafe.setdefault(snapshot.volume, []).append(snapshot.name)
    for name, snapshots in unsafe.items():
        what = f"these snapshots of volume {name} may contain corrupt data: {some(snapshots, 5)}"
        yield Finding(UNSAFE, what, About.VOLUME, name, volume=name)


CHECKS = (
    HealthCheck(MISSED, _missed),
    HealthCheck(LATE, _late),
    HealthCheck(LIMIT, _near_limit),
    HealthCheck(LOST, _lost),
    HealthCheck(UNSAFE, _unsafe),
)
