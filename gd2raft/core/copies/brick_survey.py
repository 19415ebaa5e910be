"""Turns the answers of peers into evidence for the rating of copies (rating.py)."""

from collections.abc import Iterable, Mapping

import msgspec
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.copies import availability, heal_sources, rating, stored_evidence
from gd2raft.core.copies.availability import Copy
from gd2raft.core.copies.heal_sources import Found, Marks
from gd2raft.core.copies.rating import Evidence, Fault, Unconfirmed
from gd2raft.core.copies.stored_evidence import Codes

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


class Survey(msgspec.Struct, frozen=True, kw_only=True):
    """The state of a pool at one moment, beyond what is stored.

    volumes: The revision of each volume that was examined, by name.
    faults: The bricks of those volumes that are not complete, by id.
    voters: Empty if the pool is stored in etcd.
    """

    volumes: dict[str, int] = {}
    faults: dict[str, Fault] = {}
    voters: tuple[str, ...] = ()

    def faults_of(
        self, view: model.View, volume: model.Volume, codes: Codes | None = None
    ) -> dict[str, Fault]:
        """Return a volume's faults as of `view`, which may be newer than the survey.

        A caller that rates many volumes passes `codes`, so that the conditions are read only once.
        """
        unknown = Fault(Copy.UNKNOWN, "could not be examined in time", passing=True)
        examined = self.volumes.get(volume.name) == revision_of(view, volume)
        evidence = stored_evidence.of_volume(view, volume, codes)
        for brick in volume.bricks():
            seen = _suspended(view, brick) or (self.faults.get(brick.id) if examined else unknown)
            evidence[brick.id] = replace(evidence[brick.id], seen=seen)
        return rating.rate_volume(volume, evidence)


def started_volumes(view: model.View, peer_ids: Iterable[str]) -> list[model.Volume]:
    """Return the started volumes that have a brick on one of the peers."""
    names = sorted({name for peer_id in peer_ids for name in view.bricks_of(peer_id).volumes})
    volumes = filter(None, map(view.volume, names))
    return [volume for volume in volumes if volume.state is model.VolumeState.STARTED]


def revision_of(view: model.View, volume: model.Volume) -> int:
    item = view.reader.get(model.volume_key(volume.name))
    return item.modified if item else 0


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
    doubt = None
    if _could_have_written_alone(volume, subvol, unheard):
        why = "may be stale; this cannot be checked while the other bricks do not answer"
        passing = all(silent[b.peer_id].passing for b in unheard if b.peer_id in silent)
        doubt = Unconfirmed(Copy.UNKNOWN, why, passing)

    def evidence(brick: model.Brick) -> Evidence:
        if (report := reports.get(brick.id)) is None:
            return Evidence(seen=silent[brick.peer_id])
        known = Evidence(
            seen=_process_fault(report),
            accused=brick.id in stale,
            entries=entries,
            unread=brick in unheard,
            unconfirmed=doubt,
            joining=any(_lacks_clients(report, other) for other in reports.values()),
        )
        return heal_sources.with_marks(known, report.marks)

    return rating.rate(subvol, {brick.id: evidence(brick) for brick in subvol.bricks})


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
    alone = replace(volume, subvols=(subvol,))
    return availability.usable(alone, {b.id for b in subvol.bricks if b not in bricks})


def _suspended(view: model.View, brick: model.Brick) -> Fault | None:
    peer = view.peer(brick.peer_id)
    if peer is not None and peer.bricks_suspended:
        return Fault(Copy.OFFLINE, f"is stopped while {peer.name} is in maintenance", passing=True)
    return None
