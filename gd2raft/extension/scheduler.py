"""Carries out a feature's schedules (core/volumes/schedules.py) on the leader.

A run that fails is retried until it succeeds. The reason is stored in the schedule, where the
feature's health check finds it. After a late success, the stored text only describes the past.
"""

import asyncio
import builtins
import time
from collections.abc import Awaitable, Callable
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from gd2raft.core import model, plan
from gd2raft.core.kv import Expect
from gd2raft.core.monitoring.conditions import lost_bricks
from gd2raft.core.plan import Failed, Refused
from gd2raft.core.volumes import schedules
from gd2raft.core.volumes.schedules import Schedule
from gd2raft.extension.controller import Key, KeyedController
from gd2raft.feature_context import FeatureContext

COMMIT_S = 10.0
RETRY_S, RETRY_MAX_S = 5.0, 300.0
SLEEP_MAX_S = 60.0
"""The longest wait between looks at the clock, which may be set at any time."""
LATE_S = 900.0
"""A run counts as missed if it succeeds this much later than planned."""
POOL_WAS_DOWN = "the pool was down or had no quorum"
SCHEDULES_AT_ONCE = 4
CLOCK = "the clock"
"""The one subject that is not the key of a schedule. It wakes the others if the clock is set."""
CLOCK_SET_S = 1.0


class ScheduledWork[S: Schedule](msgspec.Struct, frozen=True, kw_only=True):
    """One kind of schedule. List its `controller()` in the feature's manifest."""

    name: str
    """Names the controller, for example "snapshot schedules"."""
    prefix: str
    """Every key with this prefix holds one schedule."""
    type: builtins.type[S]
    run: Callable[[FeatureContext, S, dict[str, float]], Awaitable[None]]
    """Does or starts the work for the periods that are due (see `schedules.due`).

    It raises Refused or Failed to be retried. The scheduler stores `taken` afterwards, so a change
    of leader can repeat a run. A command that must run only once stores `taken` itself, and refuses
    a repetition with the code "already-so".
    """
    tidy: Callable[[FeatureContext, S], Awaitable[bool]] | None = None
    """Runs before and after each run, and returns False to be retried."""
    obstacle: Callable[[FeatureContext, S], str] | None = None
    """Returns why a run that is due must wait, or "". Nothing is stored while it waits."""

    def controller(self) -> KeyedController:
        def create(context: FeatureContext) -> Scheduler[S]:
            return Scheduler(context, self)

        return KeyedController(
            name=self.name,
            keys=_keys,
            reconcile=lambda context, key: context.instance(create).reconcile(key.subject),
            watches=(self.prefix,),
            subjects=lambda context: [CLOCK, *dict(context.view().reader.list(self.prefix))],
            subjects_of=lambda _, event: [event.key],
            forget=lambda context, key: context.instance(create).forget(key.subject),
            leader_only=True,
        )


def _keys(context: FeatureContext, subject: str) -> list[Key]:
    return [Key(subject)] if subject == CLOCK or context.view().reader.get(subject) else []


class Retry(NamedTuple):
    """When a failed run is repeated. That happens earlier if its `circumstances` change."""

    at: float = 0.0
    delay_s: float = RETRY_S / 2
    circumstances: object = None


class Scheduler[S: Schedule]:
    def __init__(self, context: FeatureContext, work: ScheduledWork[S]) -> None:
        self._context = context
        self._work = work
        self._slots = asyncio.Semaphore(SCHEDULES_AT_ONCE)
        self._retries: dict[str, Retry] = {}
        self._waited: dict[str, str] = {}  # By key: the latest obstacle of the run that is due.
        self._clock_offset_s = time.time() - time.monotonic()

    async def reconcile(self, key: str) -> float:
        return self._watch_clock() if key == CLOCK else max(await self._tend(key), 0.1)

    def forget(self, key: str) -> None:
        self._retries.pop(key, None)
        self._waited.pop(key, None)

    def _watch_clock(self) -> float:
        offset_s = time.time() - time.monotonic()
        if abs(offset_s - self._clock_offset_s) > CLOCK_SET_S:
            self._clock_offset_s = offset_s
            self._context.wake(self._work.name)
        return SLEEP_MAX_S

    def _read(self, key: str) -> S | None:
        return model.read(self._context.view().reader, key, self._work.type)

    async def _tend(self, key: str) -> float:
        """Do the work that is due for a schedule, and return the seconds until there is more."""
        retry = self._retries.get(key, Retry())
        circumstances = self._circumstances(key)
        if circumstances != retry.circumstances:
            retry = Retry()
        if time.monotonic() < retry.at:
            return min(retry.at - time.monotonic(), RETRY_S)
        if self._must_wait(key):
            return SLEEP_MAX_S
        async with self._slots:
            await self._tidy(key)  # This may make room for the run.
            done = await self._run(key) and await self._tidy(key)
        if not done:
            delay_s = min(2 * retry.delay_s, RETRY_MAX_S)
            self._retries[key] = Retry(time.monotonic() + delay_s, delay_s, circumstances)
            return RETRY_S
        self.forget(key)
        return self._rest(key)

    def _circumstances(self, key: str) -> object:
        """Return the usual reasons why a run fails, which are the states of a volume's bricks."""
        view = self._context.view()
        schedule = self._read(key)
        volume = view.volume(schedule.volume) if schedule else None
        if volume is None:
            return None
        return volume.state, lost_bricks(view, volume.bricks())

    def _must_wait(self, key: str) -> bool:
        schedule, obstacle = self._read(key), self._work.obstacle
        if not (obstacle and schedule and schedules.due(schedule, time.time())):
            return False
        if why := obstacle(self._context, schedule):
            self._waited[key] = why
        return bool(why)

    def _rest(self, key: str) -> float:
        """Return the seconds until the next run, or until there may be something to tidy."""
        if (schedule := self._read(key)) is None:
            return SLEEP_MAX_S
        now = time.time()
        return min(
            schedules.next_run(schedule, now) - now,
            SLEEP_MAX_S if self._work.tidy else schedules.DAY_S,
        )

    async def _tidy(self, key: str) -> bool:
        schedule, tidy = self._read(key), self._work.tidy
        return schedule is None or tidy is None or await tidy(self._context, schedule)

    async def _run(self, key: str) -> bool:
        """Do the run that is due, if any. Return False if that must be retried."""
        schedule, now = self._read(key), time.time()
        if schedule is None:
            return True
        is_failing = schedules.is_failing(schedule)
        if not (due := schedules.due(schedule, now)):
            if is_failing:  # The schedule was changed, and no longer has that run.
                await self._note(key, 0.0, "", {})
            return True
        planned_at = schedules.next_run(schedule, now)
        missed_at = schedule.missed_at if is_failing else planned_at
        try:
            await self._work.run(self._context, schedule, due)
        except (Refused, Failed) as error:
            if error.code != "already-so":
                await self._note(key, missed_at, error.message, {})
            return False
        if now - planned_at <= LATE_S:
            await self._note(key, 0.0, "", due)
        else:
            obstacle = schedule.missed if is_failing else self._waited.get(key, "")
            why = f"it ran late (earlier obstacle: {obstacle})" if obstacle else POOL_WAS_DOWN
            await self._note(key, min(missed_at, planned_at), why, due)
        return True

    async def _note(self, key: str, missed_at: float, why: str, done: dict[str, float]) -> None:
        view = self._context.view()
        if (item := view.reader.get(key)) is None:
            return
        old = model.load(key, item.value, self._work.type)
        unrecorded = [period for period, at in done.items() if old.taken.get(period, 0.0) == at]
        taken = old.taken | {p: time.time() for p in unrecorded if p in old.periods()}
        if why and not done:  # A time from a wrong clock would pass for a later success.
            taken = {p: at for p, at in taken.items() if at <= time.time() + schedules.HOUR_S}
        if (new := replace(old, missed_at=missed_at, missed=why[:1000], taken=taken)) != old:
            change = plan.put(view, key, new)
            commit = plan.make_commit(view.reader, (Expect(key, item.modified),), (change,))
            await self._context.store.commit(commit, timeout_s=COMMIT_S)
