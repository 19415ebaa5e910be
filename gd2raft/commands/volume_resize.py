"""volume resize: grow the bricks of a volume that was created by size, where they are.

XFS cannot shrink, so growth has no undo. One commit therefore records the new sizes, allocates the
space and marks each space as `growing`. Each peer then enlarges its bricks and clears that mark, also
after a crash (devices/grower.py). Clients keep their graph, and all snapshots stay valid.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from gd2raft.commands import brick_change, lookup, sizing
from gd2raft.commands.step_kinds import GROW_STORAGE, GrowStorage
from gd2raft.core import model, plan
from gd2raft.core.findings import brick_name
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.storage import devices, disk_copies, placement
from gd2raft.core.storage.devices import Device, Space
from gd2raft.core.storage.placement import NoSpace, shown
from gd2raft.core.wording import listed

NAMED_MAX = 6


class VolumeResize(Request, frozen=True, kw_only=True):
    """`size` is the volume's new capacity in bytes. It cannot be less than the present one."""

    volume: str
    size: int


class Growth(NamedTuple):
    """The space of one brick before and after a resize."""

    device: Device
    old: Space
    new: Space

    @property
    def key(self) -> str:
        return devices.space_key(self.device.id, self.new.brick)


class CannotGrowInPlace(Refused):
    """The volume could have this size, but only with further sets."""


def plan_resize(view: View, request: VolumeResize, ids: Ids) -> Plan:
    volume = lookup.volume(view, request.volume)
    brick_change.check_not_outdated(view, volume)
    grown, growths = resized(view, volume, request.size)
    changed = (each for each in growths if each.new != each.old)
    return Plan(
        locks=(f"volume/{volume.name}",),
        changes=(
            plan.put(view, model.volume_key(volume.name), grown),
            *(plan.put(view, each.key, each.new) for each in changed),
        ),
        after=_steps(volume, growths),
        result={"volume": volume.name},
        event={"old-size": shown(volume.capacity), "size": shown(request.size)},
    )


def resized(view: model.View, volume: model.Volume, size: int) -> tuple[model.Volume, list[Growth]]:
    """Return the volume with this capacity and the growth of its bricks, or raise Refused."""
    _check_not_smaller(volume, size)
    _check_on_devices(view, volume)
    sizes = dict(_brick_sizes(volume, size))
    grown = volume.with_bricks(lambda brick: replace(brick, size=sizes[brick.id]))
    _check_brick_limit(volume, grown)
    growths = [_growth(view, grown, brick) for brick in grown.bricks()]
    _check_space(view, growths)
    return replace(grown, capacity=size), growths


def _check_not_smaller(volume: model.Volume, size: int) -> None:
    if size < max(volume.capacity, 1):
        raise Refused(
            f"volume {volume.name} has {shown(volume.capacity)}, and cannot be resized to "
            f"{shown(size)}, because the file system of a brick cannot shrink",
            hint="give the new total size, and not the amount to add. To make less available, "
            f"run `gd2 volume quota {volume.name} enable` and `gd2 volume quota {volume.name} "
            "limit-usage / SIZE`. To free space on the devices, remove whole sets with "
            "remove-brick, or copy the files to a smaller volume",
            code="cannot-shrink",
        )


def _check_on_devices(view: model.View, volume: model.Volume) -> None:
    brick = next((each for each in volume.bricks() if not each.device), None)
    if brick is None:
        return
    if disk_copies.under(view, brick) is not None:
        raise CannotGrowInPlace(
            f"volume {volume.name} is a clone that shares the thin pools or file systems of its "
            "source, so it has no space of its own that could grow",
            hint="copy its files to a new volume of the size that you need",
            code="shares-storage",
        )
    raise CannotGrowInPlace(
        f"brick {brick_name(view, brick)} of volume {volume.name} is not on a device, so gd2raft "
        "does not manage its size",
        hint="enlarge the file systems of the bricks yourself, or add a set with add-brick",
        code="not-on-device",
    )


def _brick_sizes(volume: model.Volume, size: int) -> Iterator[tuple[str, int]]:
    """Yield the id and the new size of each brick.

    All sets grow by the same factor, because their sizes are the weights in the directories' layouts.
    """
    present = sizing.bytes_of(volume.subvols)
    rules = volume.sizing or model.Sizing()
    average_file_bytes = rules.average_file_bytes or placement.AVERAGE_FILE_BYTES

    def scaled(brick: model.Brick) -> int:
        return placement.rounded_up(-(-brick.size * size // present), devices.LOOP_EXTENT)

    for subvol in volume.subvols:
        for brick in subvol.bricks:
            wanted = scaled(brick)
            if brick.type is model.BrickType.ARBITER:
                wanted = placement.arbiter_bytes(scaled(subvol.bricks[0]), average_file_bytes)
            yield brick.id, max(brick.size, wanted)


def _check_brick_limit(volume: model.Volume, grown: model.Volume) -> None:
    limit = (volume.sizing or model.Sizing()).brick_bytes_max or placement.BRICK_BYTES_MAX
    largest = max(brick.size for brick in grown.bricks())
    if largest > limit:
        raise CannotGrowInPlace(
            f"a brick of volume {volume.name} would have {shown(largest)}, and its limit is "
            f"{shown(limit)}",
            hint=f"choose a smaller size, or add a set with `gd2 volume expand {volume.name} size "
            "SIZE`",
            code="bad-size",
        )


def _growth(view: model.View, grown: model.Volume, brick: model.Brick) -> Growth:
    device, old = devices.find(view, brick.device), devices.space_of(view, brick)
    assert device is not None and old is not None, f"internal error: brick {brick.id} has no space"
    if brick.size == old.size:
        return Growth(device, old, old)
    factor = (grown.sizing or model.Sizing()).snapshot_factor
    pool, metadata = placement.cost(device, brick.size, factor)
    new = replace(
        old,
        size=brick.size,
        pool=max(pool, old.pool),
        metadata=max(metadata, old.metadata),
        growing=True,
    )
    return Growth(device, old, new)


def _check_space(view: model.View, growths: Sequence[Growth]) -> None:
    """Raise NoSpace unless every device has room. The commit fails if its allocations change."""
    needed = Counter[str]()
    for each in growths:
        needed[each.device.id] += each.new.taken - each.old.taken
    short = {}
    for device in {each.device.id: each.device for each in growths}.values():
        free = devices.available(view, device)
        if needed[device.id] > free:
            name = f"{view.host(device.peer_id)}:{device.path}"
            short[name] = f"{shown(free)} are free, and {shown(needed[device.id])} more are needed"
    if not short:
        return
    volume = growths[0].new.volume
    shortages = [f"on {name}, {why}" for name, why in short.items()]
    raise NoSpace(
        f"No space: the bricks of volume {volume} cannot grow where they are: "
        f"{listed(shortages, NAMED_MAX)}",
        hint="enlarge these disks and run `gd2 device resync DEVICE` for each. Or move the volume "
        f"to larger devices with `gd2 volume move {volume} tags TAGS`, or add a set with "
        f"`gd2 volume expand {volume} size SIZE`",
        fields={"devices": short},
    )


def _steps(volume: model.Volume, growths: Sequence[Growth]) -> tuple[plan.Barrier, ...]:
    """Return the steps for all bricks that have yet to grow, also from an earlier resize."""
    by_peer: dict[str, list[str]] = {}
    for each in growths:
        if each.new.growing:
            by_peer.setdefault(each.device.peer_id, []).append(each.key)
    barrier = tuple(
        GROW_STORAGE.at(peer_id, GrowStorage(volume=volume.name, spaces=keys), must=False)
        for peer_id, keys in by_peer.items()
    )
    return (barrier,) if barrier else ()


COMMAND = Command(
    name="volume-resize",
    request=VolumeResize,
    role="operator",
    scope="pool",
    plan=plan_resize,
    route=Route("POST", "/v1/volumes/{volume}/resize", 200, "volume"),
    summary="Grow the bricks of a volume that was created by size, while it is in use.",
)
