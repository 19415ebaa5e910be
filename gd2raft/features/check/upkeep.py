"""Background work around checks: it starts scheduled ones, and removes what has expired."""

from __future__ import annotations

import asyncio
import contextlib
import os
import shutil
import time

from gd2raft.core.volumes import heal_blockers
from gd2raft.core.volumes.brick_layout import KEPT
from gd2raft.extension.controller import Controller
from gd2raft.extension.scheduler import ScheduledWork
from gd2raft.feature_context import FeatureContext
from gd2raft.features.check import commands, problem_lists, records
from gd2raft.features.check.records import KEPT_DAYS, Schedule

COMMAND_S, EXPIRE_EVERY_S = 60.0, 3600.0


async def _start(context: FeatureContext, schedule: Schedule, due: dict[str, float]) -> None:
    name, deep, view = schedule.volume, schedule.deep in due, context.view()
    run, volume = records.run_of(view, name), view.volume(name)
    if run is not None and run.is_running and not run.paths and run.progress.deep >= deep:
        return  # The running check serves this period too.
    if schedule.repair and volume is not None and not heal_blockers.disabling_option(volume):
        check = "deep" if deep else "quick"
        repair = commands.VolumeRepair(volume=name, check=check, rate_limit=schedule.rate)
        await context.run_command(commands.REPAIR.name, repair, COMMAND_S)
    else:
        request = commands.VolumeCheck(volume=name, deep=deep, rate_limit=schedule.rate)
        await context.run_command(commands.CHECK.name, request, COMMAND_S)


CHECKS = ScheduledWork(name="check schedules", prefix=records.SCHEDULES, type=Schedule, run=_start)


async def _expire(context: FeatureContext) -> float:
    paths = [brick.path for volume in context.started_volumes() for brick in context.bricks(volume)]
    runs = records.all_runs(context.view())
    lists = {run.id for run in runs} | {run.earlier.id for run in runs if run.earlier}
    await asyncio.to_thread(
        problem_lists.remove_others, context, lists, time.time() - EXPIRE_EVERY_S
    )
    for path in paths if runs else ():
        await asyncio.to_thread(expire_kept, path, time.time())
    return EXPIRE_EVERY_S


def expire_kept(brick: str, now: float) -> None:
    """Delete what repairs have kept on a brick for more than KEPT_DAYS."""
    with contextlib.suppress(OSError):
        for directory in list(os.scandir(f"{brick}/{KEPT}")):
            if directory.stat(follow_symlinks=False).st_mtime < now - KEPT_DAYS * 86400:
                shutil.rmtree(directory.path, ignore_errors=True)


EXPIRY = Controller(name="expiry of kept copies", reconcile=_expire)
