"""Converts a volume's last rebalance between glusterd's node_state.info and a finished job.

`volume status` keeps showing that rebalance. This module performs no I/O.
"""

from gd2raft.core import model
from gd2raft.core.volumes import jobs
from gd2raft.gluster.glusterd_directory import GlusterdDirectory, GlusterdVolume, Values

NO_ID = "00000000-0000-0000-0000-000000000000"
REBALANCE = "19"
"""glusterd's operation number for a rebalance. A remove-brick has a different number."""
STATUS = {2: jobs.Status.STOPPED, 3: jobs.Status.COMPLETED, 4: jobs.Status.FAILED}
FIX_LAYOUT = 4
"""The offset that is added to the status of a rebalance that only fixes the layout."""
COUNTS = {
    "rebalanced-files": "files",
    "size": "size",
    "scanned": "lookups",
    "failures": "failures",
    "skipped": "skipped",
    "run-time": "run_time_s",
}


def id_of(volume: GlusterdVolume) -> str:
    """Return the id of the volume's last rebalance, or "" if there was none."""
    found = volume.node_state.get("rebalance-id", NO_ID)
    return found if found != NO_ID and volume.node_state.get("rebalance_op") == REBALANCE else ""


def records(old: GlusterdVolume, volume: model.Volume) -> dict[str, model.Record]:
    """Return the records of the job with every peer's part finished, so that none restarts.

    Each peer supplies its own counts when it joins (see `own_parts`).
    """
    if not volume.job:
        return {}
    hows = {str(how.value): how for how in jobs.How}
    job = jobs.Job(
        id=volume.job,
        kind=jobs.Kind.REBALANCE,
        volume=volume.name,
        volume_id=volume.id,
        how=hows.get(old.node_state.get("rebalance_status", ""), jobs.How.PLAIN),
        commit_hash=1,
        peers=volume.peer_ids(),
        started=0.0,
    )
    ended = jobs.Progress(status=_progress(old.node_state).status)
    return {jobs.job_key(job.id): job, **{jobs.result_key(job.id, p): ended for p in job.peers}}


def own_parts(directory: GlusterdDirectory) -> dict[str, model.Record]:
    own = directory.own["UUID"]
    return {
        jobs.result_key(id_of(volume), own): _progress(volume.node_state)
        for volume in directory.volumes
        if id_of(volume) and directory.own_bricks(volume)
    }


def _progress(state: Values) -> jobs.Progress:
    number = int(state.get("status", "0"))
    status = STATUS.get(number) or STATUS.get(number - FIX_LAYOUT, jobs.Status.COMPLETED)
    counts = {ours: int(float(state.get(theirs, "0"))) for theirs, ours in COUNTS.items()}
    return jobs.Progress(status=status, note="", last_error="", **counts)


def node_state(view: model.View, volume: model.Volume, peer_id: str) -> Values:
    """Return the values of node_state.info for the volume on the given peer."""
    job = jobs.of_volume(view, volume)
    if job is None or job.kind is not jobs.Kind.REBALANCE:
        zeros = dict.fromkeys(["rebalance_status", "status", "rebalance_op", *COUNTS], "0")
        return {**zeros, "rebalance-id": NO_ID}
    part = jobs.results(view, job).get(peer_id, jobs.Progress(status=jobs.Status.STOPPED))
    number = next((n for n, status in STATUS.items() if status is part.status), 2)
    return {
        "rebalance_status": str(job.how.value),
        "status": str(number if peer_id in job.peers else 0),
        "rebalance_op": REBALANCE,
        "rebalance-id": job.id,
        **{theirs: str(getattr(part, ours)) for theirs, ours in COUNTS.items()},
    }
