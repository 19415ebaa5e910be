"""The routes that read snapshots, and the replies of the snapshot commands."""

from typing import Any

from gd2raft.beside_loop import beside_loop
from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.storage.disk_copies import DiskCopy
from gd2raft.core.volumes.brick_facts import BrickFacts
from gd2raft.features.snapshot import bricks, records, schemas
from gd2raft.features.snapshot.commands import restore, schedule
from gd2raft.features.snapshot.schemas import (
    LvsData,
    RestorePreview,
    ScheduleInfo,
    SnapBrickStatus,
    SnapConfig,
    SnapInfo,
    SnapList,
    SnapStatus,
)
from gd2raft.features.snapshot.volfiles import served
from gd2raft.rest.backend import Done
from gd2raft.rest.call import Call
from gd2raft.rest.command_routes import Gone, ReplyKind
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import READ, VOLUME, Routes
from gd2raft.rest.schemas import brick_status, hosts_of_volume

ROUTES = Routes(parameters=READ, errors=(404,), scope="pool")
OWN: dict[str, Any] = {"scope": "snapshot", "path_reach": {"snapshot": "volume"}}
"""Opens a route to the users of the snapshot's volume."""


def _chosen_volume(call: Call) -> str:
    """Return the name of the volume in the query string, or "" if there is none."""
    return lookup.volume(call.view(), name).name if (name := call.query.get("volume")) else ""


@ROUTES.read("GET /v1/snapshots", "snapshot-list", list[SnapList], parameters=(*READ, VOLUME))
async def list_snapshots(call: Call) -> Reply:
    """List the snapshots, grouped by volume."""
    return await beside_loop(_snapshot_list, call.frozen_view(), _chosen_volume(call))


def _snapshot_list(view: model.View, volume: str) -> Reply:
    grouped: dict[str, list[SnapInfo]] = {}
    for snapshot in records.of_volume(view, volume) if volume else records.all_snapshots(view):
        grouped.setdefault(snapshot.volume, []).append(schemas.snap_info(view, snapshot))
    return Reply(body=[SnapList(parentname=name, snaps=grouped[name]) for name in sorted(grouped)])


@ROUTES.read(
    "GET /v1/snapshots/config", "snapshot-config-get", SnapConfig, parameters=(*READ, VOLUME)
)
async def get_config(call: Call) -> Reply:
    """Show the snapshot settings of the pool, and the limits of its volumes."""
    return await beside_loop(_config, call.frozen_view(), _chosen_volume(call))


def _config(view: model.View, volume: str) -> Reply:
    names = [volume] if volume else [each.name for each in view.volumes()]
    return Reply(body=schemas.snap_config(view, names))


@ROUTES.read("GET /v1/snapshots/{snapshot}", "snapshot-get", SnapInfo, **OWN)
async def get_snapshot(call: Call) -> Reply:
    """Get a snapshot by name or id."""
    view = call.view()
    return Reply(body=schemas.snap_info(view, records.lookup(view, call.fields["snapshot"])))


@ROUTES.read("GET /v1/snapshots/{snapshot}/status", "snapshot-status", SnapStatus, **OWN)
async def get_status(call: Call) -> Reply:
    """Show the processes and the storage of a snapshot's bricks."""
    view = call.view()
    snapshot = records.lookup(view, call.fields["snapshot"])
    volume, copies = served(view, snapshot).volume, records.copies_of(view, snapshot)
    reports = await bricks.reports(call, snapshot)
    absent = bricks.BrickReport(BrickFacts(error="the snapshot has no copy of this brick"))
    hosts, rows = hosts_of_volume(view, volume), []
    for brick, source in zip(volume.bricks(), snapshot.source.bricks(), strict=True):
        report = reports.get(brick.id) if brick.id in copies else absent
        row = SnapBrickStatus(
            brick=brick_status(volume, brick, hosts, report.facts if report else None),
            source=brick_name(view, source),
            lvs_data=_storage(copies.get(brick.id), report or bricks.BrickReport()),
        )
        rows.append(row)
    return Reply(
        body=SnapStatus(
            id=snapshot.id,
            snaps=snapshot.name,
            parentname=snapshot.volume,
            active=snapshot.active,
            snapbrickstatus=rows,
        )
    )


def _storage(copy: DiskCopy | None, report: bricks.BrickReport) -> LvsData:
    backend = copy.location.backend if copy and copy.location else ""
    return LvsData(
        backend=backend,
        device=report.device,
        vgname=report.group if backend == "lvm" else "",
        size=report.size,
        lvsize=lvm_size(report.size) if report.size else "",
        datapercentage=report.data_percent,
    )


def lvm_size(size: int) -> str:
    """Format a number of bytes as `lvs` does.

    >>> lvm_size(64 << 20), lvm_size(3 << 29)
    ('64.00m', '1.50g')
    """
    power = min(max((size.bit_length() - 1) // 10, 1), 5)
    return f"{size / 1024**power:.2f}{'kmgtp'[power - 1]}"


@ROUTES.read("GET /v1/snapshots/{snapshot}/restore", "snapshot-restore-preview", RestorePreview)
async def preview_restore(call: Call) -> Reply:
    """Show whether a snapshot can be restored, and what that would change."""
    view = call.view()
    snapshot = records.lookup(view, call.fields["snapshot"])
    lost = bricks.lost_in(await bricks.reports(call, snapshot))
    snapshot, volume = restore.without(snapshot, lost), lookup.volume(view, snapshot.volume)
    changes = restore.option_changes(snapshot, volume)
    return Reply(
        body=RestorePreview(
            snapshot=snapshot.name,
            volume=volume.name,
            volume_started=volume.state is model.VolumeState.STARTED,
            obstacle=restore.obstacle(view, snapshot, volume),
            options=[schemas.RestoredOption(**change._asdict()) for change in changes],
            missing_bricks=restore.uncopied(view, snapshot, volume),
            effects=restore.side_effects(view, snapshot),
        )
    )


@ROUTES.read("GET /v1/snapshot-schedules", "snapshot-schedule-list", list[ScheduleInfo], errors=())
async def list_schedules(call: Call) -> Reply:
    """List the snapshot schedules of all volumes."""
    return Reply(body=list(map(schemas.schedule_info, records.all_schedules(call.view()))))


@ROUTES.read(f"GET {schedule.PATH}", "snapshot-schedule-get", ScheduleInfo, scope="")
async def get_schedule(call: Call) -> Reply:
    """Show the snapshot schedule of a volume."""
    name = lookup.volume(call.view(), call.fields["volume"]).name
    if (found := records.schedule_of(call.view(), name)) is None:
        raise schedule.no_schedule(name)
    return Reply(body=schemas.schedule_info(found))


def _snapshot_reply(call: Call, view: model.View, done: Done) -> tuple[SnapInfo, str, int]:
    name = done.result["snapshot"]
    if (snapshot := records.find(view, name)) is None:
        raise Gone(f"the command succeeded, but another request has since deleted snapshot {name}")
    return schemas.snap_info(view, snapshot), name, 0


def _config_reply(call: Call, view: model.View, done: Done) -> tuple[SnapConfig, str, int]:
    volume = done.result.get("volume")
    return schemas.snap_config(view, [volume] if volume else []), "", 0


def _schedule_reply(call: Call, view: model.View, done: Done) -> tuple[ScheduleInfo, str, int]:
    if (found := records.schedule_of(view, done.result["volume"])) is None:
        raise Gone("the command succeeded, but another request has since removed the schedule")
    return schemas.schedule_info(found), "", 0


REPLIES = {
    "snapshot": ReplyKind(SnapInfo, _snapshot_reply),
    "snapshot-config": ReplyKind(SnapConfig, _config_reply),
    "snapshot-schedule": ReplyKind(ScheduleInfo, _schedule_reply),
}
