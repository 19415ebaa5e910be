"""The rules for the new graph that clients get after a job has changed layouts.

A mount refreshes a directory's layout only by a lookup, and a program that works in the directory
sends none. Its saves then leave two files with one name. A new graph is the only way in which a
daemon can make a mount forget its layouts. This module performs no I/O.
"""

from collections.abc import Iterator

from gd2raft.core import model
from gd2raft.core.findings import About, Code, Finding, Severity
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.pool import feature_levels
from gd2raft.core.volumes import jobs

FEATURE = "graph-after-layouts"

CODE = Code(
    "LAYOUTS_STALE",
    Severity.WARNING,
    "A rebalance or a shrink has changed the layouts of directories, and the mounts still wait for "
    "the new graph that makes them forget the old ones. The graph is withheld while it would do "
    "harm, usually because a database is open. Until it arrives, a program can lose the files that "
    "it saves in its working directory. "
    "See [the new graph](../operate/grow-and-shrink.md#the-new-graph).",
    "Stop the programs that use the named files, and start them again when this finding has gone. "
    "The graph follows automatically within seconds.",
    remark="mounts have old layouts",
)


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


def _find(view: model.View) -> Iterator[Finding]:
    for job in model.read_all(view.reader, jobs.JOBS, jobs.Job):
        if job.graph_withheld and is_graph_owed(job):
            what = (
                f"programs can lose saves in their working directories on volume {job.volume}, "
                f"because its new graph is withheld: {job.graph_withheld}"
            )
            yield Finding(CODE.name, what, About.VOLUME, job.volume, volume=job.volume)


CHECK = HealthCheck(CODE, _find)
