"""Compares the bricks of an existing volume with those in the file.

A brick is identified by its peer's id and its path. The order of the sets, and of the data bricks
within a set, does not matter. A set in the file continues the existing set with which it shares
bricks. Any other set in the file is added, and an existing set that is not continued is removed.
"""

from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from gd2raft.commands import layout, new_bricks, shrink
from gd2raft.commands.create_request import VolumeCreate
from gd2raft.commands.remove_brick_commit import RemoveBrickCommit
from gd2raft.commands.remove_brick_start import RemoveBrickStart
from gd2raft.commands.volume_expand import VolumeExpand
from gd2raft.commands.volume_replace_brick import VolumeReplaceBrick
from gd2raft.core import model
from gd2raft.core.plan import View
from gd2raft.core.pool_file import Action, Invalid, Unreachable, located
from gd2raft.core.wording import listed

FLAGS = {"create-brick-dir": True}
GROWN = (
    "existing files stay where they are, and new files use the new space without a rebalance; "
    "a sharded volume needs one before an old brick is 90 % full"
)
AT = ("bricks",)
IN_STEPS = "make one of these changes, apply the file, wait for self-heal, and then make the next"


class Place(NamedTuple):
    peer_id: str
    path: str
    arbiter: bool


Set = dict[Place, str]
"""The bricks of one set, each with its name as PEER:/path."""


def check_new(view: View, names: Sequence[str]) -> None:
    """Resolve each brick on its own, so that an error points to its line."""
    for index, name in enumerate(names):
        with located("bricks", index):
            new_bricks.resolve(view, layout.parse_brick(name))


def export(view: View, volume: model.Volume) -> list[str]:
    found = []
    for subvol in volume.subvols:
        found += [_name(view, brick) for brick in subvol.bricks]
        if thin := subvol.thin_arbiter:
            found.append(f"{thin.host}:{thin.path}")
    return found


def _name(view: View, brick: model.Brick) -> str:
    host = view.brick_host(brick)
    owner = view.find_owner(host)
    return f"{host if owner and owner.id == brick.peer_id else brick.peer_id}:{brick.path}"


def check_same_layout(volume: model.Volume, wanted: layout.Layout) -> None:
    first = volume.subvols[0]
    existing = (first.type, volume.set_size, first.arbiter_count, first.redundancy_count)
    if existing != (wanted.type, wanted.set_size, wanted.arbiter, wanted.redundancy):
        raise Unreachable(
            f"volume {volume.name} is a {volume.kind} volume with sets of {volume.set_size}, and "
            "cannot be converted to this layout",
            hint="`gd2 spec` shows the current layout; only the replica count can change, and "
            "only if the file lists all bricks",
        )


def changes(
    view: View, current: Callable[[], model.Volume], request: VolumeCreate
) -> Iterator[Action]:
    volume = current()
    for index, name in enumerate(request.bricks):
        with located("bricks", index):
            layout.parse_brick(name)
    with located(*AT):
        shape = layout.of_request(request)
        _check_thin_arbiter(volume, shape)
        wanted, existing = _wanted_sets(view, request, shape), _existing_sets(view, volume)
        pairs = _continued(existing, wanted)
    added = [new for new in wanted if all(new is not each for _, each in pairs)]
    removed = [old for old in existing if all(old is not each for each, _ in pairs)]
    if shape.set_size != volume.set_size and "disperse" not in (volume.kind, shape.type.value):
        if added or removed:
            message = "the replica count and the sets of a volume cannot change at the same time"
            raise Unreachable(message, at=AT, hint=IN_STEPS)
        yield _new_replica_count(request, shape, pairs)
        return
    check_same_layout(volume, shape)
    for old, new in pairs:
        yield from _replacement(request, old, new)
    if names := _names(added):
        expand = VolumeExpand(volume=volume.name, bricks=[*names], force=request.force, flags=FLAGS)
        arguments = ("volume", "add-brick", volume.name, *names, *_force(request))
        yield Action(expand, arguments, AT, note="" if removed else GROWN)
    if names := _names(removed):
        yield from _removal(current(), names)


def _check_thin_arbiter(volume: model.Volume, shape: layout.Layout) -> None:
    old, new = volume.subvols[0].thin_arbiter, shape.thin_arbiter
    if (old and old.path) != (new and new_bricks.normalise(new.path)):
        hint = "`gd2 spec` shows the current layout"
        raise Invalid("a thin arbiter cannot be added, moved or removed", hint=hint)


def _wanted_sets(view: View, request: VolumeCreate, shape: layout.Layout) -> list[Set]:
    found: dict[Place, str] = {}
    seen: set[tuple[str, str]] = set()
    indexes = {layout.parse_brick(name): index for index, name in enumerate(request.bricks)}
    for brick in shape.bricks:
        with located(indexes[replace(brick, arbiter=False)]):
            peer = view.find_owner(brick.peer) or new_bricks.resolve(view, brick).peer
            path = new_bricks.normalise(brick.path)
            if (peer.id, path) in seen:
                raise Invalid("this brick is listed twice", hint="list each brick once")
        seen.add((peer.id, path))
        found[Place(peer.id, path, brick.arbiter)] = f"{brick.peer}:{path}"
    return [dict(each) for each in layout.in_sets(list(found.items()), shape.set_size)]


def _existing_sets(view: View, volume: model.Volume) -> list[Set]:
    bricks = [
        (
            Place(brick.peer_id, brick.path, brick.type is model.BrickType.ARBITER),
            _name(view, brick),
        )
        for brick in volume.bricks()
    ]
    return [dict(each) for each in layout.in_sets(bricks, volume.set_size)]


def _continued(existing: list[Set], wanted: list[Set]) -> list[tuple[Set, Set]]:
    """Pair each existing set with the set in the file that continues it, in the volume's order."""
    where = {place[:2]: (place, number) for number, new in enumerate(wanted) for place in new}
    pairs: dict[int, tuple[Set, Set]] = {}
    for old in existing:
        kept = {place: where[place[:2]] for place in old if place[:2] in where}
        numbers = {number for _, number in kept.values()}
        if len(numbers) > 1 or numbers & pairs.keys() or any(a != b for a, (b, _) in kept.items()):
            raise Invalid(
                f"the set of {listed(list(old.values()), 6)} is grouped differently in the file, "
                "but a brick cannot move to another set or change its role",
                hint="list the bricks set by set, as `gd2 spec` does",
            )
        pairs |= {number: (old, wanted[number]) for number in numbers}
    return list(pairs.values())


def _only_in(one: Set, other: Set) -> list[str]:
    return [name for place, name in one.items() if place not in other]


def _names(sets: list[Set]) -> list[str]:
    return [name for each in sets for name in each.values()]


def _force(request: VolumeCreate) -> tuple[str, ...]:
    return ("force",) if request.force else ()


def _new_replica_count(
    request: VolumeCreate, shape: layout.Layout, pairs: list[tuple[Set, Set]]
) -> Action:
    volume, count = request.name, shape.set_size
    added = [name for old, new in pairs for name in _only_in(new, old)]
    removed = [name for old, new in pairs for name in _only_in(old, new)]
    if added and removed:
        message = "bricks cannot be replaced while the replica count changes"
        raise Unreachable(message, at=AT, hint=IN_STEPS)
    if removed:
        return Action(
            RemoveBrickCommit(volume=volume, bricks=removed, replica=count, force=True),
            ("volume", "remove-brick", volume, "replica", str(count), *removed, "force"),
            AT,
            destructive=f"reduces the replica count of volume {volume} to {count}",
        )
    counts = ("replica", str(count), *(("arbiter", "1") if shape.arbiter else ()))
    expand = VolumeExpand(volume=volume, bricks=[*added], replica=count, arbiter=shape.arbiter)
    arguments = ("volume", "add-brick", volume, *counts, *added, *_force(request))
    return Action(replace(expand, force=request.force, flags=FLAGS), arguments, AT)


def _replacement(request: VolumeCreate, old: Set, new: Set) -> Iterator[Action]:
    sources, targets = _only_in(old, new), _only_in(new, old)
    if len(sources) > 1:
        message = f"{listed(sources, 6)} belong to one set, so they must be replaced one at a time"
        raise Unreachable(message, at=AT, hint=IN_STEPS)
    for source, target in zip(sources, targets, strict=True):
        src, dst = layout.parse_brick(source), layout.parse_brick(target)
        replacing = VolumeReplaceBrick(
            volume=request.name,
            src_peerid=src.peer,
            src_brickpath=src.path,
            dst_peerid=dst.peer,
            dst_brickpath=dst.path,
            force=request.force,
            flags=FLAGS,
        )
        arguments = ("volume", "replace-brick", request.name, source, target, "commit")
        yield Action(replacing, (*arguments, *_force(request)), AT, f"replaces brick {source}")


def _removal(volume: model.Volume, names: list[str]) -> Iterator[Action]:
    """Migrate the files off the bricks and remove them. A migration in progress is continued."""
    name, what = volume.name, f"shrinks volume {volume.name}"
    arguments = ("volume", "remove-brick", name, *names)
    if not shrink.pending(volume):
        yield Action(RemoveBrickStart(volume=name, bricks=names), (*arguments, "start"), AT, what)
    commit = RemoveBrickCommit(volume=name, bricks=names)
    yield Action(
        commit,
        (*arguments, "commit"),
        AT,
        what,
        note="waits until all files have been migrated",
        after_job_of=name,
        simulate_as=replace(commit, force=True),
    )
