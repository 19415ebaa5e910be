"""Routes that read jobs: long-running operations, with the progress of each peer."""

import asyncio
import contextlib
from collections.abc import Mapping

from gd2raft.commands import lookup, shrink
from gd2raft.core import model
from gd2raft.core.plan import NotFound, Refused
from gd2raft.core.volumes import jobs
from gd2raft.rest.call import Call
from gd2raft.rest.pages import paged
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import PAGED, READ, VOLUME, WAIT, Routes
from gd2raft.rest.schemas import Shape
from gd2raft.tasks import loop_time

ROUTES = Routes(parameters=READ)


class JobPart(Shape, frozen=True, kw_only=True):
    """One peer's part of a job, as counted by its rebalance process.

    Sizes are in bytes and times are in seconds. `note` explains the status where that is not
    obvious. While the process is not running, `last-error` describes how it last exited.

    `files-in-use` and `directories-in-use` are those of the skipped or failed entries that the
    careful mover has left because a program was using them.
    """

    peer_id: str
    host: str
    status: jobs.Status
    files: int
    size: int
    lookups: int
    failures: int
    skipped: int
    run_time_s: int
    time_left_s: int
    note: str = ""
    last_error: str = ""
    files_in_use: int = 0
    directories_in_use: int = 0


class JobInfo(Shape, frozen=True, kw_only=True):
    """A long-running operation.

    `kind` is `rebalance` or `remove-brick`. `option` is "", `fix-layout` or `force`. `bricks` lists
    the bricks that are being emptied, as PEER:/path.

    `started` is in seconds since the epoch, by the clock of the peer that planned the job. The
    counts are sums over `parts`. A `careful` job uses gd2raft's own mover. That becomes false if
    GlusterFS's process takes the job over.
    """

    id: str
    kind: jobs.Kind
    volume: str
    option: str
    status: jobs.Status
    bricks: list[str]
    started: float
    files: int
    size: int
    failures: int
    skipped: int
    parts: list[JobPart]
    careful: bool = False
    files_in_use: int = 0
    directories_in_use: int = 0


OPTIONS = {jobs.How.PLAIN: "", jobs.How.FIX_LAYOUT: "fix-layout", jobs.How.FORCE: "force"}


def job_info(view: model.View, job: jobs.Job, progress: Mapping[str, jobs.Progress]) -> JobInfo:
    parts = [
        _part(view, peer_id, progress[peer_id]) for peer_id in job.peers if peer_id in progress
    ]
    return JobInfo(
        id=job.id,
        kind=job.kind,
        volume=job.volume,
        option=OPTIONS[job.how] if job.kind is jobs.Kind.REBALANCE else "",
        status=jobs.overall(job, progress),
        bricks=_bricks(view, job),
        started=job.started,
        files=sum(p.files for p in parts),
        size=sum(p.size for p in parts),
        failures=sum(p.failures for p in parts),
        skipped=sum(p.skipped for p in parts),
        parts=parts,
        careful=job.careful,
        files_in_use=sum(p.files_in_use for p in parts),
        directories_in_use=sum(p.directories_in_use for p in parts),
    )


def _part(view: model.View, peer_id: str, progress: jobs.Progress) -> JobPart:
    peer = view.peer(peer_id)
    return JobPart(
        peer_id=peer_id,
        host=peer.hostname if peer else "",
        status=progress.status,
        files=progress.files,
        size=progress.size,
        lookups=progress.lookups,
        failures=progress.failures,
        skipped=progress.skipped,
        run_time_s=progress.run_time_s,
        time_left_s=progress.time_left_s,
        note=progress.note,
        last_error=progress.last_error,
        files_in_use=progress.files_in_use,
        directories_in_use=progress.directories_in_use,
    )


def _bricks(view: model.View, job: jobs.Job) -> list[str]:
    volume = view.volume(job.volume)
    wanted = [b for b in volume.bricks() if b.id in job.bricks] if volume is not None else []
    return [f"{view.brick_host(b)}:{b.path}" for b in wanted]


def stored(view: model.View, job: jobs.Job) -> JobInfo:
    """Describe a job without querying its peers. Unfinished parts are shown as in progress."""
    waiting = jobs.Progress(status=jobs.Status.RUNNING)
    known = jobs.results(view, job)
    return job_info(view, job, {p: known.get(p, waiting) for p in job.peers})


def all_jobs(view: model.View) -> list[jobs.Job]:
    """Return all jobs, sorted by id."""
    return [model.load(key, item.value, jobs.Job) for key, item in view.reader.list(jobs.JOBS)]


@ROUTES.read("GET /v1/jobs", "job-list", list[JobInfo], parameters=(*PAGED, VOLUME))
async def list_jobs(call: Call) -> Reply:
    """List the latest job of each volume, with its current progress."""
    wanted_of = call.query.get("volume")
    found = [job for job in all_jobs(call.view()) if wanted_of in (None, job.volume)]
    page, headers = paged(call, found, lambda job: job.id)
    return Reply(body=await asyncio.gather(*(live(call, job) for job in page)), headers=headers)


@ROUTES.read(
    "GET /v1/jobs/{job}",
    "job-get",
    JobInfo,
    parameters=(*READ, WAIT),
    scope="any",
    path_reach={"job": "volume"},
    errors=(404,),
)
async def get_job(call: Call) -> Reply:
    """Get a job with its current progress."""
    job = await ended(call, call.fields["job"])
    volume = call.view().volume(job.volume)
    if call.access.volume and (volume is None or not call.access.sees(volume.id)):
        raise _no_job(job.id)
    return Reply(body=await live(call, job))


def _no_job(job_id: str) -> NotFound:
    hint = "only the latest job of each volume is kept; see `gd2 job list`"
    return NotFound(f"there is no job {job_id[:100]}", hint=hint, code="job-not-found")


async def ended(call: Call, job_id: str) -> jobs.Job:
    """Wait until the job finishes or ?wait= expires, and return the job. Raises NotFound."""
    until = loop_time() + call.wait_s()
    while True:
        revision, view = call.api.revision(), call.view()
        job = jobs.find(view, job_id)
        if job is None:
            raise _no_job(job_id)
        left = until - loop_time()
        if left <= 0 or jobs.overall(job, jobs.results(view, job)) is not jobs.Status.RUNNING:
            return job
        with contextlib.suppress(TimeoutError):
            await call.api.wait_revision(revision + 1, left)


@ROUTES.read("GET /v1/volumes/{volume}/rebalance", "rebalance-status", JobInfo, errors=(400, 404))
async def get_rebalance(call: Call) -> Reply:
    """Show the progress of a volume's rebalance."""
    view = call.view()
    volume = lookup.volume(view, call.fields["volume"])
    job = jobs.of_volume(view, volume)
    if job is None or job.kind is not jobs.Kind.REBALANCE:
        raise Refused(
            f"rebalance was not started for volume {volume.name}",
            hint=f"gd2 volume rebalance {volume.name} start",
            code="no-rebalance",
        )
    return Reply(body=await live(call, job))


@ROUTES.read(
    "GET /v1/volumes/{volume}/remove-brick", "remove-brick-status", JobInfo, errors=(400, 404)
)
async def get_remove_brick(call: Call) -> Reply:
    """Show the progress of migrating data off the bricks that are being removed."""
    view = call.view()
    volume = lookup.volume(view, call.fields["volume"])
    job = jobs.of_volume(view, volume)
    if job is None or job.kind is not jobs.Kind.REMOVE_BRICK or not shrink.pending(volume):
        raise Refused(
            f"remove-brick was not started for volume {volume.name}",
            hint="a status is available only between remove-brick start and commit or stop",
            code="no-remove-brick",
        )
    return Reply(body=await live(call, job))


async def live(call: Call, job: jobs.Job) -> JobInfo:
    return job_info(call.view(), job, await call.api.job_progress(job))
