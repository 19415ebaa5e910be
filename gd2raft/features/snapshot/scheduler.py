"""Takes scheduled snapshots and deletes expired ones. It runs on the leader."""

import structlog

from gd2raft.core.guards.consent import UNATTENDED
from gd2raft.core.plan import Failed, NotFound, Refused, Request
from gd2raft.extension.scheduler import ScheduledWork
from gd2raft.feature_context import FeatureContext
from gd2raft.features.snapshot import records
from gd2raft.features.snapshot.commands import create, delete
from gd2raft.features.snapshot.records import Schedule

COMMAND_S = 300.0

log = structlog.get_logger("snapshot")


async def _take(context: FeatureContext, schedule: Schedule, due: dict[str, float]) -> None:
    volume = schedule.volume
    request = create.SnapshotCreate(
        volname=volume, snapname=f"{volume[:200]}-auto", timestamp=True, force=True, periods=due
    )
    await _run(context, create.COMMAND.name, request, volume)


async def _run(context: FeatureContext, command: str, request: Request, volume: str) -> None:
    """Run a command whatever its warnings are, because a missed snapshot is the greater harm."""
    for warning in await context.run_command(command, request, COMMAND_S, UNATTENDED):
        log.warning(
            "a snapshot schedule went ahead despite a warning; see `gd2 health`",
            command=command,
            volume=volume,
            warning=warning,
        )


async def _prune(context: FeatureContext, schedule: Schedule) -> bool:
    """Delete the expired snapshots. Return False if that must be retried."""
    for old in records.expired(schedule, records.of_volume(context.view(), schedule.volume)):
        try:
            request = delete.SnapshotDelete(snapshot=old.id)
            await _run(context, delete.COMMAND.name, request, schedule.volume)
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
