"""Starts the checks and repairs that are due, performs them on one peer, and stores their results.

A run that is interrupted by a restart or by the loss of its peer begins again from the first file.
"""

import asyncio
import contextlib
import time
from collections.abc import Collection

from msgspec.structs import replace

from gd2raft.core.copies.check_results import CheckProgress
from gd2raft.core.plan import Change, CommandError
from gd2raft.extension.controller import Key, KeyedController
from gd2raft.extension.scheduler import ScheduledWork
from gd2raft.feature_context import FeatureContext
from gd2raft.features.georep import changes, monitors, records
from gd2raft.features.georep.check_run import Run
from gd2raft.features.georep.commands import checks
from gd2raft.features.georep.commands.create import Enrolled
from gd2raft.features.georep.monitors import Monitor
from gd2raft.features.georep.records import CheckSchedule, Session, SiteCheck
from gd2raft.tasks import cancel_tasks

POLL_S, REPORT_S, RETRY_S, COMMAND_S = 3.0, 5.0, 300.0, 30.0


async def learn(context: FeatureContext, session: Session, secondary: Enrolled | None) -> None:
    """Store what a secondary reports about itself. After its upgrade, the session owes a repair."""
    if secondary is None or not secondary.receiver:
        return
    known = records.site_check(context.view(), session)
    facts: dict[str, object] = {"receiver": secondary.receiver, "has_unsent": secondary.has_unsent}
    facts |= {} if known and known.receiver else {"owes_repair": True}
    await changes.commit(
        context,
        session.volume,
        lambda view: (
            checks.tracked(view, session, time.time(), **facts)
            if records.session(view, session.volume, session.secondary_id)
            else ()
        ),
    )


def _keys(context: FeatureContext, volume: str) -> dict[Key, Monitor]:
    """Return a key for each session, and a second one for a run that this peer performs.

    The first key polls, so the second also follows the peers that go offline and return.
    """
    found = {}
    for monitor in monitors.runnable(context, volume):
        session, known = monitor.session, records.site_check(context.view(), monitor.session)
        found[Key(volume, session.secondary_id)] = monitor
        if known and known.progress and known.is_running and monitor.runs_checks:
            found[Key(volume, session.secondary_id, (session.id, known.progress.started))] = monitor
    return found


async def _reconcile(context: FeatureContext, key: Key) -> float:
    monitor = _keys(context, key.subject)[key]
    known = records.site_check(context.view(), monitor.session)
    if known and known.progress and known.is_running:
        if key.version:
            await _perform(monitor, known, known.progress)
    elif known and monitor.runs_checks and monitor.should_run:
        await _begin_owed(context, monitor.session, known)
    return POLL_S


async def _begin_owed(context: FeatureContext, session: Session, known: SiteCheck) -> None:
    if not (known.owes_repair or known.owes_check):
        return
    # After a merge, either site may have the version that is wanted, so nothing is repaired.
    action, begin = ("check", _check) if known.owes_check else ("repair", _repair)
    last = known.progress
    if not (last and last.action == action and time.time() < last.ended + RETRY_S):
        with contextlib.suppress(CommandError):
            await begin(context, session.volume, session.secondary_id, True)


async def _perform(monitor: Monitor, known: SiteCheck, progress: CheckProgress) -> None:
    run = Run(monitor, known, progress)
    task = asyncio.create_task(run.perform())
    try:
        while not (await asyncio.wait([task], timeout=REPORT_S))[0]:
            await _store(monitor, run)
        task.result()
    finally:
        await cancel_tasks(task)
    while True:
        if await _store(monitor, run):
            return
        await asyncio.sleep(1)


async def _store(monitor: Monitor, run: Run) -> bool:
    """Store the run's progress. Return False if that must be repeated."""
    context, progress = monitor.context, run.progress
    known = records.site_check(context.view(), monitor.session)
    if (
        not (known and known.progress and known.is_running)
        or known.progress.started != progress.started
    ):
        return True  # The run was stopped.
    fields: dict[str, object] = {"progress": progress, "changing": run.changing}
    events: list[Change] = []
    if progress.ended:
        fields |= conclusions(known, progress, run.changing)
        data = {
            "secondary": monitor.session.target,
            "action": progress.action,
            "result": progress.result,
        }
        events.append(changes.event(context, "GEOREP_SITES_COMPARED", known.volume, **data))
    try:
        return replace(known, **fields) == known or await changes.update(
            context, known, *events, **fields
        )
    except CommandError:
        return False


def conclusions(known: SiteCheck, progress: CheckProgress, changing: int) -> dict[str, object]:
    """Return the fields of the record that a finished run changes."""
    fields: dict[str, object] = {}
    if progress.deep and not progress.incomplete:
        fields["owes_check"] = False
        fields["owes_repair"] = known.owes_repair and progress.action != "repair"
    if known.needs_deep and not progress.deep:
        return fields  # A quick run can neither confirm nor clear what is known.
    if progress.problems:
        first, others = progress.problems[0], progress.problem_count - 1
        more = f" and {others} more" if others else ""
        fields["differences"] = f"{first.path[:300]} ({first.kind}){more}"
        fields["needs_deep"] = known.needs_deep or "contents" in progress.counts
    elif progress.result == "consistent":
        fields |= {"equal_at": progress.started, "differences": "", "needs_deep": False}
        if progress.deep and not changing:
            fields["verified_at"] = progress.started
    return fields


async def _check(context: FeatureContext, volume: str, secondary_id: str, deep: bool) -> None:
    request = checks.GeorepCheck(volume=volume, secondary=secondary_id, deep=deep)
    await context.run_command(checks.CHECK.name, request, COMMAND_S)


async def _repair(context: FeatureContext, volume: str, secondary_id: str, deep: bool) -> None:
    """Begin a repair that deletes nothing, because the primary may be the site that lost a file."""
    request = checks.GeorepRepair(
        volume=volume, secondary=secondary_id, keep_extra=True, quick=not deep
    )
    await context.run_command(checks.REPAIR.name, request, COMMAND_S)


async def _run_schedule(
    context: FeatureContext, schedule: CheckSchedule, due: Collection[str]
) -> None:
    begin = _repair if schedule.repair else _check
    await begin(context, schedule.volume, schedule.secondary_id, schedule.deep in due)


CONTROLLER = KeyedController(
    name="geo-replication checks",
    keys=_keys,
    reconcile=_reconcile,
    watches=(records.CHECKS, records.SESSIONS),
    watches_own_volumes=True,
    subjects=monitors.primaries,
    subjects_of=monitors.volumes_of,
)
SCHEDULER = ScheduledWork(
    name="geo-replication schedules",
    prefix=records.SCHEDULES,
    type=CheckSchedule,
    run=_run_schedule,
).controller()
