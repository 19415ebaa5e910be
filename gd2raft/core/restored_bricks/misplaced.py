"""Knows where the directory of a brick is, if it is not at the brick's place.

A directory is known by its stamp (generations.py). A peer sees the stamp of another brick when it
is about to start one of its own, and records that with its restored bricks. It also searches its
disks for the bricks that the pool misses, and records those here. Findings and refusals share the
advice of this module, which performs no I/O.

Keys:
    health/strays/PEER-ID    Strays, written by that peer
"""

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.findings import Advice, brick_name
from gd2raft.core.monitoring import conditions
from gd2raft.core.plan import Refused
from gd2raft.core.restored_bricks import generations, restored_copies
from gd2raft.core.storage import devices, disk_copies, moved_devices

STRAYS = "health/strays/"


class Stray(model.Record, frozen=True, kw_only=True):
    """The directory of a brick, on a disk of the peer that found it."""

    volume: str
    path: str


class Strays(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """What one peer has found, by brick id. `devices` has the directories of loop devices by id."""

    bricks: dict[str, Stray] = {}
    devices: dict[str, str] = {}


class Sighting(NamedTuple):
    """The directory of `brick` is at `path` on the peer `peer_id`."""

    brick: model.Brick
    peer_id: str
    path: str

    def place(self, view: model.View) -> str:
        """Format the directory as PEER:/path."""
        return brick_name(view, model.Brick(id="", peer_id=self.peer_id, path=self.path, index=0))


def key_of(peer_id: str) -> str:
    return STRAYS + peer_id


def stored(view: model.View, peer_id: str) -> Strays:
    return model.read(view.reader, key_of(peer_id), Strays) or Strays()


def brick_with_id(volume: model.Volume, brick_id: str) -> model.Brick | None:
    return next((brick for brick in volume.bricks() if brick.id == brick_id), None)


def brick_at(volume: model.Volume, peer_id: str, path: str) -> model.Brick | None:
    return next((b for b in volume.bricks() if (b.peer_id, b.path) == (peer_id, path)), None)


def stamp_at(view: model.View, brick: model.Brick) -> str:
    """Return the id in the stamp at the brick's place if it is another brick's, or else ""."""
    suspect = restored_copies.find(view, brick)
    return suspect.rollback.owner if suspect and suspect.rollback else ""


def is_absent(view: model.View, brick: model.Brick) -> bool:
    """Return whether the pool knows that the brick's current directory is not being served."""
    is_suspect = restored_copies.find(view, brick) is not None
    return brick.reset or is_suspect or bool(conditions.lost_bricks(view, [brick]))


def is_in_use(view: model.View, device: devices.Device) -> bool:
    """Return whether a brick on the device is being served, as far as the pool knows."""
    for volume in moved_devices.volumes_on(view, [device]):
        if volume.state is not model.VolumeState.STARTED:
            continue
        if any(b.device == device.id and not is_absent(view, b) for b in volume.bricks()):
            return True
    return False


def strays(view: model.View) -> Iterator[tuple[model.Volume, Sighting]]:
    """Yield the directories of absent bricks that peers have found on their disks."""
    for key, item in view.reader.list(STRAYS):
        peer_id = key.removeprefix(STRAYS)
        if peer_id in offline_peers(view):
            continue
        for brick_id, stray in model.load(key, item.value, Strays).bricks.items():
            volume = view.volume(stray.volume)
            brick = brick_with_id(volume, brick_id) if volume else None
            if volume is None or brick is None or not is_absent(view, brick):
                continue
            if (brick.peer_id, brick.path) != (peer_id, stray.path):
                yield volume, Sighting(brick, peer_id, stray.path)


def stray_devices(view: model.View) -> Iterator[tuple[devices.Device, str, str]]:
    """Yield each device whose disk was found elsewhere, with the peer and the path."""
    for key, item in view.reader.list(STRAYS):
        peer_id = key.removeprefix(STRAYS)
        if peer_id in offline_peers(view):
            continue
        for device_id, path in model.load(key, item.value, Strays).devices.items():
            device = devices.find(view, device_id)
            if device is not None and (device.peer_id, device.path) != (peer_id, path):
                yield device, peer_id, path


def describe_device(view: model.View, device: devices.Device, peer_id: str, path: str) -> str:
    name = f"{view.host(device.peer_id)}:{device.path}"
    return f"a disk of device {name} is at {view.host(peer_id)}:{path}"


def advice_for_device(view: model.View, device: devices.Device, peer_id: str, path: str) -> Advice:
    """Say how a device gets the disk that was found at that path of that peer."""
    caveat = _caveat_about_disk(view, device)
    replacement = succession(view, device.peer_id, peer_id, f"{caveat} Let that peer take over")
    if replacement.do and path == device.path:
        return replacement
    advice = moved_devices.way_back(view, device, peer_id, path)
    return advice._replace(do=f"{caveat} {advice.do}")


def _caveat_about_disk(view: model.View, device: devices.Device) -> str:
    """Say what is known of a disk's age. It was found by its marker, which a backup has too."""
    for volume in moved_devices.volumes_on(view, [device]):
        for brick in volume.bricks():
            if brick.device == device.id and not can_be_confirmed(view, volume, brick):
                return (
                    "No peer that is online can tell whether this is the device's current disk or "
                    f"a backup. If peer {view.host(device.peer_id)} still has its disk and can "
                    "return, wait for it instead."
                )
    return "If this disk is only an older copy, health reports that when its bricks start."


def succession(view: model.View, lost_peer: str, finder: str, purpose: str) -> Advice:
    """Return the advice if an unused peer has the disk of an offline one at its former path.

    `peer replace` also hands over the lost peer's other bricks, its devices and its snapshots.
    """
    if view.brick_claims(finder) or lost_peer not in offline_peers(view):
        return Advice()
    hosts = (view.host(lost_peer), view.host(finder))
    return Advice.to_run(purpose, "peer", "replace", *hosts)


def offline_peers(view: model.View) -> set[str]:
    """Return the ids of the peers that the leader has recorded as offline."""
    return {found.name for found in conditions.stored(view, conditions.POOL).found}


def sighting_of(view: model.View, volume: model.Volume, brick: model.Brick) -> Sighting | None:
    """Return where the directory of an absent brick has been seen."""
    if not is_absent(view, brick):
        return None
    for suspect_id in restored_copies.with_stamp_of(view, brick):
        other = brick_with_id(volume, suspect_id)
        if other is not None and stamp_at(view, other) == brick.id:
            return Sighting(brick, other.peer_id, other.path)
    return next((seen for _, seen in strays(view) if seen.brick.id == brick.id), None)


def shares_peer(volume: model.Volume, brick: model.Brick, peer_id: str, path: str) -> bool:
    """Return whether adopting the brick at that place would put two copies on one peer."""
    if volume.kind == "distribute" or peer_id == brick.peer_id:
        return False
    new_peers = {brick.id: peer_id}
    if occupant := brick_at(volume, peer_id, path):
        new_peers[occupant.id] = brick.peer_id
    for subvol in volume.subvols:
        before = {each.peer_id for each in subvol.bricks}
        after = {new_peers.get(each.id, each.peer_id) for each in subvol.bricks}
        if len(after) < len(before):
            return True
    return False


def can_be_confirmed(view: model.View, volume: model.Volume, brick: model.Brick) -> bool:
    """Return whether a peer is online that remembers the brick's latest generation."""
    peers = {brick.peer_id, *(each.peer_id for each in generations.witnesses(volume, brick))}
    return not peers <= offline_peers(view)


def way_back(view: model.View, volume: model.Volume, seen: Sighting) -> Advice:
    """Say how a brick gets its directory again."""
    name = brick_name(view, seen.brick)
    suspect = restored_copies.find(view, seen.brick)
    is_served = suspect is not None and not suspect.is_outdated
    is_exchanged = is_served and bool(stamp_at(view, seen.brick))
    if is_exchanged and volume.state is model.VolumeState.STARTED:
        return Advice(
            "Clients can use all files, because a distribute volume does not depend on the order "
            "of its disks. Name each disk by its label in /etc/fstab, so that the directory is at "
            f"{name} again after the next boot."
        )
    put_back = f"Mount that disk so that the directory is at {name} again"
    claim = view.brick_claims(seen.peer_id).get(seen.path)
    is_confirmed = can_be_confirmed(view, volume, seen.brick)
    doubt = (
        "No peer that is online can tell whether this is the brick's current directory or a "
        f"backup. If peer {view.host(seen.brick.peer_id)} still has its disk and can return, wait "
        "for it. Otherwise"
    )
    if seen.path == seen.brick.path:
        purpose = "No data is lost. Let that peer take over"
        if not is_confirmed:
            purpose = f"{doubt} let that peer take over"
        replacement = succession(view, seen.brick.peer_id, seen.peer_id, purpose)
        if replacement.do:
            return replacement
    is_taken = claim is not None and claim.volume != volume.name
    if is_taken or disk_copies.is_mounted_by_daemon(view, seen.brick):
        return Advice(f"{put_back}. No data is lost." if is_confirmed else f"{put_back}.")
    arguments = ["volume", "adopt-brick", volume.name, name, seen.place(view)]
    purpose = f"No data is lost. {put_back}, or use the directory where it is"
    if not is_confirmed:
        purpose = f"{doubt} use the directory where it is"
    elif is_served and not is_exchanged:
        purpose = (
            f"An older copy is being served at {name}, and what clients write there stays on "
            f"that disk. {put_back}, or use the current directory where it is"
        )
    if shares_peer(volume, seen.brick, seen.peer_id, seen.path):
        arguments.append("force")
        purpose += ", which puts two bricks of a set on one peer"
    return Advice.to_run(purpose, *arguments)


def advice_for(view: model.View, volume: model.Volume, brick: model.Brick) -> Advice:
    """Return the advice for a brick whose place has the wrong directory, or whose own was found."""
    stamp = stamp_at(view, brick)
    owner = brick_with_id(volume, stamp) if stamp else None
    if owner is not None and is_absent(view, owner):
        return way_back(view, volume, Sighting(owner, brick.peer_id, brick.path))
    if seen := sighting_of(view, volume, brick):
        return way_back(view, volume, seen)
    if volume.kind == "distribute" and (found := _disk_of(view, brick)):
        return advice_for_device(view, *found)
    if not stamp:
        return Advice()
    mount = "Mount the brick's own disk, and the brick starts automatically."
    if volume.kind != "distribute":
        refill = restored_copies.command(view, volume, brick, "refill")
        do = f"{mount} If that disk is lost, set these files aside and fill the brick: {refill}"
        return Advice(do, refill)
    if owner is not None:
        return Advice(f"{mount} If that disk is lost, move this directory away.")
    trust = restored_copies.command(view, volume, brick, "trust")
    return Advice(
        f"{mount} If that disk is lost, you can serve these files instead, which may be outdated "
        f"or deleted ones: `{trust}`."
    )


def check_in_place(view: model.View, volume: model.Volume, bricks: Iterable[model.Brick]) -> None:
    """Raise Refused if a directory at one of these places is the one that another brick misses."""
    for brick in bricks:
        owner = brick_with_id(volume, stamp_at(view, brick))
        if owner is not None and is_absent(view, owner):
            raise refusal(view, volume, Sighting(owner, brick.peer_id, brick.path))


def check_not_found(view: model.View, volume: model.Volume, bricks: Iterable[model.Brick]) -> None:
    """Raise Refused if the directory of one of these bricks is known to be somewhere else."""
    for brick in bricks:
        if seen := sighting_of(view, volume, brick):
            raise refusal(view, volume, seen)
        if found := _disk_of(view, brick):
            raise _refused(describe_device(view, *found), advice_for_device(view, *found))


def _disk_of(view: model.View, brick: model.Brick) -> tuple[devices.Device, str, str] | None:
    """Return the brick's device, with the peer and the path at which its disk was found."""
    if not brick.device:
        return None
    return next((found for found in stray_devices(view) if found[0].id == brick.device), None)


def refusal(view: model.View, volume: model.Volume, seen: Sighting) -> Refused:
    return _refused(describe(view, volume, seen), way_back(view, volume, seen))


def _refused(message: str, advice: Advice) -> Refused:
    hint = f"{advice.do.rstrip('.')}; to do without that disk, unmount it first"
    return Refused(message, hint=hint, code="misplaced")


def describe(view: model.View, volume: model.Volume, seen: Sighting) -> str:
    name = brick_name(view, seen.brick)
    return f"{seen.place(view)} is the directory of brick {name} of volume {volume.name}"
