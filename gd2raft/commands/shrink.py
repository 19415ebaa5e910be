"""Decide which bricks may be removed from a volume, and compute the layout that remains.

The remove-brick commands share this module, which performs no I/O.
"""

from collections import Counter
from collections.abc import Iterable

import msgspec

from gd2raft.commands import layout
from gd2raft.commands.new_bricks import normalise
from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.model import Brick, BrickType, Subvolume, SubvolumeType, Volume
from gd2raft.core.monitoring.conditions import lost_bricks
from gd2raft.core.monitoring.pool import recovery_advice
from gd2raft.core.plan import Conflict, Refused, View
from gd2raft.core.volumes import jobs
from gd2raft.core.wording import counted, some

CLIENT_IO_THREADS = "performance.client-io-threads"


def chosen(view: model.View, volume: Volume, bricks: list[str]) -> list[Brick]:
    """Return the volume's bricks that the PEER:/path entries name, or raise Refused."""
    if not bricks:
        raise Refused(
            "no bricks were specified",
            hint="specify each brick to remove as PEER:/path",
            code="no-bricks",
        )
    found = [_find(view, volume, text) for text in bricks]
    times = Counter(brick.id for brick in found)
    twice = [text for text, brick in zip(bricks, found, strict=True) if times[brick.id] > 1]
    if twice:
        raise Refused(
            f"duplicate brick entry {twice[0]}", hint="name each brick once", code="bad-brick"
        )
    return found


def _find(view: model.View, volume: Volume, text: str) -> Brick:
    place = layout.parse_brick(text)
    peer, path = view.find_owner(place.peer), normalise(place.path)
    for brick in volume.bricks():
        if peer is not None and (brick.peer_id, brick.path) == (peer.id, path):
            return brick
    raise Refused(
        f"incorrect brick {text[:300]} for volume {volume.name}",
        hint=f"list the volume's bricks with `gd2 volume info {volume.name}`",
        code="no-such-brick",
    )


def reduces(volume: Volume, replica: int) -> bool:
    """Return whether the request changes the replica count. Scripts often pass the current one."""
    return bool(replica) and (volume.kind, volume.replicas) != ("replicate", replica)


def without(volume: Volume, leaving: list[Brick], replica: int) -> tuple[Subvolume, ...]:
    """Return the subvolumes that remain after the bricks are removed.

    Raises Refused unless whole sets are removed or every set shrinks to `replica` bricks.
    """
    if len(leaving) == sum(1 for _ in volume.bricks()):
        raise Refused(
            "deleting all the bricks of the volume is not possible",
            hint="delete the volume instead",
            code="last-bricks",
        )
    if volume.subvols[0].thin_arbiter is not None:
        raise Refused(
            "bricks of a thin-arbiter volume cannot be removed; to shrink it, create a smaller "
            "volume and copy the files there",
            code="bad-layout",
        )
    ids = {b.id for b in leaving}
    if reduces(volume, replica):
        return _smaller_sets(volume, ids, replica)
    if volume.kind == "distribute":
        only = volume.subvols[0]
        return (
            msgspec.structs.replace(only, bricks=tuple(b for b in only.bricks if b.id not in ids)),
        )
    for number, subvol in enumerate(volume.subvols, 1):
        gone = sum(b.id in ids for b in subvol.bricks)
        if gone not in (0, len(subvol.bricks)):
            raise Refused(
                f"the request names {gone} of the {len(subvol.bricks)} bricks of set {number}, "
                "but a set can only be removed as a whole",
                hint=_instead_of_a_part(volume),
                code="bad-layout",
            )
    return tuple(s for s in volume.subvols if s.bricks[0].id not in ids)


def _instead_of_a_part(volume: Volume) -> str:
    other = (
        "reduce the replica count with `replica N ... force`"
        if volume.kind == "replicate"
        else "use replace-brick to move a single brick"
    )
    return (
        f"name all its bricks, or {other}"
        if volume.subvols[1:]
        else f"this is the only set, so {other}"
    )


def _smaller_sets(volume: Volume, ids: set[str], replica: int) -> tuple[Subvolume, ...]:
    if volume.kind != "replicate":
        raise Refused(
            f"volume {volume.name} has no replicas to reduce",
            hint="omit the replica count",
            code="bad-layout",
        )
    if replica > volume.replicas:
        raise Refused(
            f"replica count {replica} should be less than that of the volume, {volume.replicas}",
            hint="omit the replica count to remove whole sets",
            code="bad-layout",
        )
    kept = []
    for number, subvol in enumerate(volume.subvols, 1):
        bricks = tuple(b for b in subvol.bricks if b.id not in ids)
        if len(bricks) != replica:
            raise Refused(
                f"set {number} would have {counted(len(bricks), 'brick')}, not {replica}",
                hint=f"name {counted(volume.replicas - replica, 'brick')} of each set",
                code="bad-layout",
            )
        if subvol.arbiter_count and any(b.type is BrickType.ARBITER for b in bricks):
            raise Refused(
                f"the arbiter of set {number} would stay without a third brick",
                hint="remove the arbiter instead, or remove it as well and specify replica 1",
                code="bad-layout",
                fields={"kind": "arbiter-stays"},
            )
        kept.append(bricks)
    if replica == 1:
        return (
            Subvolume(
                type=SubvolumeType.DISTRIBUTE, bricks=tuple(b for bricks in kept for b in bricks)
            ),
        )
    return tuple(
        msgspec.structs.replace(s, bricks=bricks, replica_count=replica, arbiter_count=0)
        for s, bricks in zip(volume.subvols, kept, strict=True)
    )


def pending(volume: Volume) -> list[Brick]:
    """Return the bricks whose removal has been started but not yet committed or stopped."""
    return [b for b in volume.bricks() if b.decommissioned]


def marked(volume: Volume, ids: set[str], *, decommissioned: bool) -> tuple[Subvolume, ...]:
    return tuple(
        msgspec.structs.replace(
            s,
            bricks=tuple(
                msgspec.structs.replace(b, decommissioned=decommissioned) if b.id in ids else b
                for b in s.bricks
            ),
        )
        for s in volume.subvols
    )


def options_for(volume: Volume, kind: model.VolumeType) -> dict[str, str]:
    """Return the volume's options as they should be after bricks are removed.

    glusterd was observed to turn client-io-threads on whenever the resulting volume has no
    replicas.
    """
    return volume.options if kind == "replicate" else {**volume.options, CLIENT_IO_THREADS: "on"}


def check_nothing_pending(view: View, volume: Volume) -> None:
    """Raise Conflict if a remove-brick is pending or a rebalance is running."""
    if pending(volume):
        raise still_pending(volume, view)
    check_no_job(view, volume)


def pauses_jobs(view: View, brick: Brick) -> bool:
    """Return whether no file moves until the brick is back, so that its peer can safely renew it."""
    return brick.reset or bool(lost_bricks(view.glance, [brick]))


def check_not_migrating(view: View, volume: Volume, brick: Brick) -> None:
    """Raise Conflict if files are being migrated or the set of `brick` is being removed.

    A finished but uncommitted removal of another set is allowed.
    """
    leaving = next(s for s in volume.subvols if any(b.id == brick.id for b in s.bricks))
    if any(b.decommissioned for b in leaving.bricks):
        raise still_pending(volume, view)
    check_no_job(view, volume)


def _pending_bricks(view: View, volume: Volume) -> str:
    """Name the bricks that are being removed."""
    return " ".join(brick_name(view, b) for b in pending(volume))


def still_pending(volume: Volume, view: View) -> Conflict:
    bricks = _pending_bricks(view, volume)
    return Conflict(
        f"a remove-brick of volume {volume.name} is neither committed nor stopped",
        hint=wait_or_stop(volume, view)
        if jobs.under_way(view, volume) and lost_bricks(view.glance, volume.bricks())
        else f"commit or stop it first: `gd2 volume remove-brick {volume.name} {bricks} commit` "
        f"or `gd2 volume remove-brick {volume.name} {bricks} stop`",
        code="remove-brick-pending",
    )


def check_no_job(view: View, volume: Volume, refusal: type[Refused] = Conflict) -> None:
    if (job := jobs.under_way(view, volume)) is not None:
        raise refusal(
            f"a {job.kind.value} of volume {volume.name} is in progress",
            hint=wait_or_stop(volume, view),
            code="job-under-way",
        )


def wait_or_stop(volume: Volume, view: View) -> str:
    """Return the hint for a command that is blocked by the volume's running job."""
    if any(pauses_jobs(view, brick) for brick in volume.bricks()):
        job = f"remove-brick {volume.name} {_pending_bricks(view, volume)}"
        return (
            "it is paused while a brick is offline, so stop it now and start it again later: "
            f"gd2 volume {job if pending(volume) else f'rebalance {volume.name}'} stop"
        )
    if pending(volume):
        return (
            f"wait for it to finish, or stop it: gd2 volume remove-brick {volume.name} "
            f"{_pending_bricks(view, volume)} status|stop"
        )
    return f"wait for it to finish, or stop it: gd2 volume rebalance {volume.name} status|stop"


def check_pending(view: View, volume: Volume, leaving: list[Brick]) -> None:
    """Raise Refused unless remove-brick was started for exactly these bricks."""
    waiting = {b.id for b in pending(volume)}
    named = some([brick_name(view, b) for b in pending(volume)])
    for brick in leaving:
        if brick.id not in waiting:
            raise Refused(
                f"brick {brick_name(view, brick)} is not decommissioned: no remove-brick was "
                "started for it",
                hint=f"name the bricks that it was started for: {named}"
                if waiting
                else "use start to migrate the brick's files first, or force to drop them from "
                "the volume",
                code="not-decommissioned",
            )
    if len(waiting) != len(leaving):
        raise Refused(
            f"remove-brick was started for {counted(len(waiting), 'brick')}, but the request "
            f"names {len(leaving)}",
            hint=f"name all of them: {named}",
            code="not-decommissioned",
        )


def check_online(
    view: View, peer_ids: Iterable[str], what: str, hint: str = "start their daemons first"
) -> None:
    """Raise Refused, naming the offline peers, if any of these peers is offline."""
    down = [p for p in dict.fromkeys(peer_ids) if p not in view.online]
    if down:
        names = ", ".join(f"{peer.hostname} ({p})" if (peer := view.peer(p)) else p for p in down)
        raise Refused(
            f"{what} on peers that are down: {names}",
            hint=f"{hint}. {recovery_advice.lost_peer_hint(view.glance, down[0])}",
            code="peer-offline",
        )
