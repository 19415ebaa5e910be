"""The steps brick.redundant and brick.recoverable.

They verify that the bricks that stay in a set have all the data of the bricks that leave it.
"""

from __future__ import annotations

import asyncio
import time
from functools import partial

from gd2raft.commands.brick_change import reset_commit
from gd2raft.commands.step_kinds import (
    BRICK_RECOVERABLE,
    BRICK_REDUNDANT,
    BrickRecoverable,
    BrickRedundant,
)
from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.monitoring.conditions import stored
from gd2raft.core.volumes import heal_sources, suspect_copies
from gd2raft.core.volumes.heal_sources import Found, Marks, is_lost
from gd2raft.gluster.survey import Surveyor
from gd2raft.queries.built_in import HEAL_LAUNCH, HEAL_MARKS, HealWanted, MarksWanted
from gd2raft.steps.step import Facts, StepCode, StepContext, StepFailed, nothing_to_undo

HEAL_S, POLL_S = 10.0, 0.5
"""Time allowed for self-heal. A script that resets bricks in turn leaves it little to do."""


async def do(context: StepContext, arguments: BrickRedundant) -> Facts:
    volume = context.view().volume(arguments.volume)
    assert volume is not None, "the volume is locked"
    number = arguments.subvolume
    if isinstance(arguments, BrickRecoverable) and await _successor_has_them(
        context, volume, arguments
    ):
        return {}
    deadline = time.monotonic() + HEAL_S
    while True:
        last = volume.state is not model.VolumeState.STARTED or time.monotonic() > deadline
        behind, found = await _behind(context, volume, number, arguments.leaving, confirm=last)
        if not behind:
            return {}
        if last or any(marks.stale for marks in _of(behind, found)):
            raise _refusal(context.view(), volume, arguments, behind, found)
        sets = {b.peer_id: [number] for b in volume.subvols[number].bricks}
        wanted = HealWanted(type="index", sets=sets)
        await HEAL_LAUNCH.send(context.features, volume, wanted, peers=list(sets))
        await asyncio.sleep(POLL_S)


def _of(bricks: list[model.Brick], found: Found) -> list[Marks]:
    return [found[brick.id] for brick in bricks if brick.id in found]


async def _successor_has_them(
    context: StepContext, volume: model.Volume, arguments: BrickRecoverable
) -> bool:
    """Return whether the new peer finds the leaving bricks on its disks."""
    wanted = MarksWanted(set=arguments.subvolume, bricks=arguments.leaving)
    replies = await HEAL_MARKS.send(context.features, volume, wanted, peers=[arguments.successor])
    there = replies.merged()
    return there.keys() == set(arguments.leaving) and not any(m.lost for m in there.values())


async def _behind(
    context: StepContext, volume: model.Volume, number: int, leaving: list[str], *, confirm: bool
) -> tuple[list[model.Brick], Found]:
    """Return the bricks of set `number` that still need the `leaving` ones, and the marks found.

    With `confirm`, wait for in-flight writes to fragments. This is not done on
    every poll, because self-heal could finish the sampled files meanwhile and still have others
    left.
    """
    subvol = volume.subvols[number]
    found, now = await Surveyor.of_daemon(context.features).marks(volume, number, wait=confirm)
    if subvol.type is model.SubvolumeType.REPLICATE:
        doubted = _doubts(context.view(), subvol)
        return heal_sources.replicas_behind(subvol, leaving, found, doubted), found
    return heal_sources.fragments_behind(subvol, leaving, found, now), now


def _doubts(view: model.View, subvol: model.Subvolume) -> dict[str, str]:
    """Return by brick id why the pool's state suggests that a replica has missed writes."""
    if subvol.type is not model.SubvolumeType.REPLICATE:
        return {}
    sources = {
        condition.brick
        for peer_id in {brick.peer_id for brick in subvol.bricks}
        for condition in stored(view, peer_id).found
        if condition.code == "HEAL_PENDING"
    } & {brick.id for brick in subvol.bricks}
    for brick in subvol.bricks:  # The heal index of a rolled-back brick describes the past.
        if (suspect := suspect_copies.find(view, brick)) and suspect.rollback:
            sources = sources - {brick.id} | ({brick.id} if suspect.rollback.source else set())
    doubts = {}
    for brick in subvol.bricks:
        peer = view.peer(brick.peer_id)
        # The record of a maintenance stays until the peer's bricks have been seen healed.
        if peer and peer.maintenance and not peer.maintenance.keep_bricks:
            doubts[brick.id] = "was stopped for maintenance and has not been seen healed since"
        elif sources and brick.id not in sources:
            doubts[brick.id] = "was still waiting for self-heal at the last report"
    return doubts


def _refusal(
    view: model.View,
    volume: model.Volume,
    arguments: BrickRedundant,
    behind: list[model.Brick],
    found: Found,
) -> StepFailed:
    named = partial(brick_name, view)
    name, subvol = volume.name, volume.subvols[arguments.subvolume]
    leaving = [b for b in subvol.bricks if b.id in arguments.leaving]
    with_peer = isinstance(arguments, BrickRecoverable)
    first = []
    if volume.state is not model.VolumeState.STARTED:
        first.append(f"gd2 volume start {name} force")
    for brick in (*leaving, *behind):
        where = named(brick)
        if with_peer and brick in leaving:
            first.append(f"mount the disk of {where} on the new machine")
        elif brick.id not in found:
            first.append(f"bring back the peer or disk of {where}, which does not respond")
        elif found[brick.id].stale and brick in leaving:
            trust = suspect_copies.command(view, volume, brick, "trust")
            first.append(f"bring a complete copy online, or keep this brick with `{trust}`")
        elif found[brick.id].stale:
            refill = suspect_copies.command(view, volume, brick, "refill")
            first.append(f"{where} holds a stale copy, so run `{refill}`")
        elif is_lost(brick, found) and brick in leaving:
            first.append(f"mount the disk of {where}")
        elif brick.reset:
            first.append(reset_commit(view, volume, brick))
        elif is_lost(brick, found):
            first.append(f"mount the disk of {where}, or replace that brick first")
    first.append(
        "then repeat this command"
        if with_peer
        else f"with all bricks online, run `gd2 volume heal {name}` and repeat this command when "
        f"`gd2 volume heal {name} info` lists nothing"
    )
    doubts = _doubts(view, subvol)
    unconfirmed = heal_sources.unconfirmed(subvol, found, doubts)
    reasons = "".join(f"; {named(b)} {doubts[b.id]}" for b in behind if b.id in unconfirmed)
    return StepFailed(
        f"volume {name} still needs {', '.join(map(named, leaving))}, because some of that data "
        f"may be missing on {', '.join(map(named, behind))}{reasons}",
        hint=f"{'; '.join(first)}. If the disk has failed permanently, the data that only it had "
        "is lost. To accept that, " + _without_it(name, subvol, with_peer=with_peer),
    )


def _without_it(volume: str, subvol: model.Subvolume, *, with_peer: bool) -> str:
    if subvol.arbiter_count:  # The arbiter's marks would block the remaining copy forever.
        return (
            f"run `gd2 volume remove-brick {volume} replica 1 BRICK... force accept-loss` with "
            "that brick and its arbiter (and, for each other set, the arbiter and one copy), "
            "then add bricks again"
        )
    accept = "repeat the command using `gd2` and add accept-loss"
    if with_peer:
        accept = (
            f"first run `gd2 volume reset-brick {volume} PEER:/path start accept-loss`, and "
            "commit the reset once the peer is replaced"
        )
    if subvol.type is model.SubvolumeType.DISPERSE:
        return f"{accept}; if the volume can no longer be mounted, recreate it from a backup"
    return accept


STEPS = (
    StepCode(BRICK_REDUNDANT, do, nothing_to_undo),
    StepCode(BRICK_RECOVERABLE, do, nothing_to_undo),
)
