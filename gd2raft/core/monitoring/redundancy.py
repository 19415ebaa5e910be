"""Findings about lost redundancy: degraded volumes, stale bricks and failed disks."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping
from collections.abc import Set as AbstractSet

from gd2raft.core import model
from gd2raft.core.findings import About, Finding, brick_name
from gd2raft.core.monitoring.conditions import lost_bricks
from gd2raft.core.volumes import availability, generations, suspect_copies
from gd2raft.core.volumes.availability import Copies, Copy, Level
from gd2raft.core.wording import counted

NAMED_MAX = 4
_STATES = {
    Copy.OFFLINE: "is offline",
    Copy.UNKNOWN: "is on an offline peer",
    Copy.STALE: "is being healed",
}


def copies_of(
    volume: model.Volume,
    down: AbstractSet[str],
    online: AbstractSet[str],
    sources: AbstractSet[str],
) -> Copies:
    """Rate the bricks from the stored conditions.

    `down` and `sources` hold the ids of the bricks that are offline and that list pending heals.
    A brick lists what other bricks lack, so the stale ones are those that list nothing. If all
    bricks of a set list something, none of them is known to be complete.
    """
    copies = {b.id: Copy.UNKNOWN for b in volume.bricks() if b.peer_id not in online}
    copies |= {b.id: Copy.OFFLINE for b in volume.bricks() if b.id in down}
    for subvol in volume.subvols:
        ids = {brick.id for brick in subvol.bricks}
        if ids & sources and not ids & copies.keys():
            copies |= dict.fromkeys(ids - sources or ids, Copy.STALE)
    return copies


def degraded(
    view: model.View, volume: model.Volume, copies: Copies, pending: Mapping[str, int]
) -> Iterator[Finding]:
    """Report a usable volume that lacks a copy. `pending` counts heal entries by brick id."""
    suspects = {b.id: "holds a stale copy" for b, _ in suspect_copies.of_volume(view, volume)}
    copies = {**dict.fromkeys(suspects, Copy.STALE), **copies}
    lacking = availability.incomplete(volume, copies)
    lost = {b.id for b in lacking if availability.copy_of(b, copies) is not Copy.STALE}
    # Without enough bricks, VOLUME_OFFLINE or VOLUME_UNKNOWN applies instead.
    if availability.level(volume, copies) is not Level.DEGRADED or not availability.usable(
        volume, lost
    ):
        return
    parts = [
        f"brick {brick_name(view, brick)} "
        + (suspects.get(brick.id) or _STATES[availability.copy_of(brick, copies)])
        for brick in lacking[:NAMED_MAX]
    ]
    if lacking[NAMED_MAX:]:
        parts.append(f"and {len(lacking) - NAMED_MAX} more")
    left = sum(max(pending.get(b.id, 0) for b in subvol.bricks) for subvol in volume.subvols)
    progress = f" ({counted(left, 'file')} left to heal)" if left else ""
    what = f"volume {volume.name} is degraded: {', '.join(parts)}{progress}"
    yield Finding("VOLUME_DEGRADED", what, About.VOLUME, volume.name, volume=volume.name)


def stale_bricks(view: model.View, volume: model.Volume) -> Iterator[Finding]:
    """Report the bricks that have lost writes without the knowledge of self-heal."""
    for brick in volume.bricks():
        if (suspect := suspect_copies.find(view, brick)) is not None:
            name, why = brick_name(view, brick), suspect_copies.describe(view, volume, suspect)
            what, do = f"volume {volume.name}: brick {name} {why}", repair(view, volume, brick)
            yield Finding("BRICK_STALE", what, About.BRICK, name, brick.peer_id, volume.name, do=do)


def repair(view: model.View, volume: model.Volume, brick: model.Brick) -> str:
    """Return the advice for a brick that holds a stale copy, or "" for any other brick."""
    refill, trust = (suspect_copies.command(view, volume, brick, a) for a in ("refill", "trust"))
    if (suspect := suspect_copies.find(view, brick)) is None:
        left = generations.is_left_behind(brick)
        return f"The rest of its set was restored, so fill it again: {refill}" if left else ""
    if not suspect.is_outdated:
        return f"Restore the lost files if you can, and then clear this finding: {trust}"
    if not suspect_copies.is_held(view, volume, suspect):
        return f"If this brick's machine was restored, run `{refill}`. Otherwise run `{trust}`."
    subvol = next(subvol for subvol in volume.subvols if brick in subvol.bricks)
    others = [b for b in subvol.bricks if b != brick and b.type is model.BrickType.BRICK]
    lost = lost_bricks(view, others)
    current = [b for b in others if b.id not in lost and not suspect_copies.find(view, b)]
    if len(current) >= subvol.data_count:
        return f"Fill it from the current copy, which keeps its old files aside: {refill}"
    return (
        f"No current copy is online, so you must choose. Bring one back and run `{refill}`. Or "
        f"give up the newer writes and continue with this brick: `{trust}`."
    )


def replace_disk(view: model.View, volume: model.Volume, brick: model.Brick) -> str:
    """Return the advice for a brick whose disk has failed."""
    name = brick_name(view, brick)
    old, new = shlex.quote(name), f"{name.partition(':/')[0]}:/NEW/PATH"
    if volume.kind == "distribute":
        return (
            "No other brick has a copy of this brick's files. Try to repair the file system (see "
            f"`dmesg`). Otherwise run `gd2 volume add-brick {volume.name} {new}` and `gd2 volume "
            f"remove-brick {volume.name} {old} force`, and restore the files from a backup."
        )
    if brick.device:
        return (
            "Find the brick's device with `gd2 device list` and run `gd2 device set DEVICE "
            "failed`. Its bricks then move to other devices."
        )
    return (
        "Mount a working disk and move the brick there, so that self-heal fills it: "
        f"gd2 volume replace-brick {volume.name} {old} {new} commit force"
    )
