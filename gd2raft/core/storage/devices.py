"""The records of devices, from which peers create bricks, and of the space allocated on them.

A device is a disk (provisioner lvm) or a directory of image files (provisioner loop) on one peer. A
brick that was placed by size holds a Space on its device. The space is claimed in the commit that
begins the command, so two commands cannot allocate the same bytes. Free space is never stored. It
is the device's size minus its spaces.

A space that is `leaving` no longer belongs to a volume, but its file or logical volume still
exists. The peer removes that first and then deletes the record, so the records match the disks even
after a crash. See docs/design/placement.md for the names and keys.

Keys:
    devices/ID              Device;     guard key: devices
    space/DEVICE-ID/BRICK   Space;      guard key: space/DEVICE-ID
"""

import enum
from collections.abc import Iterable
from typing import Literal

import msgspec

from gd2raft.core import model, plan
from gd2raft.core.model import Record
from gd2raft.core.storage import disk_copies

Provisioner = Literal["lvm", "loop"]
NAME_PATTERN = r"/[a-zA-Z0-9_.:/-]+"
"""The pattern of device names that heketi accepts."""
BRICK_DIRECTORY = "brick"
LOOP_EXTENT = 4096


class State(enum.Enum):
    """An offline device gets no new bricks. A failed device also has its bricks moved away."""

    ONLINE = "online"
    OFFLINE = "offline"
    FAILED = "failed"


class Device(Record, frozen=True, kw_only=True, omit_defaults=True, gc=False):
    """A device on one peer. Sizes are in bytes.

    id: 32 hexadecimal digits.
    path: /dev/NAME for lvm, or a directory for loop.
    extent: Allocations are multiples of this size.
    asked: The requested size, or 0 for all available space.
    short: How much of `size` the directory's file system no longer has, for example because other
        files fill it. A small shortfall is stored as 0 (devices/manager.py).
    mounts: The directory under which the peer mounts bricks.
    note: The reason why the bricks of a failed device have not been moved yet.
    lost: The disk of this failed device is gone, so the record is deleted once its bricks have moved.
    """

    id: str
    peer_id: str
    path: str
    provisioner: Provisioner
    size: int = 0
    extent: int = LOOP_EXTENT
    asked: int = 0
    short: int = 0
    mounts: str = ""
    state: State = State.ONLINE
    tags: dict[str, str] = {}
    note: str = ""
    lost: bool = False

    def gives_way_to(self, path: str) -> bool:
        """Return whether a new disk may take this device's name. The peer refuses the old disk."""
        return self.path == path and self.state is State.FAILED

    @property
    def former_path(self) -> str:
        """The name of the device after another disk has taken its path."""
        return f"{self.path}.former-{self.id[:8]}"


class Hold(Record, frozen=True, kw_only=True, omit_defaults=True):
    """Why the leader did not move a brick off a drained peer or a failed device.

    `reason` is a value of drains.Reason. A drain ignores the hold unless `ordered` equals its own.
    """

    reason: str
    why: str = ""
    hint: str = ""
    ordered: float = 0.0


class Space(Record, frozen=True, kw_only=True, omit_defaults=True, gc=False):
    """The space that one brick occupies on a device. Sizes are in bytes.

    brick, path: The brick's id, and its directory within the file system.
    size: The size of the brick's file system.
    pool, metadata: The size of the thin pool below it, and of that pool's metadata (lvm only).
    leaving: The brick has been removed from its volume.
    filling: The brick replaced another one and self-heal has not filled it yet, so it cannot be a
        source for other bricks.
    growing: The volume was resized, and the brick's peer has yet to give the brick these sizes.
    kept_for: The leaving brick was replaced, and its files stay on the disk until the brick with
        this index in the volume is full.
    """

    brick: str
    volume: str
    path: str
    size: int
    pool: int
    metadata: int = 0
    arbiter: bool = False
    leaving: bool = False
    filling: bool = False
    growing: bool = False
    kept_for: int | None = None
    hold: Hold | None = None

    @property
    def is_kept(self) -> bool:
        return self.kept_for is not None

    @property
    def taken(self) -> int:
        return self.pool + self.metadata


def hex_of(identity: str) -> str:
    """Format a UUID in the style of a heketi id.

    >>> hex_of("8f1274b3-fe82-4b68-abd1-f5ce10f68c2b")
    '8f1274b3fe824b68abd1f5ce10f68c2b'
    """
    return identity.replace("-", "")


def device_key(device_id: str) -> str:
    return f"{model.DEVICES}{device_id}"


def space_prefix(device_id: str) -> str:
    return f"{model.SPACES}{device_id}/"


def space_key(device_id: str, brick_id: str) -> str:
    return f"{space_prefix(device_id)}{hex_of(brick_id)}"


def brick_path(device: Device, brick_id: str) -> str:
    return f"{device.mounts}/{hex_of(brick_id)}/{BRICK_DIRECTORY}"


def find(view: model.View, device_id: str) -> Device | None:
    return model.read(view.reader, device_key(device_id), Device)


def all_devices(view: model.View) -> list[Device]:
    """Return all devices, sorted by id."""
    return view.records(model.DEVICES, Device)


def of_peer(view: model.View, peer_id: str) -> list[Device]:
    """Return a peer's devices, sorted by id."""

    def by_peer() -> dict[str, list[Device]]:
        found: dict[str, list[Device]] = {}
        for device in all_devices(view):
            found.setdefault(device.peer_id, []).append(device)
        return found

    return list(view.index(model.DEVICES, by_peer).get(peer_id, ()))


def spaces(view: model.View, device_id: str) -> list[Space]:
    prefix = space_prefix(device_id)
    return list(view.index(prefix, lambda: tuple(model.read_all(view.reader, prefix, Space))))


def is_filling(view: model.View, brick: model.Brick) -> bool:
    return (space := space_of(view, brick)) is not None and space.filling


def space_of(view: model.View, brick: model.Brick) -> Space | None:
    key = space_key(brick.device, brick.id)
    return model.read(view.reader, key, Space) if brick.device else None


def find_successor(view: model.View, kept: Space) -> tuple[model.Volume, model.Brick] | None:
    """Return the volume and the brick that now have the position of a kept, former brick."""
    return None if kept.kept_for is None else brick_at(view, kept.volume, kept.kept_for)


def brick_at(view: model.View, name: str, index: int) -> tuple[model.Volume, model.Brick] | None:
    """Return the volume and its brick with this index, unless self-heal has nothing to fill there."""
    volume = view.volume(name)
    if volume is None or volume.kind == "distribute":
        return None
    brick = next((each for each in volume.bricks() if each.index == index), None)
    return (volume, brick) if brick else None


def used(held: Iterable[Space]) -> int:
    return sum(space.taken for space in held)


def free(device: Device, held: Iterable[Space]) -> int:
    return max(0, device.size - used(held))


def available(view: model.View, device: Device) -> int:
    """Return the bytes that can still be allocated, without those that the disk has lost."""
    return max(0, free(device, spaces(view, device.id)) - device.short)


# changes


def claim(device_id: str, space: Space) -> plan.Change:
    return plan.Change(space_key(device_id, space.brick), msgspec.to_builtins(space))


def given_back(
    view: model.View, bricks: Iterable[model.Brick], *, replaced: bool = False
) -> tuple[plan.Change, ...]:
    """Mark the storage of removed bricks as leaving, so that their peers release it.

    The files of a `replaced` brick are kept, because the set may lose another copy before the
    successor is full.
    """
    bricks = tuple(bricks)
    return disk_copies.given_back(view, bricks) + tuple(
        plan.put(
            view,
            space_key(brick.device, brick.id),
            msgspec.structs.replace(
                space, leaving=True, filling=False, kept_for=brick.index if replaced else None
            ),
        )
        for brick in bricks
        if (space := space_of(view, brick)) is not None
    )


def gone_with(view: model.View, peer_id: str) -> tuple[plan.Change, ...]:
    """Return the changes that delete a departing peer's devices, spaces and disk copies."""
    found = of_peer(view, peer_id)
    held = [key for device in found for key, _ in view.reader.list(space_prefix(device.id))]
    held += [copy.key for copy in disk_copies.of_peer(view, peer_id)]
    return tuple(plan.delete(key) for key in (*(device_key(device.id) for device in found), *held))


def check(view: model.View) -> None:
    """Assert that no space is overallocated, every brick has its space and every space a device."""
    found = {device.id: device for device in all_devices(view)}
    held = {
        key: model.load(key, item.value, Space)
        for key, item in view.reader.list(model.SPACES)
        if key.count("/") == 2
    }
    for device in found.values():
        assert used(spaces(view, device.id)) <= device.size, (
            f"internal error: device {device.id} is overallocated"
        )
    assert {key.split("/")[1] for key in held} <= found.keys(), (
        "internal error: space is allocated on a device that does not exist"
    )
    assert len({space.brick for space in held.values()}) == len(held), (
        "internal error: a brick has two space allocations"
    )
    for volume in view.volumes():
        for brick in volume.with_joining().bricks():
            if brick.device:
                space = held.get(space_key(brick.device, brick.id))
                assert space is not None and not space.leaving, (
                    f"internal error: brick {brick.id} of volume {volume.name} has no space "
                    "allocated on its device"
                )
                assert (space.path, space.size, space.volume) == (
                    brick.path,
                    brick.size,
                    volume.name,
                ), (
                    f"internal error: the space allocated to brick {brick.id} does not match the "
                    "brick"
                )
