"""Keeps files from moving while a volume compresses its traffic.

Bricks then compress what they send, but no mover's graph decompresses it. A moved file would
consist of the compressed stream, and the job would count no failure.
"""

from gd2raft.core import model
from gd2raft.core.options.option_conflicts import COMPRESSION
from gd2raft.core.options.option_values import truth
from gd2raft.core.plan import Refused
from gd2raft.core.volumes import jobs

DANGER = f"with {COMPRESSION} on, a migration destroys the files that it moves"


def would_destroy_files(volume: model.Volume, how: jobs.How) -> bool:
    is_compressed = bool(truth(volume.options.get(COMPRESSION, "off")))
    return is_compressed and how is not jobs.How.FIX_LAYOUT


def remedy(volume: model.Volume) -> str:
    """Return the advice. A brick keeps compressing until it restarts."""
    command = f"gd2 volume set {volume.name} {COMPRESSION} off"
    return f"stop the volume, run `{command}`, start the volume"


def check_start(volume: model.Volume, how: jobs.How) -> None:
    if would_destroy_files(volume, how):
        raise Refused(
            f"the files of volume {volume.name} cannot be moved: {DANGER}",
            hint=f"{remedy(volume)}, and then repeat this command",
            code="bad-option",
        )


def check_change(view: model.View, before: model.Volume, after: model.Volume) -> None:
    """Raise Refused if new options turn compression on while files are being moved."""
    job = jobs.under_way(view, before)
    if job and would_destroy_files(after, job.how) and not would_destroy_files(before, job.how):
        raise Refused(
            f"a {job.kind.value} of volume {before.name} is in progress, and {DANGER}",
            hint="wait until `gd2 job list` shows that the job has ended",
            code="job-under-way",
        )
