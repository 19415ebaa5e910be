"""The commands with which a pool continues after it has lost a peer or a device for good.

Findings and refusals share this advice. The safest way comes first, and each says what it gives up.
The advice chooses places as the commands do, and gives up nothing that still works.
Only new hardware has placeholders: NEWHOST, NEWDISK and /NEW/PATH.
"""

import shlex
from collections import Counter
from collections.abc import Sequence
from collections.abc import Set as AbstractSet

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.monitoring import conditions
from gd2raft.core.storage import (
    device_choice,
    devices,
    disk_copies,
    drains,
    evacuation,
    placement,
    zones,
)
from gd2raft.core.volumes import jobs

VOLUMES_MAX = 3
"""The advice names the commands for this many volumes, and then for the next ones."""
PEERS_COMPARED_MAX = 64
"""Among this many equally suitable peers, the advice names the one with the fewest volumes."""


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
    emptying = Emptying(view, peer_id, online)
    steps = emptying.all_volumes()
    if not steps:
        return f"{replacement} To continue without it, run {detach}."
    last = f"In that case, also run {detach}."
    if emptying.failed_devices:
        last = "When its bricks have moved, `gd2 health` shows how to detach it."
    return f"{replacement} To continue without it, {steps}. {last}"


def advise_emptying_peer(view: model.View, peer_id: str, online: AbstractSet[str]) -> str:
    """Say how to take an offline peer's bricks out of their volumes. Losses come last."""
    return Emptying(view, peer_id, online).all_volumes()


def advise_volume_without_peer(
    view: model.View, volume: model.Volume, peer_id: str, online: AbstractSet[str]
) -> str:
    """Say how a volume does without a peer, and keeps as much redundancy as the pool allows."""
    return Emptying(view, peer_id, online).one_volume(volume)


class Emptying:
    """The advice for the volumes of a lost peer. It remembers what it has advised so far."""

    def __init__(self, view: model.View, peer_id: str, online: AbstractSet[str]) -> None:
        self._view = view
        self._peer_id = peer_id
        self._online = online
        self._new_bricks = Counter[str]()  # By peer id.
        self._has_advised_drain = False
        self.failed_devices: set[str] = set()

    def all_volumes(self) -> str:
        volumes = []
        for name in sorted(self._view.bricks_of(self._peer_id).volumes):
            volume = self._view.volume(name)
            if volume is not None and self._peer_id in volume.peer_ids():
                volumes.append(volume)
        volumes.sort(key=lambda volume: volume.kind == "distribute")
        steps = [self.one_volume(volume) for volume in volumes[:VOLUMES_MAX]]
        if len(volumes) > VOLUMES_MAX:
            steps.append("see `gd2 health` again for the other volumes")
        return ". Then ".join(filter(None, steps))

    def one_volume(self, volume: model.Volume) -> str:
        """Say how the volume does without the peer, or return "" if earlier advice covers it."""
        view = self._view
        lost = [brick for brick in volume.bricks() if brick.peer_id == self._peer_id]
        if volume.kind == "distribute":
            give_up = advise_giving_up(view, volume, lost)
            adopt = advise_adoption(view, volume, lost[0])
            return f"{adopt}. If the disk is lost too, {give_up}" if adopt else give_up
        brick = lost[0]
        device = devices.find(view, brick.device) if brick.device else None
        if device and self._has_room_for(volume, brick):
            return self._by_evacuation(volume, device)
        target = self._choose_peer(volume, brick)
        is_free = all(each.peer_id != target for each in volume.subvol_of(brick).bricks)
        if not is_free and (reduction := _advise_fewer_replicas(view, volume, self._peer_id)):
            return reduction
        self._new_bricks[target] += 1
        into_directory = self._into_directory(volume, brick, target, is_free=is_free)
        if len(lost) > 1:
            into_directory += ", and see `gd2 health` again for its other bricks"
        if device is None or not is_free:
            return into_directory
        return (
            f"{_advise_new_device(view, target, device.provisioner)}, because no device has room "
            f"for the brick of {volume.name}, and see `gd2 health` again. If you have no disk to "
            f"add, {into_directory}"
        )

    def _has_room_for(self, volume: model.Volume, brick: model.Brick) -> bool:
        if device_choice.has_room_for(self._view, volume, brick, self._online):
            return True
        return evacuation.kept_predecessor(self._view, volume, brick, self._online) is not None

    def _by_evacuation(self, volume: model.Volume, device: devices.Device) -> str:
        if device.state is not devices.State.FAILED:
            return self._by_drain(volume, device)
        name = _device_name(self._view, device)
        start = _start_command(volume)
        if device.id in self.failed_devices:
            return f"run {start}" if start else ""
        self.failed_devices.add(device.id)
        if device.state is devices.State.FAILED:
            first = f"run {start} and " if start else ""
            return (
                f"{first}wait until the bricks of its failed device have moved "
                f"({_quoted('device', 'info', name)} shows why one stays)"
            )
        commands = filter(None, (start, _quoted("device", "set", name, "failed")))
        return f"run {' and '.join(commands)}, which moves that device's bricks to other devices"

    def _by_drain(self, volume: model.Volume, device: devices.Device) -> str:
        name = _peer_name(self._view, self._peer_id)
        start = _start_command(volume)
        self.failed_devices.add(device.id)
        if self._has_advised_drain:
            return f"run {start}" if start else ""
        self._has_advised_drain = True
        drain = drains.of_peer(self._view, self._peer_id)
        if drain is not None and drain.was_offline:
            first = f"run {start} and " if start else ""
            status = _quoted("peer", "drain", name, "status")
            return f"{first}wait for its drain, whose progress {status} shows"
        commands = filter(None, (start, _quoted("peer", "drain", name)))
        return f"run {' and '.join(commands)}, which rebuilds its devices' bricks on other peers"

    def free_peer(self, volume: model.Volume, brick: model.Brick) -> str:
        """Choose a peer outside the brick's set for its successor, or return "" if there is none."""
        target = self._choose_peer(volume, brick)
        if any(each.peer_id == target for each in volume.subvol_of(brick).bricks):
            return ""
        self._new_bricks[target] += 1
        return target

    def _choose_peer(self, volume: model.Volume, brick: model.Brick) -> str:
        """Choose the peer for a new brick: outside the set, in its least used zone, least busy."""
        view = self._view
        others = [each for each in volume.subvol_of(brick).bricks if each.id != brick.id]
        in_peer = Counter(each.peer_id for each in others)
        in_zone = Counter(zones.zone_of(view, each.peer_id) for each in others)

        def rank(peer_id: str) -> tuple[int, bool, int]:
            is_out_of_service = bool(device_choice.out_of_service(view.peer(peer_id)))
            return in_peer[peer_id], is_out_of_service, in_zone[zones.zone_of(view, peer_id)]

        def load(peer_id: str) -> int:
            return len(view.bricks_of(peer_id).volumes) + self._new_bricks[peer_id]

        ranks = {peer_id: rank(peer_id) for peer_id in sorted(self._online - {self._peer_id})}
        best = min(ranks.values(), default=None)
        suitable = [peer_id for peer_id in ranks if ranks[peer_id] == best]
        return min(suitable[:PEERS_COMPARED_MAX], key=load, default="")

    def _into_directory(
        self, volume: model.Volume, brick: model.Brick, target: str, *, is_free: bool
    ) -> str:
        view = self._view
        new = replace(brick, peer_id=target, path="/NEW/PATH", host="")
        move = ["volume", "replace-brick", volume.name, brick_name(view, brick)]
        move += [brick_name(view, new), "commit"]
        effect = "restores the redundancy"
        if not is_free:
            move.append("force")
            effect = "puts two bricks of a set on one peer"
        if brick.device:
            effect += ", outside any device"
        after = volume.with_bricks(lambda each: new if each.id == brick.id else each)
        for overlap in zones.overlaps(after, zones.named_zones(view)):
            if new in overlap.bricks:
                effect += f", but the set then cannot lose zone {overlap.zone}"
        commands = filter(None, (_start_command(volume), _quoted(*move)))
        return f"run {' and '.join(commands)}, which {effect}"


def _start_command(volume: model.Volume) -> str:
    """Return the command that lets self-heal fill a new brick, or "" if the volume is started."""
    if volume.state is model.VolumeState.STARTED:
        return ""
    return _quoted("volume", "start", volume.name, "force")


def _device_name(view: model.View, device: devices.Device) -> str:
    return f"{_peer_name(view, device.peer_id)}:{device.path}"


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


def advise_adoption(view: model.View, volume: model.Volume, brick: model.Brick) -> str:
    """Say how a brick continues on another peer, or return "" if only its device can move."""
    if disk_copies.is_mounted_by_daemon(view, brick):
        return ""
    adopt = _quoted("volume", "adopt-brick", volume.name, brick_name(view, brick), "PEER:/PATH")
    return f"mount its disk on another peer and run {adopt}"


def advise_giving_up(view: model.View, volume: model.Volume, lost: Sequence[model.Brick]) -> str:
    """Say how to give up the bricks of a distribute volume."""
    commands = []
    if len(lost) < len(list(volume.bricks())):
        names = [brick_name(view, brick) for brick in lost]
        remove = ("volume", "remove-brick", volume.name, *names, "force", "accept-loss")
        commands.append(_quoted(*remove))
    else:
        if volume.state is model.VolumeState.STARTED:
            commands.append(_quoted("volume", "stop", volume.name, "force"))
        commands.append(_quoted("volume", "delete", volume.name, "force"))
    return (
        "first make sure that the disk is not merely in another server or at another path, and "
        f"only then run {' and '.join(commands)}, which gives up the only copy of the files there"
    )


def advise_on_failed_device(view: model.View, device: devices.Device) -> str:
    """Say how the bricks get off a failed device."""
    names = {space.volume for space in devices.spaces(view, device.id) if not space.leaving}
    volumes = list(filter(None, map(view.volume, sorted(names))))
    movable = [volume for volume in volumes if volume.kind != "distribute"]
    stopped = [volume for volume in movable if volume.state is not model.VolumeState.STARTED]
    single_copy = [volume for volume in volumes if volume.kind == "distribute"]
    parts = []
    if device.lost:
        connect = f"mount it at {device.path}" if device.provisioner == "loop" else "reconnect it"
        parts.append(f"If the disk turns up, {connect} and set the device to `online`.")
    barred = _barred_by_tags(view, device, movable)
    for volume in barred[:VOLUMES_MAX]:
        tags = device_choice.shown_tags(device_choice.tags_of(volume))
        move = _quoted("volume", "move", volume.name, "tags", "TAGS")
        parts.append(
            f"Volume {volume.name} may use only devices with the tags {tags}, and none of those can "
            f"take its brick. Give these tags to another device, or move the volume to devices with "
            f"other tags with {move}."
        )
    if len(movable) > len(barred):
        parts.append(
            "The bricks move automatically when another device has room. If none has, "
            f"{_advise_new_device(view, device.peer_id, device.provisioner)}. A brick that still "
            "works also waits until the rest of its set is online and complete."
        )
    for volume in stopped[:VOLUMES_MAX]:
        parts.append(f"Only a started volume's bricks can move, so run {_start_command(volume)}.")
    for volume in single_copy[:VOLUMES_MAX]:
        parts.append(_advise_on_single_copies(view, volume, device))
    return " ".join(parts)


def _barred_by_tags(
    view: model.View, device: devices.Device, volumes: list[model.Volume]
) -> list[model.Volume]:
    """Return the volumes whose tags alone keep one of their bricks on this device."""
    if not (tagged := [volume for volume in volumes if device_choice.tags_of(volume)]):
        return []
    offered = device_choice.candidates(view, conditions.recorded_online(view))
    successors = device_choice.Successors(view, offered)
    barred = []
    for volume in tagged:
        own = (brick for brick in volume.bricks() if brick.device == device.id)
        if any(successors.barred_by_tags(volume, brick) for brick in own):
            barred.append(volume)
    return barred


def _advise_on_single_copies(view: model.View, volume: model.Volume, device: devices.Device) -> str:
    """Say how a distribute volume leaves a failed device. A working brick is never given up."""
    bricks = [brick for brick in volume.bricks() if brick.device == device.id]
    online = conditions.recorded_online(view)
    dead = [brick for brick in bricks if device.lost or evacuation.is_dead(view, brick, online)]
    no_copy = f"Volume {volume.name} has no other copy"
    if dead:
        return (
            f"{no_copy}, so bring the disk back if you can. If it is lost for good, "
            f"{advise_giving_up(view, volume, dead)}."
        )
    wrong_device = "If you have named the wrong device, set it to `online` again."
    if start := _start_command(volume):
        return f"{no_copy}, and its files can move only after {start}. {wrong_device}"
    remove = ("volume", "remove-brick", volume.name, *(brick_name(view, b) for b in bricks))
    if not all(brick.decommissioned for brick in bricks):
        size = -(-sum(brick.size for brick in bricks) // placement.MIB)
        expand = _quoted("volume", "expand", volume.name, "size", f"{size}MiB")
        return (
            f"{no_copy}, and its brick there still works. Add room with {expand}, and move the "
            f"files with {_quoted(*remove, 'start')}. {wrong_device}"
        )
    if jobs.under_way(view, volume):
        return f"The files of volume {volume.name} are moving: {_quoted(*remove, 'status')}."
    return f"Finish the move of volume {volume.name} with {_quoted(*remove, 'commit')}."


def _advise_new_device(view: model.View, peer_id: str, provisioner: str) -> str:
    add = ("device", "add", _peer_name(view, peer_id), "NEWDISK")
    if provisioner == "loop":
        return f"add an empty directory with {_quoted(*add, 'provisioner', 'loop')}"
    return f"add an empty disk with {_quoted(*add)}"
