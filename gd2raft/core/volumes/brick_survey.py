"""The observations on which every decision about copies rests, and the rules that derive them from peers' answers."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

import msgspec

from gd2raft.core import model
from gd2raft.core.volumes import availability, heal_sources, suspect_copies
from gd2raft.core.volumes.availability import Copy
from gd2raft.core.volumes.heal_sources import Found, Marks

RECONNECT_S = 30.0
"""How long after a brick's start its missing clients are expected. A client retries every 3 s."""
RETRIES_S = 7.0
"""How long further connections from machines that have already reconnected are expected."""


class BrickReport(msgspec.Struct, frozen=True, kw_only=True):
    """What a peer reports about one of its bricks.

    running: The process exists, even if it is still starting or already stopping.
    mounts: The number of client connections, or None if the brick did not report them.
    hosts: The number of addresses from which these connections come.
    entries: The number of entries that the brick lists for self-heal.
    marks: None if the disk did not respond.
    """

    online: bool = False
    running: bool = False
    error: str = ""
    online_s: float = 0.0
    mounts: int | None = None
    hosts: int = 0
    entries: int = 0
    marks: Marks | None = None


class Fault(msgspec.Struct, frozen=True):
    """Why a brick is not complete. `why` follows the brick's name in a sentence.

    `passing` means that the fault is expected to end without further action. `entries` is the
    number of entries that are waiting to be healed in the subvolume of a stale brick.
    """

    copy: Copy
    why: str
    passing: bool
    entries: int = 0

    @property
    def serving(self) -> bool:
        """Whether the brick runs and responds."""
        return self.copy in (Copy.STALE, Copy.JOINING) or isinstance(self, Unconfirmed)


class Unconfirmed(Fault, frozen=True):
    """The fault of a working brick for which no other brick can vouch."""


class Survey(msgspec.Struct, frozen=True, kw_only=True):
    """The state of a pool at one moment, beyond what is stored.

    volumes: The revision of each volume that was examined, by name.
    faults: The bricks of those volumes that are not complete, by id.
    voters: Empty if the pool is stored in etcd.
    """

    volumes: dict[str, int] = {}
    faults: dict[str, Fault] = {}
    voters: tuple[str, ...] = ()

    def faults_of(self, view: model.View, volume: model.Volume) -> dict[str, Fault]:
        """Return a volume's faults as of `view`, which may be newer than the survey."""
        unknown = Fault(Copy.UNKNOWN, "could not be examined in time", passing=True)
        examined = self.volumes.get(volume.name) == revision_of(view, volume)
        found = {}
        for brick in volume.bricks():
            seen = self.faults.get(brick.id) if examined else unknown
            if fault := _stored_fault(view, brick) or seen:
                found[brick.id] = fault
        for brick, suspect in suspect_copies.of_volume(view, volume):
            held, fault = suspect_copies.is_held(view, volume, suspect), found.get(brick.id)
            serving = not held and (fault is None or fault.serving)
            why = suspect_copies.describe(view, volume, suspect)
            copy = Copy.STALE if serving else Copy.OFFLINE
            found[brick.id] = Fault(copy, why, passing=False)
        return found


def started_volumes(view: model.View, peer_ids: Iterable[str]) -> list[model.Volume]:
    """Return the started volumes that have a brick on one of the peers."""
    names = sorted({name for peer_id in peer_ids for name in view.bricks_of(peer_id).volumes})
    volumes = filter(None, map(view.volume, names))
    return [volume for volume in volumes if volume.state is model.VolumeState.STARTED]


def revision_of(view: model.View, volume: model.Volume) -> int:
    item = view.reader.get(model.volume_key(volume.name))
    return item.modified if item else 0


def copies_of(faults: Mapping[str, Fault]) -> availability.Copies:
    return {brick: fault.copy for brick, fault in faults.items()}


def marks_of(reports: Mapping[str, BrickReport]) -> Found:
    return {brick: report.marks for brick, report in reports.items() if report.marks is not None}


def subvolume_faults(
    volume: model.Volume,
    subvol: model.Subvolume,
    reports: Mapping[str, BrickReport],
    silent: Mapping[str, Fault],
    later: Found,
) -> dict[str, Fault]:
    """Derive the faults of one subvolume.

    `reports` has the bricks whose peer answered, and `silent` explains the others by peer id.
    `later` is a second reading of the marks of a disperse set, or the first one of a replica set.
    """
    marks = marks_of(reports)
    stale = heal_sources.stale_bricks(subvol, marks, later)
    entries = max((report.entries for report in reports.values()), default=0)
    unheard = [brick for brick in subvol.bricks if brick.id not in marks.keys() & later.keys()]
    found = {}
    for brick in subvol.bricks:
        report = reports.get(brick.id)
        if report is None:
            found[brick.id] = silent[brick.peer_id]
        elif fault := _process_fault(report):
            found[brick.id] = fault
        elif brick.id in stale:
            found[brick.id] = Fault(Copy.STALE, "is waiting for self-heal", True, entries)
        elif brick in unheard:
            found[brick.id] = Fault(Copy.UNKNOWN, "does not respond", passing=True)
        elif _could_have_written_alone(volume, subvol, unheard):
            why = "may be stale; this cannot be checked while the other bricks do not answer"
            passing = all(silent[b.peer_id].passing for b in unheard if b.peer_id in silent)
            found[brick.id] = Unconfirmed(Copy.UNKNOWN, why, passing)
        elif any(_lacks_clients(report, other) for other in reports.values()):
            why = "has just started, and not all clients have reconnected to it"
            found[brick.id] = Fault(Copy.JOINING, why, passing=True)
    return found


def _lacks_clients(report: BrickReport, other: BrickReport) -> bool:
    """Return whether a brick still expects clients that another brick of its set has.

    An idle mount keeps the connections of its previous graph, which may not contain this brick. A
    difference in connections alone can therefore last forever.
    """
    if report.hosts < other.hosts:
        return report.online_s < RECONNECT_S
    return report.online_s < RETRIES_S and (report.mounts or 0) < (other.mounts or 0)


def _process_fault(report: BrickReport) -> Fault | None:
    if not report.online:
        if report.error:
            return Fault(Copy.OFFLINE, f"is offline ({report.error})", passing=False)
        why = "is starting" if report.running else "is offline"
        return Fault(Copy.OFFLINE, why, passing=report.running)
    if report.marks is not None and report.marks.lost:
        return Fault(Copy.OFFLINE, "cannot read its disk", passing=False)
    if report.mounts is None or report.marks is None:
        return Fault(Copy.UNKNOWN, "does not respond", passing=True)
    return None


def _could_have_written_alone(
    volume: model.Volume, subvol: model.Subvolume, bricks: list[model.Brick]
) -> bool:
    """Return whether these bricks can have accepted writes of which no other brick knows."""
    if not bricks or subvol.type is model.SubvolumeType.DISTRIBUTE:
        return False
    alone = msgspec.structs.replace(volume, subvols=(subvol,))
    return availability.usable(alone, {b.id for b in subvol.bricks if b not in bricks})


def _stored_fault(view: model.View, brick: model.Brick) -> Fault | None:
    peer = view.peer(brick.peer_id)
    if brick.reset:
        return Fault(Copy.OFFLINE, "is stopped until `reset-brick ... commit`", passing=False)
    if peer is not None and peer.bricks_suspended:
        return Fault(Copy.OFFLINE, f"is stopped while {peer.name} is in maintenance", passing=True)
    return None
