"""The availability model: decides whether a volume can do without some of its bricks.

Health, `peer ok-to-stop`, maintenance and the commands that take a brick away all use this module.
The caller supplies the state of each brick as `Copies`.

The model mirrors the clients' own rules. A replica set needs a quorum (cluster.quorum-type), and
without it refuses reads as well as writes. A disperse set needs all bricks but its redundancy. A
brick counts only if its copy is complete, because a write to a file that it lacks fails there.
"""

import enum
from collections.abc import Iterator, Mapping
from collections.abc import Set as AbstractSet
from typing import NamedTuple

from gd2raft.core import model

TYPE, COUNT = "cluster.quorum-type", "cluster.quorum-count"


class Copy(enum.Enum):
    """The state of the data on one brick, as clients experience it."""

    COMPLETE = "complete"
    JOINING = "joining"  # The brick has just started, and some clients have not reconnected yet.
    STALE = "stale"  # The brick is online, but self-heal has yet to bring it up to date.
    OFFLINE = "offline"
    UNKNOWN = "unknown"


Copies = Mapping[str, Copy]
"""The state of bricks by id. A brick that is not listed is complete."""


class Level(enum.Enum):
    HEALTHY = "healthy"
    DEGRADED = "degraded"  # Clients can work, but a copy is missing or stale.
    UNAVAILABLE = "unavailable"


class Reason(enum.Enum):
    """Why a subvolume cannot spare a brick."""

    NO_REDUNDANCY = "no-redundancy"  # It could not even if all other bricks were complete.
    CLIENT_QUORUM = "client-quorum"
    DISPERSE_REDUNDANCY = "disperse-redundancy"
    HEAL_SOURCE = "heal-source"  # The brick has the only current copy of some data.
    HEAL_PENDING = "heal-pending"  # The bricks that remain are too few until they are healed.
    RECONNECTING = "clients-reconnecting"
    UNKNOWN = "unknown"


class Shortage(NamedTuple):
    """A subvolume that needs its `leaving` bricks. `lacking` are its other, incomplete bricks."""

    reason: Reason
    subvol: model.Subvolume
    leaving: tuple[model.Brick, ...]
    lacking: tuple[model.Brick, ...]


def copy_of(brick: model.Brick, copies: Copies) -> Copy:
    """Return the state of a brick. A brick that is being reset is always offline."""
    return Copy.OFFLINE if brick.reset else copies.get(brick.id, Copy.COMPLETE)


def incomplete(volume: model.Volume, copies: Copies) -> list[model.Brick]:
    """Return the bricks that are not known to be online with all of their data."""
    return [brick for brick in volume.bricks() if copy_of(brick, copies) is not Copy.COMPLETE]


def level(volume: model.Volume, copies: Copies) -> Level:
    """Rate a started volume. It is unavailable only if too many bricks are known to be offline."""
    lacking = incomplete(volume, copies)
    if not usable(volume, {b.id for b in lacking if copy_of(b, copies) is Copy.OFFLINE}):
        return Level.UNAVAILABLE
    return Level.DEGRADED if lacking else Level.HEALTHY


def shortages(
    volume: model.Volume, copies: Copies, leaving: AbstractSet[str]
) -> Iterator[Shortage]:
    """Yield the subvolumes that cannot spare the bricks with the ids `leaving` right now.

    A brick that is already offline can always be spared.
    """
    for subvol in volume.subvols:
        states = {brick.id: copy_of(brick, copies) for brick in subvol.bricks}
        going = tuple(
            b for b in subvol.bricks if b.id in leaving and states[b.id] is not Copy.OFFLINE
        )
        lacking = tuple(
            b for b in subvol.bricks if b not in going and states[b.id] is not Copy.COMPLETE
        )
        if going and not _usable(volume, subvol, {b.id for b in (*going, *lacking)}):
            reason = _reason(volume, subvol, states, {brick.id for brick in going})
            yield Shortage(reason, subvol, going, lacking)


def awaited_by_move(
    volume: model.Volume, copies: Copies, brick: model.Brick, *, can_wait: bool
) -> tuple[model.Brick, ...]:
    """Return the bricks that must be complete before a working brick gives way to an empty one.

    Self-heal fills the successor only while the whole set is online, so a move that `can_wait`
    awaits every other brick. A move that an administrator orders now awaits them only if clients
    would otherwise lose access.
    """
    subvol = volume.subvol_of(brick)
    others = (each for each in subvol.bricks if each.id != brick.id)
    lacking = tuple(each for each in others if copy_of(each, copies) is not Copy.COMPLETE)
    if can_wait or any(shortages(volume, copies, {brick.id})):
        return lacking
    return ()


def _reason(
    volume: model.Volume, subvol: model.Subvolume, states: Copies, going: AbstractSet[str]
) -> Reason:
    """Find the most lasting cause, by counting ever more kinds of incomplete bricks as lost."""

    def suffices_without(*kinds: Copy) -> bool:
        return _usable(volume, subvol, {*going, *(b for b in states if states[b] in kinds)})

    replicated = subvol.type is model.SubvolumeType.REPLICATE
    if not suffices_without():
        return Reason.NO_REDUNDANCY
    if not suffices_without(Copy.OFFLINE):
        return Reason.CLIENT_QUORUM if replicated else Reason.DISPERSE_REDUNDANCY
    if not suffices_without(Copy.OFFLINE, Copy.UNKNOWN):
        return Reason.UNKNOWN
    if suffices_without(Copy.OFFLINE, Copy.UNKNOWN, Copy.STALE):
        return Reason.RECONNECTING
    sources = sum(
        b.id not in going and b.type is model.BrickType.BRICK and states[b.id] is not Copy.STALE
        for b in subvol.bricks
        if states[b.id] is not Copy.OFFLINE
    )
    return Reason.HEAL_SOURCE if sources < subvol.data_count else Reason.HEAL_PENDING


def usable(volume: model.Volume, lost: AbstractSet[str]) -> bool:
    """Return whether every file can be read and written without the bricks whose ids are `lost`."""
    return all(_usable(volume, subvol, lost) for subvol in volume.subvols)


def mountable(volume: model.Volume, lost: AbstractSet[str]) -> bool:
    """Return whether a client can mount the volume without the `lost` bricks.

    One usable replica or disperse set is enough. A distribute volume needs all of its bricks,
    because otherwise the mount would be missing files.
    """
    return any(_usable(volume, subvol, lost) for subvol in volume.subvols)


def can_spare(volume: model.Volume, lost: AbstractSet[str], leaving: AbstractSet[str]) -> bool:
    """Return whether clients can work without `lost` and `leaving`, with no risk of split-brain.

    Exactly half of the copies is not enough, because the other half could be the only one later.
    """
    gone = {*lost, *leaving}
    return all(
        _usable(volume, subvol, gone)
        and 2 * sum(brick.id in gone for brick in subvol.bricks) < len(subvol.bricks)
        for subvol in volume.subvols
        if any(brick.id in lost for brick in subvol.bricks)
    )


def _usable(volume: model.Volume, subvol: model.Subvolume, lost: AbstractSet[str]) -> bool:
    up = [brick for brick in subvol.bricks if brick.id not in lost]
    if subvol.type is not model.SubvolumeType.REPLICATE:
        return len(up) >= len(subvol.bricks) - subvol.redundancy_count
    with_data = any(brick.type is model.BrickType.BRICK for brick in up)
    return with_data and _quorum(volume, subvol, up)


def _quorum(volume: model.Volume, subvol: model.Subvolume, up: list[model.Brick]) -> bool:
    bricks = subvol.bricks
    kind = volume.options.get(TYPE, "none" if len(bricks) == 2 else "auto")
    if kind == "auto":  # Exactly half is a quorum only if it includes the first brick.
        return 2 * len(up) > len(bricks) or (2 * len(up) == len(bricks) and bricks[0] in up)
    count = volume.options.get(COUNT, "")
    return kind != "fixed" or not count.isdigit() or len(up) >= int(count)
