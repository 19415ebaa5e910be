"""Background work around checks: it starts scheduled ones, and removes what has expired."""

import asyncio
import time

from gd2raft.core.copies import heal_blockers
from gd2raft.extension.controller import Controller
from gd2raft.extension.scheduler import ScheduledWork
from gd2raft.feature_context import FeatureContext
from gd2raft.features.check import commands, due_checks, problem_lists, records
from gd2raft.features.check.records import Schedule

COMMAND_S = 60.0
EXPIRE_EVERY_S = 3600.0


async def _start(context: FeatureContext, schedule: Schedule, due: dict[str, float]) -> None:
    name = schedule.volume
    deep = schedule.deep in due
    view = context.view()
    run = records.run_of(view, name)
    volume = view.volume(name)
    if run and run.is_running and not (run.paths or run.is_unasked) and run.progress.deep >= deep:
        return  # The running check serves this period too.
    if schedule.repair and volume and not heal_blockers.disabling_option(volume):
        check = "deep" if deep else "quick"
        repair = commands.VolumeRepair(
            volume=name, check=check, proven_only=True, rate_limit=schedule.rate
        )
        await context.run_command(commands.REPAIR.name, repair, COMMAND_S)
    else:
        request = commands.VolumeCheck(volume=name, deep=deep, rate_limit=schedule.rate)
        await context.run_command(commands.CHECK.name, request, COMMAND_S)


def _obstacle(context: FeatureContext, schedule: Schedule) -> str:
    view = context.view()
    if (volume := view.volume(schedule.volume)) is None:
        return ""
    # A peer that was restored or cut off must not change its history before it meets the others.
    if offline := sorted(set(volume.peer_ids()) - context.online()):
        return f"peer {view.host(offline[0])} is offline"
    if schedule.default and due_checks.is_healing(view, volume):
        return "self-heal has not finished"
    return due_checks.obstacle(view, volume)


CHECKS = ScheduledWork(
    name="check schedules", prefix=records.SCHEDULES, type=Schedule, run=_start, obstacle=_obstacle
)


async def _expire(context: FeatureContext) -> float:
    runs = records.all_runs(context.view())
    lists = {run.id for run in runs} | {run.earlier.id for run in runs if run.earlier}
    await asyncio.to_thread(
        problem_lists.remove_others, context, lists, time.time() - EXPIRE_EVERY_S
    )
    return EXPIRE_EVERY_S


EXPIRY = Controller(name="expiry of problem lists", reconcile=_expire)
