"""The effects that a plan can have. Unless stated otherwise, `volume` is the record before the plan.

The first line of each docstring appears in docs/reference/command-hooks.md.
"""

import enum
from collections.abc import Mapping

import msgspec

from gd2raft.core import model
from gd2raft.core.storage.devices import Device
from gd2raft.core.storage.disk_copies import DiskCopy

Bricks = tuple[model.Brick, ...]


class Fate(enum.Enum):
    """What happens to the files on a brick that is given up."""

    LEFT = "left"
    STOPPED = "stopped"  # The brick stays in its volume, but its disk is about to be serviced.
    SET_ASIDE = "set aside"
    DESTROYED = "destroyed"
    DESTROYED_LATER = "destroyed later"  # That happens once the brick's successor is full.


class BricksGivenUp(msgspec.Struct, frozen=True):
    """A volume stops using the files on some bricks.

    `after` is None if the volume is deleted. `fates` is keyed by brick id. `covered` holds the bricks
    whose sets continue with their other copies, and `dropped` those whose whole sets leave a volume
    that continues.
    """

    volume: model.Volume
    after: model.Volume | None
    bricks: Bricks
    fates: Mapping[str, Fate]
    covered: Bricks = ()
    dropped: Bricks = ()


class DisksGivenUp(msgspec.Struct, frozen=True):
    """A device leaves the pool, or a peer does so without a successor.

    `device` is None if all disks of the peer leave.
    """

    peer_id: str
    device: Device | None = None


class BricksFilled(msgspec.Struct, frozen=True):
    """Self-heal fills some bricks from the rest of their sets.

    `bricks` belong to `after`. With `keeps_files`, their directories stay as they are.
    """

    volume: model.Volume
    after: model.Volume
    bricks: Bricks
    keeps_files: bool = False


class FilesMigrated(msgspec.Struct, frozen=True):
    """A job reads files from any one copy, writes them to another set and deletes the old copies.

    `bricks` holds the bricks of all sets from which it may move files.
    """

    volume: model.Volume
    after: model.Volume
    bricks: Bricks


class ContentsSaved(msgspec.Struct, frozen=True):
    """A volume's bricks are copied for a snapshot.

    `copies` is keyed by brick id.
    """

    volume: model.Volume
    copies: Mapping[str, DiskCopy]


class ContentsReplaced(msgspec.Struct, frozen=True):
    """A volume gets the contents of a snapshot or of another volume.

    `volume` is None for a clone. `copies` holds the source of each brick of `after` by its id. If
    that copy is only being made, `origin` is the volume of which it is made.
    """

    volume: model.Volume | None
    after: model.Volume
    copies: Mapping[str, DiskCopy]
    origin: model.Volume | None = None


class BricksOffline(msgspec.Struct, frozen=True):
    """Bricks stop serving, while their volume stays started.

    `with_peer` means that they stop because their whole peer is taken out of service.
    """

    volume: model.Volume
    after: model.Volume
    bricks: Bricks
    with_peer: bool = False


class BricksChanged(msgspec.Struct, frozen=True):
    """A volume gains or loses bricks, or a brick changes its place.

    `volume` is None for a new volume. `bricks` holds those of `after` that are new in their places.
    `admits_files` means that their directories need not be empty, and `expects_files` that the
    caller has called them used ones. `are_chosen` is false if they come with their files, as the
    bricks of a clone, of a takeover or of a disk that has moved do.
    """

    volume: model.Volume | None
    after: model.Volume
    bricks: Bricks
    admits_files: bool = False
    expects_files: bool = False
    are_chosen: bool = True


class OptionsChanged(msgspec.Struct, frozen=True):
    """A volume's options change, or a new volume gets its first ones.

    `volume` is None for a new volume. `names` holds the options that are set, changed or removed,
    and auth.allow if the pool's list of clients applies to the volume and loses an entry, or if
    the pool is being closed.
    `with_contents` means that they come with the files of a snapshot or of another volume.
    """

    volume: model.Volume | None
    after: model.Volume
    names: frozenset[str]
    with_contents: bool = False

    @property
    def running(self) -> model.Volume | None:
        """The record before the plan, if the volume is started and stays so."""
        states = {self.after.state, self.volume.state if self.volume else None}
        return self.volume if states == {model.VolumeState.STARTED} else None


class DefaultsUpgraded(msgspec.Struct, frozen=True):
    """An existing volume gets the protections that a new volume has by default."""

    volume: model.Volume
    after: model.Volume


class ZoneChanged(msgspec.Struct, frozen=True):
    """A peer's zone is changed, or a peer takes over the bricks of another."""

    peer_id: str


class NewGraph(msgspec.Struct, frozen=True):
    """The clients of a started volume get a new graph.

    The start of a job counts too, although that graph comes only after the layouts have changed.
    `moved` holds the ids of the bricks that remain, but that clients reach at another host.
    """

    volume: model.Volume
    after: model.Volume
    moved: frozenset[str] = frozenset()

    @property
    def can_wait(self) -> bool:
        """Whether this is the graph that a job owes, which the daemon delivers when it is harmless."""
        return self.after.graph_number > self.volume.graph_number


Effect = (
    BricksGivenUp
    | DisksGivenUp
    | BricksFilled
    | FilesMigrated
    | ContentsSaved
    | ContentsReplaced
    | BricksOffline
    | BricksChanged
    | OptionsChanged
    | DefaultsUpgraded
    | ZoneChanged
    | NewGraph
)


def volume_name(effect: Effect) -> str:
    """Return the name of the volume that an effect concerns, or "" if it concerns a peer."""
    match effect:
        case DisksGivenUp() | ZoneChanged():
            return ""
        case ContentsSaved() | BricksGivenUp():
            return effect.volume.name
    return effect.after.name
