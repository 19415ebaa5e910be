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


def _peer_name(view: model.View, peer_id: str) -> str:
    """Return the peer's host name, or its id if that name is ambiguous."""
    host = view.host(peer_id)
    return host if len(view.find_peers(host)) == 1 else peer_id


def lost_peer_hint(view: model.View, peer_id: str) -> str:
    """Return the sentence that follows a refusal's advice to start an offline peer."""
    name = _peer_name(view, peer_id)
    return (
        f"If {name} is lost for good, replace it with {_quoted('peer', 'replace', name, 'NEWHOST')}"
        ", or see `gd2 health` for how to continue without it"
    )


def advise_peer_replacement(view: model.View, peer_id: str) -> str:
    name = _peer_name(view, peer_id)
    return (
        f"If {name} is lost for good, install a new machine with the disks that still work, and "
        f"run {_quoted('peer', 'replace', name, 'NEWHOST')}."
    )


def advise_on_lost_peer(view: model.View, peer_id: str, online: AbstractSet[str]) -> str:
    """Say how to replace an offline peer, and how to continue without it."""
    replacement = advise_peer_replacement(view, peer_id)
    detach = _quoted("peer", "detach", _peer_name(view, peer_id), "force")
    steps = advise_emptying_peer(view, peer_id, online)
    if not steps:
        return f"{replacement} To continue without it, run {detach}."
    return f"{replacement} To continue without it, {steps}. In that case, also run {detach}."


def advise_emptying_peer(view: model.View, peer_id: str, online: AbstractSet[str]) -> str:
    """Say how to take an offline peer's bricks out of their volumes. Losses come last."""
    volumes = []
    for name in sorted(view.bricks_of(peer_id).volumes):
        volume = view.volume(name)
        if volume is not None and peer_id in volume.peer_ids():
            volumes.append(volume)
    volumes.sort(key=lambda volume: volume.kind == "distribute")
    steps = []
    for volume in volumes[:VOLUMES_MAX]:
        steps.append(advise_volume_without_peer(view, volume, peer_id, online))
    if len(volumes) > VOLUMES_MAX:
        steps.append("see `gd2 health` again for the other volumes")
    return ". Then ".join(steps)


def advise_volume_without_peer(
    view: model.View, volume: model.Volume, peer_id: str, online: AbstractSet[str]
) -> str:
    """Say how a volume does without a peer, and keeps as much redundancy as the pool allows."""
    lost = [brick for brick in volume.bricks() if brick.peer_id == peer_id]
    if volume.kind == "distribute":
        return advise_giving_up(view, volume, lost)
    subvol = next(each for each in volume.subvols if lost[0] in each.bricks)
    free_peers = sorted(online - {brick.peer_id for brick in subvol.bricks})
    if not free_peers and (reduction := _advise_fewer_replicas(view, volume, peer_id)):
        return reduction
    target = next(iter(free_peers or sorted(online)), "")
    new = brick_name(view, model.Brick(id="", peer_id=target, path="/NEW/PATH", index=0))
    move = ("volume", "replace-brick", volume.name, brick_name(view, lost[0]), new, "commit")
    first = ""
    if volume.state is not model.VolumeState.STARTED:
        first = f"{_quoted('volume', 'start', volume.name, 'force')} and "
    rest = ", and move its other bricks likewise" if len(lost) > 1 else ""
    if free_peers:
        return f"run {first}{_quoted(*move)}, which restores the redundancy{rest}"
    return f"run {first}{_quoted(*move, 'force')}, which puts two bricks of a set on one peer{rest}"


def _advise_fewer_replicas(view: model.View, volume: model.Volume, peer_id: str) -> str:
    """Say how to lower the replica count, or return "" if that would drop a surviving copy."""
    if volume.kind != "replicate" or volume.subvols[0].thin_arbiter:
        return ""
    removed = []
    copies_left = set()
    for subvol in volume.subvols:
        going = [b for b in subvol.bricks if b.peer_id == peer_id or _is_arbiter(b)]
        removed += [brick_name(view, brick) for brick in going]
        copies_left.add(len(subvol.bricks) - len(going))
    # All sets must keep the same number of copies.
    if len(copies_left) > 1 or 0 in copies_left:
        return ""
    count = copies_left.pop()
    remove = ("volume", "remove-brick", volume.name, "replica", str(count), *removed, "force")
    return f"run {_quoted(*remove)}, which leaves {'one copy' if count == 1 else f'{count} copies'}"


def _is_arbiter(brick: model.Brick) -> bool:
    return brick.type is not model.BrickType.BRICK


def advise_giving_up(view: model.View, volume: model.Volume, lost: Sequence[model.Brick]) -> str:
    """Say how to give up the bricks of a distribute volume."""
    commands = []
    if len(lost) < len(list(volume.bricks())):
        names = [brick_name(view, brick) for brick in lost]
        commands.append(_quoted("volume", "remove-brick", volume.name, *names, "force"))
    else:
        if volume.state is model.VolumeState.STARTED:
            commands.append(_quoted("volume", "stop", volume.name, "force"))
        commands.append(_quoted("volume", "delete", volume.name, "force"))
    return f"run {' and '.join(commands)}, which gives up the only copy of the files there"


def advise_on_failed_device(view: model.View, device: devices.Device) -> str:
    """Say how the bricks get off a failed device."""
    names = {space.volume for space in devices.spaces(view, device.id) if not space.leaving}
    volumes = list(filter(None, map(view.volume, sorted(names))))
    movable = [volume for volume in volumes if volume.kind != "distribute"]
    stopped = [volume for volume in movable if volume.state is not model.VolumeState.STARTED]
    single_copy = [volume for volume in volumes if volume.kind == "distribute"]
    parts = []
    if device.lost:
        parts.append("If the disk turns up, reconnect it and set the device to `online`.")
    if movable:
        parts.append(
            "The bricks move automatically when another device has room. If none has, "
            f"{_advise_new_device(view, device.peer_id, device.provisioner)}."
        )
    for volume in stopped[:VOLUMES_MAX]:
        start = _quoted("volume", "start", volume.name, "force")
        parts.append(f"Only a started volume's bricks can move, so run {start}.")
    for volume in single_copy[:VOLUMES_MAX]:
        lost = [brick for brick in volume.bricks() if brick.device == device.id]
        parts.append(
            f"Volume {volume.name} has no other copy, so move its files with add-brick and "
            f"remove-brick. If the disk is lost for good, {advise_giving_up(view, volume, lost)}."
        )
    return " ".join(parts)


def _advise_new_device(view: model.View, peer_id: str, provisioner: str) -> str:
    add = ("device", "add", _peer_name(view, peer_id), "NEWDISK")
    if provisioner == "loop":
        return f"add an empty directory with {_quoted(*add, 'provisioner', 'loop')}"
    return f"add an empty disk with {_quoted(*add)}"


# Released under these names.
in_brief = lost_peer_hint
replacing = advise_peer_replacement
for_peer = advise_on_lost_peer
emptying = advise_emptying_peer
without_peer = advise_volume_without_peer
giving_up = advise_giving_up
for_failed_device = advise_on_failed_device
