"""Examines the bricks before a snapshot is taken, and warns about commands that affect snapshots."""

import time

import msgspec

from gd2raft.commands import lookup
from gd2raft.commands.volume_clone import VolumeClone
from gd2raft.core import model
from gd2raft.core.copies.availability import Copy
from gd2raft.core.findings import brick_name
from gd2raft.core.plan import NotFound
from gd2raft.core.wording import counted, some
from gd2raft.devices.run_command import ProvisionFailed
from gd2raft.devices.snapshots import backends
from gd2raft.extension.admission import Admission
from gd2raft.feature_context import FeatureContext
from gd2raft.features.snapshot import bricks, dispersed, records, reserve
from gd2raft.features.snapshot.commands import activation
from gd2raft.features.snapshot.commands.activation import SnapshotActivate
from gd2raft.features.snapshot.commands.create import SnapshotCreate, SnapshotSurvey
from gd2raft.features.snapshot.commands.restore import SnapshotRestore
from gd2raft.features.snapshot.commands.schedule import SnapshotSchedule
from gd2raft.gluster.diagnostics.query import Query
from gd2raft.gluster.survey import Surveyor

QUERY_S = 12.0


async def _unsuitable(context: FeatureContext, volume: model.Volume, _: object) -> dict[str, str]:
    """Return why no snapshot can be taken of this peer's bricks, by brick id."""
    reasons = {}
    for brick in context.bricks(volume):
        try:
            location = (await backends.detect(brick.path)).location
            await backends.check_in_one_piece(brick.path, location)
            await backends.of(location).check(location)
        except ProvisionFailed as error:
            reasons[brick.id] = f"{error}; {error.hint}" if error.hint else str(error)
    return reasons


UNSUITABLE_BRICKS = Query("snapshot-unsuitable-bricks", _unsuitable)


async def _surveyed(context: FeatureContext, request: SnapshotCreate) -> SnapshotCreate:
    """Return the request with the suffix of its name and the state of the volume's bricks."""
    suffix = time.strftime("_GMT-%Y.%m.%d-%H.%M.%S", time.gmtime()) if request.timestamp else ""
    try:
        survey = await _survey(context, lookup.volume(context.view(), request.volname))
    except NotFound:  # The plan refuses the request with the proper message.
        survey = SnapshotSurvey()
    return msgspec.structs.replace(request, suffix=suffix, survey=survey)


async def _survey(context: FeatureContext, volume: model.Volume) -> SnapshotSurvey:
    if volume.state is not model.VolumeState.STARTED:
        return SnapshotSurvey()  # The plan refuses the request.
    faults = await Surveyor.of_daemon(context).faults(volume, {b.id for b in volume.bricks()})
    return SnapshotSurvey(
        down=tuple(sorted(b for b, fault in faults.items() if not fault.serving)),
        stale=tuple(sorted(b for b, fault in faults.items() if fault.copy is Copy.STALE)),
    )


async def _after_create(context: FeatureContext, request: SnapshotCreate) -> list[str]:
    view = context.view()
    if (snapshot := records.find(view, request.snapname + request.suffix)) is None:
        return []
    warnings, volume = [], snapshot.volume
    if missing := [b for b in snapshot.source.bricks() if b.id not in snapshot.copies]:
        names = some([brick_name(view, brick) for brick in missing])
        warnings.append(f"the snapshot has all files, but no copy of {names}")
    count = len(view.snapshot_names(volume))
    if count > records.soft_limit(view, volume):
        warnings.append(
            f"volume {volume} has {counted(count, 'snapshot')}, and no more than "
            f"{records.hard_limit(view, volume)} can be taken"
        )
    return warnings


async def _schedule_warnings(context: FeatureContext, request: SnapshotSchedule) -> list[str]:
    view = context.view()
    volume = lookup.volume(view, request.volume)
    if records.schedule_of(view, volume.name) is None:
        return []
    reasons = (await UNSUITABLE_BRICKS.send(context, volume, {}, timeout_s=QUERY_S)).merged()
    exposed = await reserve.on_own_pools(context, volume)
    if not (unsuitable := [brick for brick in volume.bricks() if brick.id in reasons]):
        return exposed
    names = [brick_name(view, brick) for brick in unsuitable]
    return [
        f"the scheduled snapshots of volume {volume.name} will fail until these bricks can be "
        f"copied: {some(names)}. Brick {names[0]}: {reasons[unsuitable[0].id]}",
        *exposed,
    ]


async def _with_lost[R: (SnapshotActivate, SnapshotRestore)](
    context: FeatureContext, request: R
) -> R | None:
    try:
        snapshot = records.lookup(context.view(), request.snapshot)
    except NotFound:
        return None
    found = await bricks.reports(context, snapshot)
    return msgspec.structs.replace(request, lost=bricks.lost_in(found))


async def _after_activate(context: FeatureContext, request: SnapshotActivate) -> list[str]:
    if not request.lost:
        return []
    view = context.view()
    snapshot = records.lookup(view, request.snapshot)
    whole = records.has_all_files(snapshot, records.missing(view, snapshot, request.lost))
    return [
        f"the snapshot {'has all files' if whole else 'may lack files'}; its copies of these bricks "
        f"are no longer on their disks: {activation.lost_names(view, snapshot, request.lost)}"
    ]


ENTRIES = (
    Admission(requests=(SnapshotCreate,), prepare=_surveyed, warnings=_after_create),
    Admission(
        requests=(SnapshotCreate, VolumeClone),
        wait=dispersed.mark_all_changes,
    ),
    Admission(requests=(SnapshotActivate,), prepare=_with_lost, warnings=_after_activate),
    Admission(requests=(SnapshotRestore,), prepare=_with_lost),
    Admission(requests=(SnapshotSchedule,), warnings=_schedule_warnings),
)
