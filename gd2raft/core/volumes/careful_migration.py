"""Decides which volumes our own mover may work on, and says what a migration leaves unsafe."""

from __future__ import annotations

from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.core.pool import feature_levels
from gd2raft.core.volumes import jobs
from gd2raft.core.volumes.option_values import truth
from gd2raft.core.wording import counted

OPTION = "user.careful-migration"
_ONLY_DEFAULTS = {
    **dict.fromkeys(("cluster.nufa", "cluster.switch", "performance.parallel-readdir"), "off"),
    **dict.fromkeys(("features.worm", "features.worm-file-level", "features.read-only"), "off"),
    **dict.fromkeys(("features.trash", "features.leases", "features.cloudsync"), "off"),
    **dict.fromkeys(("locks.mandatory-locking", "features.enforce-mandatory-lock"), "off"),
    **dict.fromkeys(
        ("features.locks-revocation-secs", "features.locks-revocation-max-blocked"), "0"
    ),
    **dict.fromkeys(("features.locks-notify-contention", "storage.gfid2path"), "on"),
    **dict.fromkeys(("cluster.rsync-hash-regex", "cluster.extra-hash-regex"), ""),
    "cluster.dht-xattr-name": "trusted.glusterfs.dht",
    "storage.force-create-mode": "0000",
    "storage.create-mask": "0777",
}
"""Other values change where files belong, what a lock protects, or which changes a brick allows."""


def is_chosen(view: model.View, volume: model.Volume) -> bool:
    """Return whether the option is on. Raises Refused if it cannot be on for this volume."""
    if (chosen := truth(volume.options.get(OPTION, "off"))) is None:
        raise Refused(
            f"option {OPTION} must be on or off",
            hint=f"gd2 volume set {volume.name} {OPTION} on",
            code="bad-option",
        )
    if chosen:
        feature_levels.require(view, "prepared-moves", f"{OPTION} needs gd2raft 1.2 on every peer")
    if chosen and (obstacle := _obstacle(volume)):
        raise Refused(
            f"{OPTION} is not known to be safe for a volume {obstacle}",
            hint=f"keep {OPTION} off, and stop the programs that change files during a migration",
            code="bad-option",
        )
    return chosen


def check_change(view: model.View, before: model.Volume, after: model.Volume) -> None:
    """Raise Refused for new options that the chosen or the running mover cannot work with."""
    if (job := jobs.under_way(view, before)) and job.careful and (obstacle := _obstacle(after)):
        raise Refused(
            f"files are being moved with {OPTION}, which is not known to be safe {obstacle}",
            hint="wait until `gd2 job list` shows that the job has ended",
            code="job-under-way",
        )
    if before.options.get(OPTION) != after.options.get(OPTION):
        is_chosen(view, after)


def for_endangered_files(view: model.View, volume: model.Volume, count: int) -> tuple[bool, str]:
    """Decide whether our mover takes a job with files that GlusterFS's process could corrupt.

    Return that decision and the note for the job's status. Otherwise, the job must stop.
    """
    danger = (
        f"GlusterFS's process could corrupt {counted(count, 'file')} with holes in some fragments "
        f"(see {volume.name}-migration.log)"
    )
    if obstacle := _obstacle(volume):
        remedy = f"the careful mover can move them, but not for a volume {obstacle}"
    elif not feature_levels.enabled(view, "fragment-holes"):
        remedy = "start again when every peer has gd2raft 1.3"
    elif OPTION in volume.options and not truth(volume.options[OPTION]):
        remedy = f"run `gd2 volume set {volume.name} {OPTION} on`, and start again"
    else:
        return True, f"the careful mover was used, because {danger}"
    return False, f"no file was moved, because {danger}; {remedy}"


def _obstacle(volume: model.Volume) -> str:
    if volume.kind == "distribute":
        return "without redundancy"
    if volume.subvols[0].thin_arbiter:
        return "with a thin arbiter"
    for name, default in _ONLY_DEFAULTS.items():
        value = volume.options.get(name, default)
        if value != default and (truth(value) is None or truth(value) != truth(default)):
            return f"with {name} {value[:40]}"
    return ""


def risks(view: model.View, name: str) -> list[str]:
    """Say which programs the volume's new job can harm."""
    if (volume := view.volume(name)) is None or (job := jobs.of_volume(view, volume)) is None:
        return []
    which = "keeps a directory open, or works in it,"
    if job.careful and not job.bricks:
        which = "has its working directory on the volume"
    if not feature_levels.enabled(view, "prepared-moves"):
        which = "renames or deletes files"
    found = [
        f"a program that {which} can lose saves and deletions, also after this job; stop such "
        "programs, and mount the volume again before you start them"
    ]
    if job.how is jobs.How.FIX_LAYOUT:
        return found
    if job.careful:
        return [
            *found,
            "just as a file moves, a rename or a link can fail, and a deletion can be undone",
        ]
    emptied = ", and a new hard link can empty it" if job.bricks else ""
    return [
        *found,
        f"just as a file moves, GlusterFS can undo a change or repeat an append{emptied}; see "
        "/usr/share/doc/gd2raft/docs/operate/grow-and-shrink.md",
    ]


def too_late(view: model.View, name: str) -> list[str]:
    """Warn if the running job does not follow the option."""
    if (volume := view.volume(name)) is None or (job := jobs.under_way(view, volume)) is None:
        return []
    if job.careful == truth(volume.options.get(OPTION, "off")):
        return []
    return [f"{OPTION} does not affect the running {job.kind.value}; stop it and start it again"]
