"""Takes scheduled snapshots and deletes expired ones. It runs on the leader.

A run that fails is retried until it succeeds. The reason is stored in the schedule, where the
health check finds it.
"""

from __future__ import annotations

import asyncio
import time

import structlog
from msgspec.structs import replace

from gd2raft.core import model, plan
from gd2raft.core.kv import Expect
from gd2raft.core.plan import Failed, NotFound, Refused
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.snapshot import admission, periods, records
from gd2raft.features.snapshot.commands import create, delete
from gd2raft.features.snapshot.records import Schedule

COMMAND_S, COMMIT_S = 300.0, 10.0
RETRY_S, RETRY_MAX_S = 5.0, 300.0
SLEEP_MAX_S = 60.0
"""The longest wait between looks at the clock, which may be set at any time."""
LATE_S = 900.0
"""A run counts as missed if it succeeds this much later than planned."""
VOLUMES_AT_ONCE = 4

log = structlog.get_logger("snapshot")


class Scheduler:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._slots = asyncio.Semaphore(VOLUMES_AT_ONCE)
        self._retries: dict[str, tuple[float, float]] = {}  # By volume: when, and the last delay.

    async def reconcile(self) -> float | None:
        names = [schedule.volume for schedule in records.all_schedules(self._context.view())]
        self._retries = {name: retry for name, retry in self._retries.items() if name in names}
        # A failure for one volume must not leave the commands of the others running unobserved.
        results = await asyncio.gather(*map(self._tend, names), return_exceptions=True)
        delays = []
        for result in results:
            if isinstance(result, BaseException):
                raise result
            delays.append(min(max(result, 0.1), SLEEP_MAX_S))
        return min(delays, default=None)

    async def _tend(self, volume: str) -> float:
        """Do the work that is due for a volume, and return the seconds until there is more."""
        retry_at, delay_s = self._retries.get(volume, (0.0, RETRY_S / 2))
        if time.monotonic() < retry_at:
            return retry_at - time.monotonic()
        async with self._slots:
            # Deleting first may make room for the new snapshot.
            await self._prune(volume)
            done = await self._take(volume) and await self._prune(volume)
        if not done:
            delay_s = min(2 * delay_s, RETRY_MAX_S)
            self._retries[volume] = time.monotonic() + delay_s, delay_s
            return delay_s
        self._retries.pop(volume, None)
        schedule, now = records.schedule_of(self._context.view(), volume), time.time()
        return periods.next_run(schedule, now) - now if schedule else SLEEP_MAX_S

    async def _take(self, volume: str) -> bool:
        """Take the snapshot that is due, if any. Return False if that must be retried."""
        schedule, now = records.schedule_of(self._context.view(), volume), time.time()
        if schedule is None or not (due := periods.due(schedule, now)):
            return True
        planned_at = periods.next_run(schedule, now)
        request = create.SnapshotCreate(
            volname=volume, snapname=f"{volume[:200]}-auto", timestamp=True, force=True, periods=due
        )
        try:
            request = await admission.prepared(self._context, request)
            await self._context.run_command(create.COMMAND.name, request, COMMAND_S)
        except (Refused, Failed) as error:
            if error.code != "already-so":
                await self._note(volume, schedule.missed_at or planned_at, error.message)
            return False
        if now - planned_at <= LATE_S:
            await self._note(volume, 0.0, "")
        else:
            why = schedule.missed or "the pool was down or had no quorum"
            await self._note(volume, schedule.missed_at or planned_at, why)
        return True

    async def _prune(self, volume: str) -> bool:
        """Delete the expired snapshots. Return False if that must be retried."""
        view = self._context.view()
        schedule = records.schedule_of(view, volume)
        for old in periods.expired(schedule, records.of_volume(view, volume)) if schedule else ():
            try:
                request = delete.SnapshotDelete(snapshot=old.id)
                await self._context.run_command(delete.COMMAND.name, request, COMMAND_S)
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

    async def _note(self, volume: str, missed_at: float, why: str) -> None:
        view, key = self._context.view(), records.SCHEDULES + volume
        if (item := view.reader.get(key)) is None:
            return
        old = model.load(key, item.value, Schedule)
        if (new := replace(old, missed_at=missed_at, missed=why[:1000])) != old:
            change = plan.put(view, key, new)
            commit = plan.make_commit(view.reader, (Expect(key, item.modified),), (change,))
            await self._context.store.commit(commit, timeout_s=COMMIT_S)


CONTROLLER = Controller(
    name="snapshot schedules",
    reconcile=lambda context: context.instance(Scheduler).reconcile(),
    watches=(records.SCHEDULES,),
    leader_only=True,
)
