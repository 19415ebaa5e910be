"""The rules for the new graph that clients get after a job has changed layouts.

A mount refreshes a directory's layout only by a lookup, and a program that works in the directory
sends none. Its saves then leave two files with one name. A new graph is the only way in which a
daemon can make a mount forget its layouts. This module performs no I/O.
"""

from gd2raft.core import model
from gd2raft.core.pool import feature_levels
from gd2raft.core.volumes import jobs

FEATURE = "graph-after-layouts"


def get_new_graph(view: model.View) -> bool:
    """Return whether the clients of this pool get a new graph after a change of layouts."""
    return feature_levels.enabled(view, FEATURE)


def is_graph_owed(job: jobs.Job) -> bool:
    """The commit of a shrink gives clients a new graph itself."""
    return job.layouts_changed and job.phase is not jobs.Phase.COMMITTED


def remark(view: model.View) -> str:
    """Return what the start of a job says about the mounts."""
    if get_new_graph(view):
        return (
            "mounts get a new graph when the layouts have changed, which unmounts any file system "
            "that is mounted on a directory of the volume"
        )
    return (
        "until the pool's upgrade has finished, a program that keeps a directory open, or works in "
        "it, can lose saves and deletions, also after this job; stop such programs, and mount the "
        "volume again before you start them"
    )
