"""Says what lives on storage that is given up, and what becomes of it.

Refusals, warnings, questions and dry runs all take their text from here. A feature that keeps
something on a brick or a disk adds a source.
"""

from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.guards.effects import BricksGivenUp, DisksGivenUp, Fate
from gd2raft.core.guards.harms import Concern, Harm
from gd2raft.core.paths import within
from gd2raft.core.plan import Refused
from gd2raft.core.storage import devices, disk_copies
from gd2raft.core.storage.disk_copies import DiskCopy
from gd2raft.core.volumes.brick_layout import SET_ASIDE_DIRECTORY
from gd2raft.core.wording import listed

BRICKS_SHOWN = 6


class Holding(NamedTuple):
    """Something on a brick or a disk, apart from the files of the brick's own volume.

    `what` follows "holds" in a sentence. On a brick, it lies in `directory`. On a disk, it causes a
    refusal with the error code `code` and the hint `advice`.
    """

    what: str
    is_last_copy: bool
    directory: str = ""
    advice: str = ""
    code: str = "has-bricks"


class HoldingSource(NamedTuple):
    """Both functions are pure functions of the state before the plan."""

    on_brick: Callable[[model.View, model.Volume, model.Brick], Iterable[Holding]] | None = None
    on_disks: Callable[[model.View, DisksGivenUp], Iterable[Holding]] | None = None


def is_among(copy: DiskCopy, disks: DisksGivenUp) -> bool:
    """Return whether a disk copy lies on the disks that are given up."""
    if disks.device is None:
        return copy.peer_id == disks.peer_id
    return copy.space.startswith(devices.space_prefix(disks.device.id))


def _clones(view: model.View, disks: DisksGivenUp) -> Iterator[Holding]:
    """Yield the bricks of clones, which share a device without being bricks of that device."""
    for copy in disk_copies.of_peer(view, disks.peer_id):
        is_in_use = copy.is_brick and not (copy.leaving or copy.lost)
        if is_in_use and is_among(copy, disks):
            advice = "delete that clone or replace its brick first"
            yield Holding(f"a brick of {copy.owner}", is_last_copy=True, advice=advice)


_SOURCES = [HoldingSource(on_disks=_clones)]


def register(sources: Iterable[HoldingSource]) -> None:
    """Add the sources while the daemon starts."""
    _SOURCES.extend(source for source in sources if source not in _SOURCES)


def on_disks(view: model.View, disks: DisksGivenUp) -> list[Holding]:
    finders = [source.on_disks for source in _SOURCES if source.on_disks]
    return [holding for find in finders for holding in find(view, disks)]


def check_disks(view: model.View, disks: DisksGivenUp, *, may_drop_copies: bool) -> None:
    """Raise Refused if the disks hold a last copy, or any copy unless `may_drop_copies`."""
    needed = [each for each in on_disks(view, disks) if each.is_last_copy or not may_drop_copies]
    if not needed:
        return
    holding = max(needed, key=lambda each: each.is_last_copy)
    host = view.host(disks.peer_id)
    where = f"device {host}:{disks.device.path}" if disks.device else f"peer {host}"
    raise Refused(f"{where} holds {holding.what}", hint=holding.advice, code=holding.code, http=403)


def beside_brick(view: model.View, effect: BricksGivenUp, brick: model.Brick) -> Iterator[str]:
    """Yield the other bricks and the devices on the file system that is destroyed with a brick."""
    if effect.fates[brick.id] not in (Fate.DESTROYED, Fate.DESTROYED_LATER):
        return
    copy = disk_copies.under(view, brick)
    mount = copy.mount if copy else brick.path.rpartition("/")[0]
    leaving = {each.id for each in effect.bricks}
    for path, claim in view.bricks_near(brick.peer_id, mount):
        if within(mount, path) and claim.brick not in leaving and not claim.leaving:
            yield f"brick {path} of volume {claim.volume}"
    for new in effect.after.bricks() if effect.after else ():
        if new.peer_id == brick.peer_id and within(mount, new.path):
            yield f"brick {new.path} of volume {effect.volume.name}"
    for device in devices.of_peer(view, brick.peer_id):
        if device.path == mount or within(mount, device.path):
            yield f"device {device.path}"


def on_brick(
    view: model.View, volume: model.Volume, brick: model.Brick, fate: Fate
) -> Iterator[Concern]:
    """Describe what else the brick holds, and what becomes of it."""
    finders = [source.on_brick for source in _SOURCES if source.on_brick]
    name = brick_name(view, brick)
    for holding in (each for find in finders for each in find(view, volume, brick)):
        text = _describe(name, holding, fate)
        yield Harm(text) if holding.is_last_copy else text


def _describe(brick: str, holding: Holding, fate: Fate) -> str:
    holds = f"{brick}/{holding.directory} holds {holding.what}"
    match fate:
        case Fate.SET_ASIDE:
            old_files = f"the old files in {brick}/{SET_ASIDE_DIRECTORY}"
            return f"{old_files} include {holding.what}; look in {holding.directory} there"
        case Fate.DESTROYED:
            return f"{holds}; that directory is destroyed with the brick's other files"
        case Fate.DESTROYED_LATER:
            return f"{holds}; self-heal does not copy that directory, and it is destroyed once the new brick is full"
    return f"{holds}; self-heal does not copy that directory, so save it before you erase the disk"


def describe_files(view: model.View, effect: BricksGivenUp) -> Iterator[str]:
    """Say what the command does to the files on the bricks. Each text begins with a verb."""
    for fate in Fate:
        bricks = [brick for brick in effect.bricks if effect.fates[brick.id] is fate]
        if not bricks:
            continue
        where = places(view, bricks)
        match fate:
            case Fate.DESTROYED:
                yield f"destroys the bricks on {where} with their files"
            case Fate.DESTROYED_LATER:
                yield f"destroys the bricks on {where} with their files, once the new ones are full"
            case Fate.SET_ASIDE:
                yield f"moves the files on {where} to {SET_ASIDE_DIRECTORY} there"
            case Fate.LEFT:
                yield f"leaves the files on {where}, which no longer belong to a volume"


def places(view: model.View, bricks: Iterable[model.Brick]) -> str:
    """Name each brick by its device if it has one, because its own path is generated."""
    found = ((b, devices.find(view, b.device) if b.device else None) for b in bricks)
    names = (f"{view.host(b.peer_id)}:{(device or b).path}" for b, device in found)
    return listed(list(dict.fromkeys(names)), BRICKS_SHOWN)
