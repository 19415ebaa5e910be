"""Publishes the directories of missing bricks and loop devices that are on this peer's disks.

Health then advises adopting such a directory, before it advises giving up the brick's files. The
disks are searched only while a brick is missing, and again only when a mount has changed. The
directories of this peer's loop devices are checked at the start, and until each has its own disk.
"""

import contextlib
import itertools
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from gd2raft.core import model
from gd2raft.core.kv import Commit, Put
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.bricks.codes import BRICK_OFFLINE
from gd2raft.core.restored_bricks import misplaced, restored_copies
from gd2raft.core.restored_bricks.misplaced import Stray, Strays
from gd2raft.core.storage import devices
from gd2raft.core.storage.devices import Device
from gd2raft.devices.loop_device import UnreadableMark, read_mark
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.restored_bricks import search
from gd2raft.gluster.restored_bricks.start_check import StartCheck
from gd2raft.mount_table import Mount
from gd2raft.process.disk_calls import DISKS

COMMIT_S, LOOK_S = 5.0, 3.0
BRICKS_MAX = 100
"""Only this many missing bricks are searched for. `adopt-brick` also accepts the others."""


@dataclass
class FruitlessSearch:
    """The mounts and the bricks of the latest search, if it found no directory."""

    context: FeatureContext
    subject: object = None


async def reconcile(context: FeatureContext) -> float | None:
    view = context.view()
    places = list(itertools.islice(_missing_places(view), BRICKS_MAX))
    found = await _search(context, places) if places else Strays()
    wrong = await _directories_without_disk(view, context.peer_id)
    for path, device_id in wrong.items():
        # The search misses a disk whose volumes are stopped, or that has no bricks.
        owner = devices.find(view, device_id) if device_id else None
        # If the other device is in use, this disk is only a copy of it.
        if owner is not None and not misplaced.is_in_use(view, owner):
            found = Strays(bricks=found.bricks, devices={**found.devices, owner.id: path})
    if found != misplaced.stored(view, context.peer_id):
        key = misplaced.key_of(context.peer_id)
        put = Put(key, model.dump(found))
        commit = Commit(put=(put,)) if found != Strays() else Commit(delete=(key,))
        await context.store.commit(commit, timeout_s=COMMIT_S)
    return LOOK_S if places or wrong else None


async def _directories_without_disk(view: model.View, peer_id: str) -> dict[str, str]:
    """Return the paths of this peer's loop devices that lack their marker, with the id there."""
    found = {}
    for device in devices.of_peer(view, peer_id):
        if device.provisioner != "loop" or device.lost:
            continue
        with contextlib.suppress(OSError, UnreadableMark):
            mark = await DISKS.run(device.path, read_mark, device.path, timeout_s=search.DISK_S)
            if mark is None or mark.device != device.id:
                found[device.path] = mark.device if mark else ""
    return found


def _missing_places(view: model.View) -> Iterator[tuple[str, str]]:
    """Yield the peer and the path of each brick that lacks its current directory or its peer."""
    for volume in restored_copies.volumes(view):
        yield from ((b.peer_id, b.path) for b in volume.bricks() if restored_copies.find(view, b))
    for whose, stored in conditions.of_peers(view).items():
        for condition in stored.found:
            if whose == conditions.POOL:
                yield from ((condition.name, path) for path in view.brick_claims(condition.name))
            elif (
                condition.code == BRICK_OFFLINE.name
                and condition.reason in search.WITHOUT_DIRECTORY
            ):
                yield whose, condition.name


async def _search(context: FeatureContext, places: list[tuple[str, str]]) -> Strays:
    fruitless = context.instance(FruitlessSearch)
    mounts = search.disks(context.state_dir)
    subject = (mounts, places)
    if fruitless.subject == subject:
        return Strays()
    view = context.view()
    missing = list(_bricks_at(view, places))
    wanted = {each.brick.id: each for each in missing if not each.brick.device}
    lost = (devices.find(view, each.brick.device) for each in missing if each.brick.device)
    lost_devices = [device for device in lost if device and device.provisioner == "loop"]
    directories = await search.find(mounts, list(wanted.values()))
    found_devices = await _find_devices(context.peer_id, mounts, lost_devices)
    fruitless.subject = None if directories or found_devices else subject
    found = {}
    for directory in directories:
        volume, brick, *_ = wanted[directory.stamp.brick]
        if (brick.peer_id, brick.path) == (context.peer_id, directory.path):
            continue  # Its disk has just been mounted again.
        # A backup of the brick, or the disk that it had before a refill, is not its directory.
        if not await context.instance(StartCheck).is_outdated(volume, brick, directory):
            found[brick.id] = Stray(volume=volume.name, path=directory.path)
    return Strays(bricks=found, devices=found_devices)


async def _find_devices(
    peer_id: str, mounts: Sequence[Mount], wanted: list[Device]
) -> dict[str, str]:
    """Return by device id the directories that have its marker, other than its own."""

    def below(point: str) -> dict[str, str]:
        marked = {}
        for device in wanted:
            for path in search.candidates(point, device.path):
                if (peer_id, path) == (device.peer_id, device.path):
                    continue
                with contextlib.suppress(UnreadableMark):
                    if (mark := read_mark(path)) and mark.device == device.id:
                        marked[device.id] = path
        return marked

    found: dict[str, str] = {}
    for mount in mounts if wanted else ():
        with contextlib.suppress(OSError):
            found |= await DISKS.run(mount.point, below, mount.point, timeout_s=search.DISK_S)
    return found


def _bricks_at(view: model.View, places: list[tuple[str, str]]) -> Iterator[search.Missing]:
    for peer_id, path in places:
        claim = view.brick_claims(peer_id).get(path)
        volume = view.volume(claim.volume) if claim else None
        brick = misplaced.brick_at(volume, peer_id, path) if volume else None
        if volume is not None and brick is not None:
            yield search.missing(view, volume, brick)


CONTROLLER = Controller(
    name="search for missing bricks",
    reconcile=reconcile,
    watches=(conditions.FOUND, restored_copies.RESTORED_COPIES),
)
