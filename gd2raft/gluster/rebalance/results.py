"""Builds the commit that stores this peer's result of a job, or that hands the job over.

GlusterFS's process must run on all peers of the job, and only after our mover has ended on all. So
the last peer to finish replaces all results by the changed job, and the job never looks finished.
"""

from __future__ import annotations

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.kv import ABSENT, Commit, Expect, Put
from gd2raft.core.volumes import jobs
from gd2raft.core.volumes.jobs import Job, Progress


def commit_of(view: model.View, job_id: str, peer_id: str, result: Progress) -> Commit | None:
    """Return None if the job no longer exists."""
    job_key = jobs.job_key(job_id)
    if (item := view.reader.get(job_key)) is None:
        return None
    job = model.load(job_key, item.value, Job)
    expect = [Expect(job_key, item.modified)]
    stored_keys = []
    if job.hands_over and job.careful:
        # Of two peers that finish at once, one must notice that it is the last.
        for key in (jobs.result_key(job_id, peer) for peer in job.peers):
            stored = view.reader.get(key)
            expect.append(Expect(key, stored.modified if stored else ABSENT))
            if stored:
                stored_keys.append(key)
    all_peers_exist = all(map(view.peer, job.peers))
    if all_peers_exist and jobs.must_hand_over(job, jobs.results(view, job) | {peer_id: result}):
        # The second preparation changes no layout. It looks for files that the process would harm.
        handed_over = replace(job, careful=False, handed_over=True, preparing=True)
        return Commit(tuple(expect), (Put(job_key, model.dump(handed_over)),), tuple(stored_keys))
    return Commit(tuple(expect), (Put(jobs.result_key(job_id, peer_id), model.dump(result)),))
