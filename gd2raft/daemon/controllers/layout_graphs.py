"""Gives clients a new graph after a job has changed layouts (core/volumes/stale_layouts.py).

The job's worker asks for the graph while it holds the locks of the busiest directories. The job's
record says beforehand that a graph is owed. The leader therefore delivers it later if it was
withheld, or if the preparation has ended without it.
"""

import asyncio
import contextlib

import structlog
from msgspec.structs import replace

from gd2raft.commands.volume_refresh_layouts import COMMAND, VolumeRefreshLayouts
from gd2raft.core import model
from gd2raft.core.guards.consent import NeedsConsent
from gd2raft.core.kv import Commit, Expect, Put
from gd2raft.core.plan import CommandError
from gd2raft.core.volumes import jobs, stale_layouts
from gd2raft.core.volumes.jobs import Job
from gd2raft.extension.controller import Key, KeyedController
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import volfile_delivery
from gd2raft.migration.messages import Need
from gd2raft.store.interface import StoreError

COMMAND_S = 60.0
COMMIT_S = 10.0
RETRY_S = 0.2
LOOK_AGAIN_S = 5.0

log = structlog.get_logger("rebalance")


async def meet(context: FeatureContext, job: Job, need: Need) -> None:
    """Do what the job's worker waits for. The caller cancels this when the worker has exited."""
    await _note_change(context, job.id)
    if need is Need.NEW_GRAPH and await _deliver(context, job):
        await volfile_delivery.await_mounts(context, job.volume)


async def _note_change(context: FeatureContext, job_id: str) -> None:
    """Store that a graph is owed, because the next worker could not tell that layouts have changed."""
    while (job := jobs.find(context.view(), job_id)) is not None and not job.layouts_changed:
        await _store(context, job, replace(job, layouts_changed=True))
        await asyncio.sleep(RETRY_S)


async def _store(context: FeatureContext, before: Job, after: Job) -> None:
    """Try once to replace a job's record, unless somebody else has changed it."""
    key = jobs.job_key(before.id)
    item = context.store.get(key)
    if item is None or model.load(key, item.value, Job) != before:
        return
    commit = Commit((Expect(key, item.modified),), (Put(key, model.dump(after, item.value)),))
    with contextlib.suppress(StoreError):
        await context.store.commit(commit, timeout_s=COMMIT_S)


async def _deliver(context: FeatureContext, job: Job) -> bool:
    """Return whether the clients get their graph. Otherwise, record the harm that it would do."""
    try:
        await context.run_command(COMMAND.name, VolumeRefreshLayouts(volume=job.volume), COMMAND_S)
    except NeedsConsent as harm:
        await _note_harm(context, job.id, harm.message)
        return False
    except CommandError as error:
        log.info("cannot give clients a new graph yet", volume=job.volume, why=error.message)
        return False
    return True


async def _note_harm(context: FeatureContext, job_id: str, harm: str) -> None:
    """Leave the record alone while a command holds the volume's lock, whose commit would conflict."""
    view = context.view()
    job = jobs.find(view, job_id)
    if job is not None and job.graph_withheld != harm and not view.lock(f"volume/{job.volume}"):
        await _store(context, job, replace(job, graph_withheld=harm))


def _keys(context: FeatureContext, job_id: str) -> list[Key]:
    """A graph is useless while the preparation still changes layouts."""
    view = context.view()
    job = jobs.find(view, job_id)
    is_due = job is not None and stale_layouts.is_graph_owed(job) and not jobs.preparer(view, job)
    return [Key(job_id)] if is_due else []


async def _reconcile(context: FeatureContext, key: Key) -> float:
    job = jobs.find(context.view(), key.subject)
    assert job is not None, "the key is current"
    await _deliver(context, job)
    return LOOK_AGAIN_S


CONTROLLER = KeyedController(
    name="new graphs after changed layouts",
    keys=_keys,
    reconcile=_reconcile,
    watches=(jobs.JOBS,),
    leader_only=True,
)
