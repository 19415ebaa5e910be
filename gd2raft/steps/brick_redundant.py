"""The steps brick.redundant and brick.recoverable.

They verify that the bricks that stay in a set have all the data of the bricks that leave it.
"""

import asyncio
from functools import partial

from gd2raft.commands.brick_change import reset_commit
from gd2raft.commands.step_kinds import (
    BRICK_RECOVERABLE,
    BRICK_REDUNDANT,
    BrickRecoverable,
    BrickRedundant,
)
from gd2raft.core import model
from gd2raft.core.copies import heal_blockers, new_copies, removal
from gd2raft.core.copies.heal_sources import Found, is_lost, staying
from gd2raft.core.copies.rating import Unconfirmed
from gd2raft.core.copies.removal import Need
from gd2raft.core.findings import brick_name
from gd2raft.core.plan import Refused
from gd2raft.core.restored_bricks import restored_copies
from gd2raft.core.unknown import Incomplete
from gd2raft.core.volumes import known_damage
from gd2raft.gluster.evidence.open_files import Inquirer
from gd2raft.gluster.marks_search import MarksSearch
from gd2raft.healing.passes import hurry
from gd2raft.queries.built_in import HEAL_MARKS, MarksWanted
from gd2raft.steps.step import (
    Facts,
    StepCode,
    StepContext,
    StepFailed,
    StepRefused,
    nothing_to_undo,
)
from gd2raft.tasks import loop_time

HEAL_S, POLL_S = 10.0, 0.5
"""Time allowed for self-heal. A script that resets bricks in turn leaves it little to do."""
COMPARISON_S = 30.0
"""Time allowed until a new brick that has been healed has also been compared."""
SEARCH_S = 80.0
"""No further page of a heal backlog is read after this time, so that the client gets an answer."""


async def do(context: StepContext, arguments: BrickRedundant) -> Facts:
    volume = context.view().volume(arguments.volume)
    assert volume is not None, "the volume is locked"
    number = arguments.subvolume
    if isinstance(arguments, BrickRecoverable) and await _successor_has_them(
        context, volume, arguments
    ):
        return {}
    began = loop_time()
    while True:
        last = volume.state is not model.VolumeState.STARTED or loop_time() >= began + HEAL_S
        search = MarksSearch(context.view, context.features, volume, number, wait=last)
        result = await _need(search, arguments.leaving, began + SEARCH_S)
        if isinstance(result, Incomplete):
            raise _refusal_for_unknown(context.view(), volume, arguments, result.why)
        need, found = result
        if not need.behind:
            return {}
        if need.lasting:
            raise _refusal_for_damage(context.view(), volume, arguments, need)
        if need.awaits_comparison:
            if volume.state is not model.VolumeState.STARTED or loop_time() >= began + COMPARISON_S:
                raise _refusal_for_comparison(context.view(), volume, arguments, need)
        elif last:
            raise _refusal(context.view(), volume, arguments, need, found)
        await hurry(context.features, volume, number)
        await asyncio.sleep(POLL_S)


async def check_damage(context: Inquirer, arguments: BrickRedundant) -> None:
    """Raise Refused in a dry run if known damage would fail the step, which no waiting changes."""
    view = context.view()
    volume = view.volume(arguments.volume)
    if volume is None or not known_damage.of_volume(view, volume):
        return
    search = MarksSearch(context.view, context, volume, arguments.subvolume, wait=False)
    result = await _need(search, arguments.leaving, loop_time() + HEAL_S)
    if not isinstance(result, Incomplete) and result[0].lasting:
        refusal = _refusal_for_damage(view, volume, arguments, result[0])
        raise Refused(str(refusal), hint=refusal.hint, code="step-failed")


async def _successor_has_them(
    context: StepContext, volume: model.Volume, arguments: BrickRecoverable
) -> bool:
    """Return whether the new peer finds the leaving bricks on its disks."""
    wanted = MarksWanted(set=arguments.subvolume, bricks=arguments.leaving)
    replies = await HEAL_MARKS.send(context.features, volume, wanted, peers=[arguments.successor])
    there = replies.merged()
    return there.keys() == set(arguments.leaving) and not any(m.lost for m in there.values())


async def _need(
    search: MarksSearch, leaving: list[str], deadline: float
) -> tuple[Need, Found] | Incomplete[None]:
    """Return why the set still needs the `leaving` bricks, and the marks that show it.

    Only the last poll waits for writes in flight, because self-heal could meanwhile finish a listed
    directory, whose files are not listed yet.
    """
    subvol = search.volume.subvols[search.number]
    # What a remaining replica lists is not lost with the leaving ones.
    replicated = subvol.type is model.SubvolumeType.REPLICATE
    ignored = [brick.id for brick in staying(subvol, leaving) if replicated]
    async for page in search.pages(deadline, ignored):
        if isinstance(page, Incomplete):
            return page
        if (need := removal.need_for(search.view(), search.volume, subvol, leaving, page)).behind:
            return need, page[1]
    return Need([], {}, {}), {}


def _refusal_for_unknown(
    view: model.View, volume: model.Volume, arguments: BrickRedundant, why: str
) -> StepFailed:
    names = ", ".join(brick_name(view, b) for b in volume.bricks() if b.id in arguments.leaving)
    accept = _accept(volume.name, with_peer=isinstance(arguments, BrickRecoverable))
    return StepFailed(
        f"it is unknown whether volume {volume.name} still needs {names}, because {why}",
        hint=f"repeat this command after `gd2 volume heal {volume.name} --wait`. Going ahead now "
        "loses the files that too few other bricks have. To accept that, as you must if the disk "
        f"has failed permanently, {accept}",
    )


def _refusal_for_comparison(
    view: model.View, volume: model.Volume, arguments: BrickRedundant, need: Need
) -> StepFailed:
    name = volume.name
    names = {brick.id: brick_name(view, brick) for brick in volume.bricks()}
    causes = "; ".join(f"{names[brick.id]} {new_copies.NOT_COMPARED}" for brick in need.behind)
    wait = f"`gd2 volume heal {name} --wait`"
    if volume.state is not model.VolumeState.STARTED:
        wait = f"`gd2 volume start {name}` and {wait}"
    pause = heal_blockers.advise_pause(view, volume, volume.subvols[arguments.subvolume])
    return StepRefused(
        f"volume {name} still needs {', '.join(names[b] for b in arguments.leaving)}, because "
        f"{causes}",
        hint=f"{pause}repeat this command after {wait}. Going ahead now loses any file that "
        "self-heal has skipped. To accept that, add accept-loss to the `gd2` command, or first run "
        f"`gluster volume set {name} {new_copies.AWAIT_COMPARISON} off`",
    )


def _refusal_for_damage(
    view: model.View, volume: model.Volume, arguments: BrickRedundant, need: Need
) -> StepFailed:
    names = {brick.id: brick_name(view, brick) for brick in volume.bricks()}
    causes = "; ".join(f"{names[brick]} {damage.why}" for brick, damage in need.damage.items())
    risk = "lose the only good copy of those files"
    if need.spreads:
        risk = "leave too few good copies to outvote the wrong data, which self-heal can copy"
    repairs = ", ".join(dict.fromkeys(damage.do for damage in need.damage.values()))
    accept = _accept(volume.name, with_peer=isinstance(arguments, BrickRecoverable))
    return StepRefused(
        f"volume {volume.name} still needs {', '.join(names[b] for b in arguments.leaving)}, "
        f"because {causes}",
        hint=f"with all bricks online, {repairs}, and then repeat this command. Going ahead now "
        f"could {risk}. To accept that, {accept}",
    )


def _refusal(
    view: model.View,
    volume: model.Volume,
    arguments: BrickRedundant,
    need: Need,
    found: Found,
) -> StepFailed:
    named, behind = partial(brick_name, view), need.behind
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
            trust = restored_copies.command(view, volume, brick, "trust")
            first.append(f"bring a complete copy online, or keep this brick with `{trust}`")
        elif found[brick.id].stale:
            refill = restored_copies.command(view, volume, brick, "refill")
            first.append(f"{where} holds a stale copy, so run `{refill}`")
        elif is_lost(brick, found) and brick in leaving:
            first.append(f"mount the disk of {where}")
        elif brick.reset:
            first.append(reset_commit(view, volume, brick))
        elif is_lost(brick, found):
            first.append(f"mount the disk of {where}, or replace that brick first")
    first += dict.fromkeys(damage.do for damage in need.damage.values())
    first.append(
        "then repeat this command"
        if with_peer
        else f"with all bricks online, run `gd2 volume heal {name}` and repeat this command when "
        f"`gd2 volume heal {name} info` lists nothing"
    )
    pause = heal_blockers.advise_pause(view, volume, subvol)
    reasons = "".join(f"; {named(b)} {why}" for b in behind if (why := _reason(need, b, found)))
    return StepRefused(
        f"volume {name} still needs {', '.join(map(named, leaving))}, because some of that data "
        f"may be missing on {', '.join(map(named, behind))}{reasons}",
        hint=f"{pause}{'; '.join(first)}. If the disk has failed permanently, the data that only "
        "it had is lost. To accept that, " + _without_it(name, subvol, with_peer=with_peer),
    )


def _reason(need: Need, brick: model.Brick, found: Found) -> str:
    """Return what is wrong with a brick, unless the advice or `heal info` already shows that."""
    fault = need.faults[brick.id]
    if brick.id in need.damage:
        return need.damage[brick.id].why
    is_listed = any(marks.pending for marks in found.values())
    return fault.why if isinstance(fault, Unconfirmed) or (fault.serving and not is_listed) else ""


def _without_it(volume: str, subvol: model.Subvolume, *, with_peer: bool) -> str:
    if subvol.arbiter_count:  # The arbiter's marks would block the remaining copy forever.
        return (
            f"run `gd2 volume remove-brick {volume} replica 1 BRICK... force accept-loss` with "
            "that brick and its arbiter (and, for each other set, the arbiter and one copy), "
            "then add bricks again"
        )
    accept = _accept(volume, with_peer=with_peer)
    if subvol.type is model.SubvolumeType.DISPERSE:
        return f"{accept}; if the volume can no longer be mounted, recreate it from a backup"
    return accept


def _accept(volume: str, *, with_peer: bool) -> str:
    if with_peer:
        return (
            f"first run `gd2 volume reset-brick {volume} PEER:/path start accept-loss`, and "
            "commit the reset once the peer is replaced"
        )
    return "repeat the command using `gd2` and add accept-loss"


STEPS = (
    StepCode(BRICK_REDUNDANT, do, nothing_to_undo),
    StepCode(BRICK_RECOVERABLE, do, nothing_to_undo),
)
