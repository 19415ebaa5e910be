"""Decides what follows if the disk of a device has moved. The command and its advice share this."""

from collections.abc import Sequence

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.findings import Advice
from gd2raft.core.restored_bricks import restored_copies
from gd2raft.core.storage import devices, disk_copies
from gd2raft.core.storage.devices import Device


def after_move(view: model.View, device: Device, peer_id: str, path: str) -> list[Device]:
    """Return the device at its new place, followed by the one that gives way to it, if any."""
    moved = replace(device, peer_id=peer_id, path=path, note="", lost=False)
    for other in devices.of_peer(view, peer_id):
        if other.path == path and other.id != device.id:
            return [moved, replace(other, peer_id=device.peer_id, path=device.path)]
    return [moved]


def volumes_on(view: model.View, moved: Sequence[Device]) -> list[model.Volume]:
    spaces = [space for device in moved for space in devices.spaces(view, device.id)]
    names = {space.volume for space in spaces if not space.leaving}
    return list(filter(None, map(view.volume, sorted(names))))


def is_rolled_back(view: model.View, device: Device) -> bool:
    """Return whether a brick shows that the disk at the device's own place is an older copy."""
    bricks = (brick for volume in volumes_on(view, [device]) for brick in volume.bricks())
    return any(brick.device == device.id and restored_copies.find(view, brick) for brick in bricks)


def with_devices(volume: model.Volume, moved: Sequence[Device]) -> model.Volume:
    """Return the volume with each brick on the peer of its device."""
    peers = {device.id: device.peer_id for device in moved}

    def follow(brick: model.Brick) -> model.Brick:
        peer_id = peers.get(brick.device, brick.peer_id)
        if peer_id == brick.peer_id:
            return brick
        return replace(brick, peer_id=peer_id, host="", alias="")

    return volume.with_bricks(follow)


def shares_peer(view: model.View, moved: Sequence[Device]) -> bool:
    """Return whether the move puts two bricks of a set on one peer."""
    for volume in volumes_on(view, moved):
        if volume.kind == "distribute":
            continue
        for old, new in zip(volume.subvols, with_devices(volume, moved).subvols, strict=True):
            if len({b.peer_id for b in new.bricks}) < len({b.peer_id for b in old.bricks}):
                return True
    return False


def leaves_copies(view: model.View, moved: Sequence[Device]) -> bool:
    """Return whether a device holds disk copies, which are recorded with its present peer."""
    for device in moved:
        known = devices.find(view, device.id)
        if known is None or known.peer_id == device.peer_id:
            continue
        copies = disk_copies.of_peer(view, known.peer_id)
        if any(copy.space.startswith(devices.space_prefix(device.id)) for copy in copies):
            return True
    return False


def way_back(view: model.View, device: Device, peer_id: str, path: str) -> Advice:
    """Say how a device gets its disk again, which is at that path of that peer."""
    name = f"{view.host(device.peer_id)}:{device.path}"
    put_back = f"Mount that disk at {name} again"
    if is_rolled_back(view, device):
        put_back = (
            "The disk at the device's own path is outdated, and this one may be current. Mount "
            f"this one at {name} instead and restart that machine"
        )
    moved = after_move(view, device, peer_id, path)
    if leaves_copies(view, moved):
        return Advice(f"{put_back}.")
    arguments = ["device", "adopt", name, f"{view.host(peer_id)}:{path}"]
    purpose = f"{put_back}, or use the device where it is"
    if shares_peer(view, moved):
        arguments.append("force")
        purpose += ", which puts two bricks of a set on one peer"
    return Advice.to_run(purpose, *arguments)
