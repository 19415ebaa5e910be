"""Findings about lost redundancy: degraded volumes, stale bricks and failed disks."""

import shlex
from collections.abc import Iterator, Mapping
from collections.abc import Set as AbstractSet

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.copies import availability, rating
from gd2raft.core.copies.availability import Copies, Copy
from gd2raft.core.copies.rating import NO_EVIDENCE, Evidence, Fault
from gd2raft.core.copies.refills import running
from gd2raft.core.findings import About, Advice, Finding, brick_name
from gd2raft.core.monitoring.bricks.codes import BRICK_REVERTED, BRICK_STALE
from gd2raft.core.monitoring.conditions import lost_bricks
from gd2raft.core.monitoring.pool import recovery_advice
from gd2raft.core.monitoring.volumes.codes import VOLUME_DEGRADED
from gd2raft.core.options.option_values import truth
from gd2raft.core.restored_bricks import generations, misplaced, restored_copies
from gd2raft.core.storage import devices
from gd2raft.core.wording import counted

XFS_FSTAB_OPTIONS = "noatime,wsync,nofail,x-systemd.before=gd2raft-shutdown.service"

NAMED_MAX = 4
_STATES = {
    Copy.OFFLINE: "is offline",
    Copy.UNKNOWN: "is on an offline peer",
    Copy.STALE: "needs healing",
}


def evidence_of(
    volume: model.Volume,
    down: AbstractSet[str],
    online: AbstractSet[str],
    sources: AbstractSet[str],
    interrupted: AbstractSet[str],
    known: Mapping[str, Evidence],
) -> dict[str, Evidence]:
    """Add to `known` what health has observed without querying the bricks' disks.

    `down` and `sources` hold the ids of the bricks that are offline and that list pending heals.
    A brick lists what other bricks lack, so the stale ones are those that list nothing. If all
    bricks of a set list something, none of them is known to be complete.
    """
    found = {}
    for subvol in volume.subvols:
        absent = {b.id: Copy.UNKNOWN for b in subvol.bricks if b.peer_id not in online}
        absent |= {b.id: Copy.OFFLINE for b in subvol.bricks if b.id in down}
        ids = {brick.id for brick in subvol.bricks}
        accused = (ids - sources or ids) if ids & sources and not absent else set()
        for brick in ids:
            copy = absent.get(brick)
            stored = known.get(brick, NO_EVIDENCE)
            found[brick] = replace(
                stored,
                seen=Fault(copy, _STATES[copy], passing=False) if copy else None,
                accused=brick in accused or stored.accused,
                interrupted=brick in interrupted,
            )
    return found


def copies_of(
    volume: model.Volume,
    down: AbstractSet[str],
    online: AbstractSet[str],
    sources: AbstractSet[str],
    interrupted: AbstractSet[str] = frozenset(),
) -> Copies:
    """Rate the bricks from these observations alone. `evidence_of` describes them."""
    evidence = evidence_of(volume, down, online, sources, interrupted, {})
    return rating.copies_of(rating.rate_volume(volume, evidence))


def degraded(
    view: model.View,
    volume: model.Volume,
    copies: Copies,
    pending: Mapping[str, int],
    faults: Mapping[str, Fault] | None = None,
) -> Iterator[Finding]:
    """Report a usable volume that lacks a copy. `pending` counts heal entries by brick id.

    `faults` explains the stale copies that self-heal will not repair.
    """
    lasting = {}
    for brick_id, fault in (faults or {}).items():
        if not fault.passing and (fault.serving or fault == rating.HANGS):
            lasting[brick_id] = fault.why
    suspects = {
        brick.id: "has a wrong directory"
        if misplaced.stamp_at(view, brick)
        else restored_copies.verdict(suspect)
        for brick, suspect in restored_copies.of_volume(view, volume)
    }
    copies, suspects = {**dict.fromkeys(suspects, Copy.STALE), **copies}, lasting | suspects
    lacking = availability.incomplete(volume, copies)
    lost = {b.id for b in lacking if availability.copy_of(b, copies) is not Copy.STALE}
    # Without enough bricks, VOLUME_OFFLINE or VOLUME_UNKNOWN applies instead.
    if not lacking or not availability.usable(volume, lost):
        return
    parts = [
        f"brick {brick_name(view, brick)} "
        + (suspects.get(brick.id) or _STATES[availability.copy_of(brick, copies)])
        for brick in lacking[:NAMED_MAX]
    ]
    if lacking[NAMED_MAX:]:
        parts.append(f"and {len(lacking) - NAMED_MAX} more")
    # During a refill, the heal index lists only the files of the directories that are healed.
    pending = {brick.id: pending.get(brick.id, 0) for brick in volume.bricks()}
    pending |= {b.id: r.files - r.files_done for _, b, r in running(view, volume)}
    left = sum(max(pending.get(b.id, 0) for b in subvol.bricks) for subvol in volume.subvols)
    progress = f" ({counted(left, 'file')} left to heal)" if left else ""
    what = f"volume {volume.name} is degraded: {', '.join(parts)}{progress}"
    name = volume.name
    do, run = Advice() if lost or suspects else _advice_while_healing(volume)
    yield Finding(VOLUME_DEGRADED, what, About.VOLUME, name, volume=name, do=do, run=run)


def _advice_while_healing(volume: model.Volume) -> Advice:
    """Return the advice for a volume whose bricks all run, and that only waits for self-heal."""
    heal = ("volume", "heal", volume.name)
    option = "cluster.disperse-" if volume.kind == "disperse" else "cluster."
    if truth(volume.options.get(f"{option}self-heal-daemon", "on")) is False:
        return Advice.to_run("Self-heal is disabled on this volume. Enable it", *heal, "enable")
    return Advice.to_run(
        "Self-heal is under way, so do not stop other bricks of the volume. If it makes no "
        f"progress, see the files with `gd2 volume heal {volume.name} info`, and start it again",
        *heal,
    )


def stale_bricks(view: model.View, volume: model.Volume) -> Iterator[Finding]:
    """Report the bricks that have lost writes without the knowledge of self-heal."""
    for brick in volume.bricks():
        suspect = restored_copies.find(view, brick)
        if suspect is not None and not misplaced.stamp_at(view, brick):
            name = brick_name(view, brick)
            why = restored_copies.describe(view, volume, suspect)
            what, place = (
                f"volume {volume.name}: brick {name} {why}",
                (name, brick.peer_id, volume.name),
            )
            code = BRICK_STALE
            if suspect.comparison is not None and suspect.is_being_compared:
                code = BRICK_REVERTED
                part = "contents" if suspect.comparison.contents else "names and attributes"
                what += f"; the {part} of {counted(suspect.comparison.entries, 'file')} are equal so far"
            do, run = advice_for_stale(view, volume, brick)
            yield Finding(code, what, About.BRICK, *place, do=do, run=run)


def repair(view: model.View, volume: model.Volume, brick: model.Brick) -> str:
    """Return the advice for a brick that holds a stale copy, or "" for any other brick."""
    return advice_for_stale(view, volume, brick).do


def advice_for_stale(view: model.View, volume: model.Volume, brick: model.Brick) -> Advice:
    """Return the advice for a stale brick. It has a command only if there is nothing to choose."""
    if (elsewhere := misplaced.advice_for(view, volume, brick)).do:
        return elsewhere
    refill, trust = (restored_copies.command(view, volume, brick, a) for a in ("refill", "trust"))
    if (suspect := restored_copies.find(view, brick)) is None:
        left = generations.is_left_behind(brick)
        do = f"The rest of its set was restored, so fill it again: {refill}"
        return Advice(do, refill) if left else Advice()
    if suspect.is_being_compared:
        return Advice(
            "Wait. Its files are being compared, and it starts if it has missed no change."
        )
    if not suspect.is_outdated:
        return Advice(
            f"Restore the lost files if you can, and then clear this finding: {trust}", trust
        )
    if not restored_copies.is_held(view, volume, suspect):
        return Advice(
            f"If this brick's machine was restored, run `{refill}`. Otherwise run `{trust}`."
        )
    subvol = next(subvol for subvol in volume.subvols if brick in subvol.bricks)
    others = [b for b in subvol.bricks if b != brick and b.type is model.BrickType.BRICK]
    lost = lost_bricks(view, others)
    current = [b for b in others if b.id not in lost and not restored_copies.find(view, b)]
    obstacle = ""
    if suspect.comparison is not None and suspect.comparison.obstacle:
        obstacle = (
            "It may have missed no change, but its files cannot be compared while "
            f"{suspect.comparison.obstacle}. "
        )
    if len(current) >= subvol.data_count:
        fill = f"{obstacle}If that cannot be changed, fill" if obstacle else "Fill"
        return Advice(
            f"{fill} it from the current copy, which keeps its old files aside: {refill}", refill
        )
    return Advice(
        f"{obstacle}No current copy is online, so you must choose. Bring one back and run `{refill}`. Or "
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
            f"remove-brick {volume.name} {old} force accept-loss`, and restore the files from "
            "a backup."
        )
    if brick.device and (device := devices.find(view, brick.device)):
        if device.state is devices.State.FAILED:
            return recovery_advice.advise_on_failed_device(view, device)
        return (
            "Mark the brick's device as failed, so that its bricks move to other devices: "
            + shlex.join(
                ("gd2", "device", "set", f"{view.host(brick.peer_id)}:{device.path}", "failed")
            )
        )
    return (
        "Remove the failed disk from /etc/fstab, and mount a working one (XFS with the options "
        f"{XFS_FSTAB_OPTIONS}). Then move the brick "
        f"there, so that self-heal fills it: gd2 volume replace-brick {volume.name} {old} {new} commit"
    )
