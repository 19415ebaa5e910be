"""What each peer knows about its disks. The key is features/smart/disks/PEER-ID."""

from collections.abc import Iterator

from gd2raft.core import model, plan
from gd2raft.core.amend import Departure
from gd2raft.core.keyspace import KeySpace

DISKS = f"{model.FEATURES}smart/disks/"


class SectorCount(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """A count that is above `base` has grown, most recently at the time `grown`."""

    count: int
    base: int
    grown: float = 0.0


class Disk(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """A physical disk that has answered smartctl.

    id: Its WWID, or its name if it has none.
    sectors: The counts by kind, which is pending, reallocated or uncorrectable.
    errors: The count of uncorrected errors, for NVMe and SCSI.
    problems, since: Why it should be replaced, and when that was first seen.
    bricks, has_state, arrays: The paths of its bricks, whether it holds the state directory, and
        the software RAID arrays that it belongs to. They are stored only while it has problems.
    unlisted: The number of its bricks that did not fit into `bricks`.
    """

    id: str
    device: str = ""
    model: str = ""
    serial: str = ""
    sectors: dict[str, SectorCount] = {}
    errors: SectorCount | None = None
    problems: tuple[str, ...] = ()
    since: float = 0.0
    bricks: tuple[str, ...] = ()
    unlisted: int = 0
    has_state: bool = False
    arrays: tuple[str, ...] = ()


class Disks(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    disks: tuple[Disk, ...] = ()


KEY_SPACES = (KeySpace(DISKS, Disks),)


def of_peer(view: model.View, peer_id: str) -> tuple[Disk, ...]:
    return (model.read(view.reader, DISKS + peer_id, Disks) or Disks()).disks


def failing(view: model.View) -> Iterator[tuple[str, Disk]]:
    """Yield each disk that has problems, after the id of its peer."""
    for key, _ in view.reader.list(DISKS):
        if view.peer(peer_id := key.removeprefix(DISKS)):
            yield from ((peer_id, disk) for disk in of_peer(view, peer_id) if disk.problems)


def follow_departure(view: plan.View, gone: Departure) -> Iterator[plan.Change]:
    if view.reader.get(key := DISKS + gone.peer_id):
        yield plan.delete(key)
