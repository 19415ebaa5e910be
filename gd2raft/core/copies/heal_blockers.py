"""Finds what keeps self-heal from finishing, however long one waits. This module performs no I/O."""

import shlex
from collections.abc import Iterator
from typing import Final, Literal

import msgspec

from gd2raft.core import model
from gd2raft.core.copies import stopped_heals
from gd2raft.core.findings import brick_name
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.bricks.codes import BRICK_FULL, BRICK_LINKS_BROKEN
from gd2raft.core.monitoring.volumes import redundancy
from gd2raft.core.monitoring.volumes.codes import HEAL_PENDING, HEAL_STUCK, SPLIT_BRAIN
from gd2raft.core.options.option_values import truth
from gd2raft.core.restored_bricks import restored_copies
from gd2raft.core.volumes.free_space import HOLES

SELF_HEAL_OPTIONS = {
    "replicate": "cluster.self-heal-daemon",
    "disperse": "cluster.disperse-self-heal-daemon",
}
NO_ROOM_PERCENT = 99
"""By default, a brick refuses writes once only 1 % of its space is free (storage.reserve)."""
STALLED = "stalled"
"""The reason of a HEAL_STUCK condition whose files have survived several passes of self-heal."""
BUSY_FILE: Final = "busy-file"
BROKEN_LINKS: Final = "broken-links"
"""Self-heal still empties its index then, but cannot make the copies equal."""


class HealBlocker(msgspec.Struct, frozen=True, omit_defaults=True):
    """A reason why self-heal cannot finish. `do` says what an administrator must do.

    `brick` names the brick of the causes "brick-absent" and "brick-busy". A busy brick is offline
    while its daemon reads its files, and waiting helps.
    """

    cause: Literal[
        "disabled",
        "brick-full",
        "orphan",
        "split-brain",
        "stale-copy",
        "stalled",
        "broken-links",
        "brick-absent",
        "brick-busy",
        "stopped",
        "busy-file",
    ]
    what: str
    do: str
    brick: str = ""


def disabling_option(volume: model.Volume) -> str:
    """Return the option that has switched the volume's self-heal off, or "" if it is on."""
    option = SELF_HEAL_OPTIONS.get(volume.kind, "")
    return "" if truth(volume.options.get(option, "on")) else option


def of_volume(view: model.View, volume: model.Volume) -> list[HealBlocker]:
    """Return the blockers that the volume's peers have reported."""
    found = []
    if option := disabling_option(volume):
        do = f"Run `gd2 volume set {volume.name} {option} on`."
        found.append(HealBlocker("disabled", "self-heal is disabled", do))
    reported = {
        (condition.code, condition.brick): condition
        for brick in volume.bricks()
        for condition in conditions.of_brick(view, brick)
        if condition.volume == volume.name
    }
    for subvol in volume.subvols:
        found += _of_set(view, volume, subvol, reported)
    return list(dict.fromkeys(found))


def describe_first(view: model.View, volume: model.Volume, subvol: model.Subvolume) -> str:
    """Say what keeps self-heal from finishing in one set and what to do, or return "" for nothing."""
    found = of_volume(view, msgspec.structs.replace(volume, subvols=(subvol,)))
    return f"{found[0].what}. {found[0].do}".removesuffix(".") if found else ""


def advise_pause(view: model.View, volume: model.Volume, subvol: model.Subvolume) -> str:
    """Return the sentences with which a refusal's hint begins if a program keeps a set unhealed."""
    found = of_volume(view, msgspec.structs.replace(volume, subvols=(subvol,)))
    busy = next((blocker for blocker in found if blocker.cause == BUSY_FILE), None)
    return f"{busy.what}. {busy.do} Then " if busy else ""


def of_absent_bricks(view: model.View, volume: model.Volume) -> Iterator[HealBlocker]:
    """Yield the absences that hold self-heal up. They end without help if a peer only reboots."""
    do = "`gd2 health` shows how to bring the brick back, replace it or continue without it."
    offline = {found.name for found in conditions.stored(view, conditions.POOL).found}
    on_offline_peers = {brick.id for brick in volume.bricks() if brick.peer_id in offline}
    for heal in stopped_heals.find(view, volume, on_offline_peers):
        yield HealBlocker("stopped", heal.describe(view), do)
    for subvol in volume.subvols if volume.kind != "distribute" else ():
        absent = _absent(view, subvol)
        busy = [brick for brick in subvol.bricks if brick.id not in on_offline_peers]
        busy = [brick for brick in busy if _is_busy(view, brick)]
        for name in (brick_name(view, brick) for brick in busy):
            yield HealBlocker(
                "brick-busy", f"the files of brick {name} are being compared", do, name
            )
        absent -= {brick.id for brick in busy}
        if len(subvol.bricks) - len(absent) < stopped_heals.bricks_needed(subvol):
            for name in (brick_name(view, b) for b in subvol.bricks if b.id in absent):
                yield HealBlocker("brick-absent", f"brick {name} is offline", do, name)


def _is_busy(view: model.View, brick: model.Brick) -> bool:
    suspect = restored_copies.find(view, brick)
    reasons = {found.reason for found in conditions.of_brick(view, brick)}
    return bool(suspect and suspect.is_being_compared) or conditions.Reason.MAKING_ROOM in reasons


def can_heal(view: model.View, volume: model.Volume, subvol: model.Subvolume) -> bool:
    """Return whether a set has all its bricks, and no known cause keeps self-heal from finishing."""
    causes = _causes(view, volume, subvol)
    return not _absent(view, subvol) and causes <= {STALLED, BUSY_FILE, BROKEN_LINKS}


def taking_part(view: model.View, volume: model.Volume, subvol: model.Subvolume) -> frozenset[str]:
    """Return the ids of a set's bricks that self-heal can use, or none if it can heal no file.

    Replicas heal only if all of them are online. Fragments need one more than their data bricks.
    """
    present = frozenset(brick.id for brick in subvol.bricks) - _absent(view, subvol)
    needed = stopped_heals.bricks_needed(subvol)
    stopped = _causes(view, volume, subvol) & {"disabled", "brick-full", "stale-copy"}
    return present if len(present) >= needed and not stopped else frozenset()


def _absent(view: model.View, subvol: model.Subvolume) -> set[str]:
    return conditions.lost_bricks(view, subvol.bricks) | {b.id for b in subvol.bricks if b.reset}


def _causes(view: model.View, volume: model.Volume, subvol: model.Subvolume) -> set[str]:
    alone = msgspec.structs.replace(volume, subvols=(subvol,))
    return {blocker.cause for blocker in of_volume(view, alone)}


def _last_resort(view: model.View, volume: model.Volume, behind: list[model.Brick]) -> str:
    """Return the advice for files that neither self-heal nor a repair can heal."""
    name = brick_name(view, behind[0]) if len(behind) == 1 else "BRICK"
    # Self-heal finds no source for the attributes of fragments that record different times.
    touch = "If it finds nothing, run `touch -r FILE FILE` on each file in a mount. "
    return (touch if volume.kind == "disperse" else "") + (
        "If the files remain, look for the error in glustershd.log, or refill the outdated brick "
        f"with `gd2 volume reset-brick {volume.name} {shlex.quote(name)} refill`."
    )


def _of_set(
    view: model.View,
    volume: model.Volume,
    subvol: model.Subvolume,
    reported: dict[tuple[str, str], conditions.Condition],
) -> Iterator[HealBlocker]:
    repair = f"`gd2 volume repair {volume.name} --wait`"
    sources = {brick.id for brick in subvol.bricks if (HEAL_PENDING.name, brick.id) in reported}
    for brick in subvol.bricks:
        name, full = brick_name(view, brick), reported.get((BRICK_FULL.name, brick.id))
        suspect = restored_copies.find(view, brick)
        if suspect and suspect.is_outdated and not suspect.is_being_compared:
            what = f"brick {name} {restored_copies.describe(view, volume, suspect)}"
            yield HealBlocker("stale-copy", what, redundancy.repair(view, volume, brick))
        if (BRICK_LINKS_BROKEN.name, brick.id) in reported:
            what = f"brick {name} has files that have lost their hard links in .glusterfs"
            yield HealBlocker(BROKEN_LINKS, what, f"Run {repair}.")
        if sources - {brick.id} and full and full.percent >= NO_ROOM_PERCENT:
            lacking = full.reason or "space"
            do = "Delete files or enlarge the brick's file system, or move the brick with "
            do += "`gd2 volume replace-brick`."
            if brick.id in restored_copies.stored(view, brick.peer_id).old_files:
                purge = restored_copies.command(view, volume, brick, "purge")
                do = f"Save what you need of its old files, and then run `{purge}`."
            what = f"brick {name} has no free {lacking} ({full.why})"
            if volume.kind == "disperse" and not full.reason:
                what += f", and can need more than the other bricks, because {HOLES}"
            yield HealBlocker("brick-full", what, do)
        if (files := reported.get((HEAL_STUCK.name, brick.id))) and files.reason == STALLED:
            what = f"self-heal keeps failing on {files.why}"
            behind = [other for other in subvol.bricks if other.id not in sources]
            yield HealBlocker(
                "stalled", what, f"Run {repair}. {_last_resort(view, volume, behind)}"
            )
        elif files:
            what = f"brick {name} lists files for healing that have no name any more: {files.why}"
            yield HealBlocker("orphan", what, f"Run {repair}.")
        if busy := reported.get((conditions.FILES_BUSY, brick.id)):
            what = f"a program keeps changing {busy.name} faster than self-heal can follow"
            yield HealBlocker(BUSY_FILE, what, "Pause that program for about ten seconds.")
        if (SPLIT_BRAIN.name, brick.id) in reported:
            do = f"Run {repair}, which lists the copies of each file to choose from."
            yield HealBlocker("split-brain", "some files are in split-brain", do)
