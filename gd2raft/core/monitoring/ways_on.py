"""The commands with which a pool continues after it has lost a peer or a device for good.

Findings and refusals share this advice. The safest way comes first, and each says what it gives up.
Only new hardware has placeholders: NEWHOST, NEWDISK and /NEW/PATH.
"""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from collections.abc import Set as AbstractSet

from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.storage import devices

VOLUMES_MAX = 3
"""The advice names the commands for this many volumes, and then for the next ones."""


def _quoted(*arguments: str) -> str:
    return f"`{shlex.join(('gd2', *arguments))}`"


def _name(view: model.View, peer_id: str) -> str:
    """Return the peer's host name, or its id if that name is ambiguous."""
    return host if len(view.find_peers(host := view.host(peer_id))) == 1 else peer_id


def in_brief(view: model.View, peer_id: str) -> str:
    """Return the sentence that follows a refusal's advice to start an offline peer."""
    name = _name(view, peer_id)
    return (
        f"If {name} is lost for good, replace it with {_quoted('peer', 'replace', name, 'NEWHOST')}"
        ", or see `gd2 health` for how to continue without it"
    )


def replacing(view: model.View, peer_id: str) -> str:
    name = _name(view, peer_id)
    return (
        f"If {name} is lost for good, install a new machine with the disks that still work, and "
        f"run {_quoted('peer', 'replace', name, 'NEWHOST')}."
    )


def for_peer(view: model.View, peer_id: str, online: AbstractSet[str]) -> str:
    """Say how to replace an offline peer, and how to continue without it."""
    detach = _quoted("peer", "detach", _name(view, peer_id), "force")
    if not (steps := emptying(view, peer_id, online)):
        return f"{replacing(view, peer_id)} To continue without it, run {detach}."
    return f"{replacing(view, peer_id)} To continue without it, {steps}. In that case, also run {detach}."


def emptying(view: model.View, peer_id: str, online: AbstractSet[str]) -> str:
    """Say how to take an offline peer's bricks out of their volumes. Losses come last."""
    volumes = filter(None, map(view.volume, sorted(view.bricks_of(peer_id).volumes)))
    own = [volume for volume in volumes if peer_id in volume.peer_ids()]
    own.sort(key=lambda volume: volume.kind == "distribute")
    steps = [without_peer(view, volume, peer_id, online) for volume in own[:VOLUMES_MAX]]
    more = ["see `gd2 health` again for the other volumes"] * (len(own) > VOLUMES_MAX)
    return ". Then ".join([*steps, *more])


def without_peer(
    view: model.View, volume: model.Volume, peer_id: str, online: AbstractSet[str]
) -> str:
    """Say how a volume does without a peer, and keeps as much redundancy as the pool allows."""
    lost = [brick for brick in volume.bricks() if brick.peer_id == peer_id]
    if volume.kind == "distribute":
        return giving_up(view, volume, lost)
    used = {b.peer_id for s in volume.subvols if lost[0] in s.bricks for b in s.bricks}
    free = sorted(online - used)
    if not free and (reduction := _reduction(view, volume, peer_id)):
        return reduction
    target = next(iter(free or sorted(online)), "")
    new = brick_name(view, model.Brick(id="", peer_id=target, path="/NEW/PATH", index=0))
    move = ("volume", "replace-brick", volume.name, brick_name(view, lost[0]), new, "commit")
    first = ""
    if volume.state is not model.VolumeState.STARTED:
        first = f"{_quoted('volume', 'start', volume.name, 'force')} and "
    rest = ", and move its other bricks likewise" * (len(lost) > 1)
    if free:
        return f"run {first}{_quoted(*move)}, which restores the redundancy{rest}"
    return f"run {first}{_quoted(*move, 'force')}, which puts two bricks of a set on one peer{rest}"


def _reduction(view: model.View, volume: model.Volume, peer_id: str) -> str:
    """Say how to lower the replica count, or return "" if that would drop a surviving copy."""
    kept = [
        [b for b in subvol.bricks if b.peer_id != peer_id and b.type is model.BrickType.BRICK]
        for subvol in volume.subvols
    ]
    count, staying = len(kept[0]), {brick.id for bricks in kept for brick in bricks}
    is_even = count > 0 and all(len(bricks) == count for bricks in kept)
    if volume.kind != "replicate" or volume.subvols[0].thin_arbiter or not is_even:
        return ""
    names = (brick_name(view, brick) for brick in volume.bricks() if brick.id not in staying)
    remove = _quoted("volume", "remove-brick", volume.name, "replica", str(count), *names, "force")
    return f"run {remove}, which leaves {'one copy' if count == 1 else f'{count} copies'}"


def giving_up(view: model.View, volume: model.Volume, lost: Sequence[model.Brick]) -> str:
    """Say how to give up the bricks of a distribute volume."""
    if len(lost) < len(list(volume.bricks())):
        names = (brick_name(view, brick) for brick in lost)
        commands = [_quoted("volume", "remove-brick", volume.name, *names, "force")]
    else:
        verbs = ("stop", "delete") if volume.state is model.VolumeState.STARTED else ("delete",)
        commands = [_quoted("volume", verb, volume.name, "force") for verb in verbs]
    return f"run {' and '.join(commands)}, which gives up the only copy of the files there"


def for_failed_device(view: model.View, device: devices.Device) -> str:
    """Say how the bricks get off a failed device."""
    names = sorted({s.volume for s in devices.spaces(view, device.id) if not s.leaving})
    volumes = list(filter(None, map(view.volume, names)))
    movable = [volume for volume in volumes if volume.kind != "distribute"]
    loop = ("provisioner", "loop") if device.provisioner == "loop" else ()
    add = _quoted("device", "add", _name(view, device.peer_id), "NEWDISK", *loop)
    parts = ["If the disk turns up, reconnect it and set the device to `online`."] * device.lost
    if movable:
        parts.append(
            "The bricks move automatically when another device has room. If none has, add an "
            f"empty {'directory' if loop else 'disk'} with {add}."
        )
    for volume in [v for v in movable if v.state is not model.VolumeState.STARTED][:VOLUMES_MAX]:
        start = _quoted("volume", "start", volume.name, "force")
        parts.append(f"Only a started volume's bricks can move, so run {start}.")
    for volume in [v for v in volumes if v not in movable][:VOLUMES_MAX]:
        lost = [brick for brick in volume.bricks() if brick.device == device.id]
        parts.append(
            f"Volume {volume.name} has no other copy, so move its files with add-brick and "
            f"remove-brick. If the disk is lost for good, {giving_up(view, volume, lost)}."
        )
    return " ".join(parts)
