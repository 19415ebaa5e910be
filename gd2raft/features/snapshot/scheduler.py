"""Takes scheduled snapshots and deletes expired ones. It runs on the leader."""

from __future__ import annotations

import structlog

from gd2raft.core.plan import Failed, NotFound, Refused
from gd2raft.extension.scheduler import ScheduledWork
from gd2raft.feature_context import FeatureContext
from gd2raft.features.snapshot import admission, records
from gd2raft.features.snapshot.commands import create, delete
from gd2raft.features.snapshot.records import Schedule

COMMAND_S = 300.0

log = structlog.get_logger("snapshot")


async def _take(context: FeatureContext, schedule: Schedule, due: dict[str, float]) -> None:
    volume = schedule.volume
    request = create.SnapshotCreate(
        volname=volume, snapname=f"{volume[:200]}-auto", timestamp=True, force=True, periods=due
    )
    request = await admission.prepared(context, request)
    await context.run_command(create.COMMAND.name, request, COMMAND_S)


async def _prune(context: FeatureContext, schedule: Schedule) -> bool:
    """Delete the expired snapshots. Return False if that must be retried."""
    for old in records.expired(schedule, records.of_volume(context.view(), schedule.volume)):
        try:
            request = delete.SnapshotDelete(snapshot=old.id)
            await context.run_command(delete.COMMAND.name, request, COMMAND_S)
        except NotFound:
            continue
        except (Refused, Failed) as error:
            log.warning(
                "an expired snapshot could not be deleted; the daemon keeps trying, and the "
                "`why` field shows what prevents it",
                snapshot=old.name,
                why=error.message,
            )
            return False
    return True


SNAPSHOTS = ScheduledWork(
    name="snapshot schedules", prefix=records.SCHEDULES, type=Schedule, run=_take, tidy=_prune
)
CONTROLLER = SNAPSHOTS.controller()
