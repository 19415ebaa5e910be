"""Turns the shortages of the availability model into messages for an administrator."""

from collections.abc import Iterable, Iterator, Mapping
from collections.abc import Set as AbstractSet

import msgspec

from gd2raft.core import model
from gd2raft.core.copies import availability, heal_blockers
from gd2raft.core.copies.availability import Copy, Reason, Shortage
from gd2raft.core.copies.rating import Damaged, Fault, copies_of, without_damage
from gd2raft.core.findings import brick_name
from gd2raft.core.restored_bricks import restored_copies
from gd2raft.core.volumes import known_damage
from gd2raft.core.wording import counted

DAMAGED = "damaged"
CONSEQUENCES: Mapping[Reason, str] = {
    Reason.CLIENT_QUORUM: "is needed for client quorum",
    Reason.DISPERSE_REDUNDANCY: "is needed, because its disperse set cannot lose another brick",
    Reason.HEAL_SOURCE: "has data that self-heal has not yet copied to the other bricks",
    Reason.HEAL_PENDING: "is needed until self-heal has finished",
    Reason.RECONNECTING: "is needed for a few more seconds",
    Reason.UNKNOWN: "may be needed",
}


class Obstacle(msgspec.Struct, frozen=True, kw_only=True, rename="kebab"):
    """One reason for a "no".

    `reason` is no-redundancy, client-quorum, disperse-redundancy, heal-source, heal-pending,
    clients-reconnecting, server-quorum, voters, job, duty, damaged or unknown. `volume` and `brick`
    (PEER:/path) are empty if the reason concerns the whole pool.
    `do` describes what an administrator can do.

    If `waiting-helps` is true, the obstacle is expected to go away without further action. If
    `acceptable` is true, it follows from the volume's layout or from known damage, and `accept` can
    waive it.
    """

    reason: str
    what: str
    do: str
    volume: str = ""
    brick: str = ""
    waiting_helps: bool = False
    acceptable: bool = False


def of_bricks(
    view: model.View, volume: model.Volume, faults: Mapping[str, Fault], leaving: AbstractSet[str]
) -> Iterator[Obstacle]:
    """Yield an obstacle for each of the `leaving` bricks that the volume cannot spare."""
    undamaged = without_damage(faults)
    yield from _of_shortages(view, volume, undamaged, leaving)
    if len(undamaged) == len(faults):
        return
    short = [each.subvol for each in availability.shortages(volume, copies_of(undamaged), leaving)]
    for shortage in availability.shortages(volume, copies_of(faults), leaving):
        if shortage.subvol not in short:
            yield from _of_damage(view, volume, shortage, faults)


def _of_damage(
    view: model.View, volume: model.Volume, shortage: Shortage, faults: Mapping[str, Fault]
) -> Iterator[Obstacle]:
    """Yield the obstacles of a set that could spare the bricks if no other one were damaged."""
    damaged = [brick for brick in shortage.lacking if isinstance(faults[brick.id], Damaged)]
    causes = "; ".join(described(view, brick, faults[brick.id]) for brick in shortage.lacking)
    damage = known_damage.of_volume(view, volume).get(damaged[0].id)
    for name in (brick_name(view, brick) for brick in shortage.leaving):
        yield Obstacle(
            reason=DAMAGED,
            what=f"volume {volume.name}: brick {name} is needed for its good copies: {causes}",
            do=f"First {damage.do}." if damage else "Try again.",
            volume=volume.name,
            brick=name,
            acceptable=True,
        )


def damage_warnings(
    view: model.View, volume: model.Volume, leaving: AbstractSet[str], given: Iterable[Obstacle]
) -> Iterator[Obstacle]:
    """Name the damage in the sets of the `leaving` bricks, unless a `given` obstacle does."""
    if any((each.reason, each.volume) == (DAMAGED, volume.name) for each in given):
        return
    found = known_damage.of_volume(view, volume)
    for subvol in (s for s in volume.subvols if any(b.id in leaving for b in s.bricks)):
        for brick in (brick for brick in subvol.bricks if brick.id in found):
            name, damage = brick_name(view, brick), found[brick.id]
            what = f"volume {volume.name}: brick {name} {damage.why}"
            do = f"When all bricks are online, {damage.do}."
            yield Obstacle(reason=DAMAGED, what=what, do=do, volume=volume.name, brick=name)


def _of_shortages(
    view: model.View, volume: model.Volume, faults: Mapping[str, Fault], leaving: AbstractSet[str]
) -> Iterator[Obstacle]:
    for shortage in availability.shortages(volume, copies_of(faults), leaving):
        structural = shortage.reason is Reason.NO_REDUNDANCY
        helps, do = (
            (False, "Stop the applications that use the volume.")
            if structural
            else _prospect(view, volume, shortage, faults, leaving)
        )
        for brick in shortage.leaving:
            name = brick_name(view, brick)
            why = _layout(volume, shortage) if structural else _causes(view, shortage, faults)
            yield Obstacle(
                reason=shortage.reason.value,
                what=f"volume {volume.name}: brick {name} {why}",
                do=do,
                volume=volume.name,
                brick=name,
                waiting_helps=helps,
                acceptable=structural,
            )


def described(view: model.View, brick: model.Brick, fault: Fault) -> str:
    left = f" ({counted(fault.entries, 'item')} left)" if fault.entries else ""
    return f"brick {brick_name(view, brick)} {fault.why}{left}"


def heal_blocker(view: model.View, volume: model.Volume) -> str:
    """Return what an administrator must do before self-heal can finish, or "" if nothing."""
    blockers = heal_blockers.of_volume(view, volume)[:3]
    return " ".join(f"{each.what[0].upper()}{each.what[1:]}. {each.do}" for each in blockers)


def _layout(volume: model.Volume, shortage: Shortage) -> str:
    if volume.kind == "distribute":
        return "has the only copy of its files, because the volume has no redundancy"
    count = len(shortage.subvol.bricks)
    return (
        "has no redundancy to cover it: clients cannot use its set without "
        f"{len(shortage.leaving)} of the {count} bricks"
    )


def _causes(view: model.View, shortage: Shortage, faults: Mapping[str, Fault]) -> str:
    causes = "; ".join(described(view, brick, faults[brick.id]) for brick in shortage.lacking)
    return f"{CONSEQUENCES[shortage.reason]}: {causes}"


def _prospect(
    view: model.View,
    volume: model.Volume,
    shortage: Shortage,
    faults: Mapping[str, Fault],
    leaving: AbstractSet[str],
) -> tuple[bool, str]:
    """Return whether waiting helps, and the advice. It helps if the lasting faults are tolerable."""
    alone = msgspec.structs.replace(volume, subvols=(shortage.subvol,))
    blocker = heal_blocker(view, alone)
    lasting = {
        brick: fault
        for brick, fault in faults.items()
        if not fault.passing or (blocker and fault.copy is Copy.STALE)
    }
    remaining = next(availability.shortages(alone, copies_of(lasting), leaving), None)
    if remaining is not None:
        stale = any(restored_copies.find(view, brick) for brick in remaining.lacking)
        if stale or remaining.reason in (Reason.HEAL_SOURCE, Reason.HEAL_PENDING):
            repair = blocker or "Repair the stale brick first. See `gd2 health`."
            return False, f"Waiting will not help. {repair}"
        absent = " and ".join(dict.fromkeys(view.brick_host(b) for b in remaining.lacking))
        return False, f"The bricks on {absent} must return first. See `gd2 health`."
    for brick in shortage.lacking:
        if (peer := view.peer(brick.peer_id)) is not None and peer.in_maintenance:
            return True, f"Wait until `gd2 peer maintenance {peer.name} exit --wait` has returned."
    if shortage.reason in (Reason.HEAL_SOURCE, Reason.HEAL_PENDING):
        return True, f"Wait for self-heal. `gd2 volume heal {volume.name}` starts it at once."
    return True, "Try again in a few seconds."
