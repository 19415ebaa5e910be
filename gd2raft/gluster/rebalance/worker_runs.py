"""Runs our worker for this peer's part of a job, and decides what follows from its last report."""

import asyncio
import contextlib

import structlog
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.kv import Commit, Expect, Put
from gd2raft.core.volumes import careful_migration, jobs
from gd2raft.core.volumes.jobs import Job, Phase, Progress, Status
from gd2raft.gluster.rebalance.own_part import REPORT_TIMEOUT_S, OwnPart
from gd2raft.gluster.rebalance.workers import Workers
from gd2raft.migration.messages import Report
from gd2raft.store.interface import StoreError

RETRY_S = 0.2
log = structlog.get_logger("rebalance")


async def run_once(part: OwnPart, workers: Workers, job: Job) -> Progress | None:
    """Run this peer's worker once, if it is its turn. Return its result if the part has ended."""
    view = part.membership.view()
    if not (volume := view.volume(job.volume)) or not part.may_start(volume, job):
        return None
    is_mine = jobs.preparer(view, job) in ("", part.membership.peer_id)
    if not (is_mine and part.membership.current):
        return None
    report = await workers.run(
        job, volume, "prepare" if job.preparing else "move", lambda: part.is_wanted(job.id)
    )
    last = report.progress
    note = part.notes.of(job)
    failed_runs = 0 if last.files else note.failed_runs
    total = last.plus(note.earlier)
    part.notes.keep(job, replace(note, earlier=total, failed_runs=failed_runs))
    part.start_delay.ask_bricks_again(job.volume)
    if last.status is Status.STOPPED or not part.is_wanted(job.id):
        return None
    if last.status is Status.FAILED and part.may_run_again(job):
        part.run_again(job, total, misled=False)
    elif job.preparing:
        await _prepared(part, job, volume, report)
    else:
        await workers.settle(job)
        return total
    return None


async def _prepared(part: OwnPart, job: Job, volume: model.Volume, report: Report) -> None:
    """Let the files move, even after a failure, because glusterd would move them too.

    A mover never starts if it is known to endanger a file.
    """
    last = report.progress
    warning = ""
    changes: dict[str, object] = {"preparing": False}
    if report.refusal:
        warning = report.refusal
        changes["phase"] = Phase.STOPPED
        log.warning(warning, volume=job.volume)
    elif report.endangered_files:
        can_take_over, warning = careful_migration.for_endangered_files(
            volume, job, report.endangered_files
        )
        changes |= {"careful": True} if can_take_over else {"phase": Phase.STOPPED}
        log.warning(warning, volume=job.volume)
    elif last.failures or last.status is Status.FAILED:
        warning = f"some directories could not be prepared; see {job.volume}-migration.log"
        log.warning(warning, volume=job.volume, cause=last.note)
        if job.hands_over:  # Our mover changes no layout, so it cannot make up for this.
            changes["unprepared"] = True
    elif last.skipped:
        warning = f"open directories were skipped: {last.skipped}; see {job.volume}-migration.log"
    note = replace(
        part.notes.of(job), failed_runs=0, warning=warning, open_directories=last.skipped
    )
    part.notes.keep(job, note)
    key, store = jobs.job_key(job.id), part.membership.store
    while (item := store.get(key)) and (job := model.load(key, item.value, Job)).preparing:
        if job.phase is not Phase.WANTED:  # A command has ended the job meanwhile.
            changes.pop("phase", None)
        put = Put(key, model.dump(replace(job, **changes)))
        with contextlib.suppress(StoreError):
            await store.commit(
                Commit((Expect(key, item.modified),), (put,)), timeout_s=REPORT_TIMEOUT_S
            )
        await asyncio.sleep(RETRY_S)
