"""Handles `gluster volume rebalance` and `remove-brick ... status|stop`, which share an RPC."""

from collections.abc import Iterable, Mapping
from typing import Any

from gd2raft.commands import lookup
from gd2raft.commands.rebalance_start import check_distributed
from gd2raft.core.plan import CommandError
from gd2raft.core.volumes import jobs
from gd2raft.gluster_cli.brick_words import named, place
from gd2raft.gluster_cli.call import GlusterCall, Refusal
from gd2raft.gluster_cli.peers import other_peers
from gd2raft.gluster_cli.wire import Values
from gd2raft.rest.v1.jobs import JobInfo, JobPart

STARTS = {1: "", 4: "fix-layout", 5: "force"}
STOP, STATUS = 2, 3
STATUSES = {
    jobs.Status.WAITING: 1,
    jobs.Status.RUNNING: 1,
    jobs.Status.STOPPED: 2,
    jobs.Status.COMPLETED: 3,
    jobs.Status.COMMITTED: 3,
    jobs.Status.FAILED: 4,
    jobs.Status.UNKNOWN: 1,
}
BRIEFLY = {"wait": "10"}
"""How long glusterd takes to start a rebalance. Scripts expect a small one to be done by then."""
FIXED_LAYOUT = 4
"""The offset that is added to the status number of a fix-layout."""
RESET_BY = {"replace-brick": 9, "reset-brick": 10}
"""The status numbers of a finished rebalance after a later command has changed a brick."""


async def rebalance(call: GlusterCall) -> Values:
    name, what = call.text("volname"), call.number("rebalance-command")
    if what == STATUS or not call.values.get("command"):
        check_distributed(lookup.started_volume(call.view(), name))
    if call.values.get("command"):
        return await emptying(call, name, what)
    path = "/v1/volumes/{volume}/rebalance"
    if what in STARTS:
        body = {"option": STARTS[what]}
        job: JobInfo = await call.change("POST", f"{path}/start", body, BRIEFLY, volume=name)
        return {"rebalance-id": job.id}
    if what == STOP:
        job = await stop(call, path, {})
    elif what == STATUS:
        job = await call.get(path, volume=name)
    else:
        raise Refusal(
            f"gd2raft does not support rebalance operation {what}; use `gd2 volume rebalance` "
            "instead"
        )
    return {**progress(call, job), "rebalance-id": job.id}


async def emptying(call: GlusterCall, name: str, what: int) -> Values:
    """Handle `remove-brick ... status` and `remove-brick ... stop`."""
    path = "/v1/volumes/{volume}/remove-brick"
    if what == STOP:
        bricks = [value for key, value in call.values.items() if key.startswith("brick")]
        job = await stop(call, path, {"bricks": bricks})
    else:
        job = await call.get(path, volume=name)
        if not owned(call, named(call)) <= owned(call, map(place, job.bricks)):
            raise Refusal(f"Incorrect brick for volume {name}")
    return {**progress(call, job), "remove-brick-id": job.id}


def owned(call: GlusterCall, bricks: Iterable[tuple[str, str]]) -> set[tuple[str, str]]:
    """Return the bricks as (peer id, path), because a peer may have several names."""
    view = call.view()
    return {
        (peer.id if (peer := view.find_owner(host)) else host, path.rstrip("/"))
        for host, path in bricks
    }


async def stop(call: GlusterCall, path: str, body: Mapping[str, Any]) -> JobInfo:
    """Stop a job. If it has already finished, return it as if this call had stopped it."""
    name = call.text("volname")
    try:
        job: JobInfo = await call.change("POST", f"{path}/stop", body, volume=name)
    except CommandError as error:
        if error.code != "no-rebalance":
            raise
        job = await call.get(path, volume=name)
    return job


def progress(call: GlusterCall, job: JobInfo) -> Values:
    """Return the progress of every peer, with this peer last.

    A peer without a part in the job is reported as not started, so `gluster` does not show it.
    """
    parts = {part.peer_id: part for part in job.parts}
    me = call.api.peer_id
    peers = other_peers(call)
    peers += [peer for peer in call.view().peers() if peer.id == me]
    found = {"count": str(len(peers))}
    stored = jobs.find(call.view(), job.id)
    reset = RESET_BY.get(stored.reset_by) if stored else None
    for number, peer in enumerate(peers, 1):
        name = "localhost" if peer.id == me else peer.hostname
        found |= {f"node-name-{number}": name, f"node-uuid-{number}": peer.id}
        part = parts.get(peer.id)
        found |= {f"{key}-{number}": value for key, value in counted(part, job.option).items()}
        if reset and part is not None:
            found[f"status-{number}"] = str(reset)
    return found


def counted(part: JobPart | None, option: str) -> Values:
    if part is None:
        names = ("status", "files", "size", "lookups", "failures", "skipped", "time-left")
        return {**dict.fromkeys(names, "0"), "run-time": "0.000000"}
    return {
        "status": str(status_of(part.status, option)),
        "files": str(part.files),
        "size": str(part.size),
        "lookups": str(part.lookups),
        "failures": str(part.failures),
        "skipped": str(part.skipped),
        "run-time": f"{part.run_time_s:.6f}",
        "time-left": str(part.time_left_s),
    }


def status_of(status: jobs.Status, option: str) -> int:
    """Return GlusterFS's number for a job status.

    >>> status_of(jobs.Status.COMPLETED, ""), status_of(jobs.Status.RUNNING, "fix-layout")
    (3, 5)
    """
    number = STATUSES[status]
    return number + FIXED_LAYOUT if number and option == "fix-layout" else number


def is_task(job: JobInfo) -> bool:
    """Return whether glusterd would list the job. It forgets stopped and committed jobs."""
    return job.status not in (jobs.Status.STOPPED, jobs.Status.COMMITTED)
