"""Decides which findings to report to a receiver, and when. This module performs no I/O.

Short delays use the monotonic clock of the sending peer and start again with a new leader. What was
reported is stored, so a change of leader only postpones a message.
"""

import enum
from collections.abc import Sequence, Set
from typing import NamedTuple

from msgspec.structs import replace

from gd2raft.core.findings import catalog
from gd2raft.core.monitoring.operations.codes import HEALTH_CHECK_FAILED
from gd2raft.features.alerts.records import RANK, Incident
from gd2raft.rest.v1.health import FindingInfo

SETTLE_S = 30.0
"""A cause is reported after this time, which lets an election or a restart pass unreported."""
CLEAR_S = 50.0
"""A finding has gone when it has not been seen for this time."""
AFTERMATH_S = 600.0
"""Consequences that outlast their cause, such as pending heals, belong to it for this time."""
FLAP_S = 3600.0
"""A cause that returns within this time is flapping, and must stay away this long to clear."""
REPEAT_S = 86400.0

# These limits keep a ledger within the size of a record. Lesser problems leave room for errors.
INCIDENTS_MAX = {"info": 100, "warning": 200, "error": 250}
CONSEQUENCES_MAX, WHAT_BYTES_MAX = 2000, 160


class Cause(NamedTuple):
    finding: FindingInfo
    consequences: list[FindingInfo]

    @property
    def severity(self) -> str:
        found = (each.severity.value for each in (self.finding, *self.consequences))
        return max(found, key=RANK.__getitem__)


class Change(enum.Enum):
    NEW = enum.auto()
    WORSE = enum.auto()
    RETURNED = enum.auto()
    REPEATED = enum.auto()
    LASTING = enum.auto()
    CLEARED = enum.auto()


class Report(NamedTuple):
    """One entry of a message. A cleared incident has no `cause`."""

    change: Change
    incident: Incident
    cause: Cause | None = None


class Sightings:
    """Remembers when this peer saw each finding. Times are monotonic."""

    def __init__(self, now: float) -> None:
        self.causes: dict[str, Cause] = {}
        self._began = self._now = now
        self._last_seen: dict[str, float] = {}
        self._as_cause: dict[str, tuple[float, float]] = {}  # The first and the last time.

    def see(self, findings: Sequence[FindingInfo], suspended: Set[str], now: float) -> None:
        """Record one health check. `suspended` has the ids of muted or unobservable findings."""
        self._now = now
        self.causes = {each.id: Cause(each, []) for each in findings if not each.cause}
        for each in findings:
            if each.cause in self.causes:
                self.causes[each.cause].consequences.append(each)
        self._last_seen = {id_: at for id_, at in self._last_seen.items() if now - at <= FLAP_S}
        self._last_seen |= dict.fromkeys((*suspended, *(each.id for each in findings)), now)
        known = self._as_cause
        self._as_cause = {id_: span for id_, span in known.items() if now - span[1] < CLEAR_S}
        self._as_cause |= {id_: (known.get(id_, (now, now))[0], now) for id_ in self.causes}

    def is_settled(self, id_: str) -> bool:
        return self._now - self._as_cause[id_][0] >= SETTLE_S

    def absent_s(self, id_: str) -> float:
        return self._now - self._last_seen.get(id_, self._began)


def review(
    incidents: Sequence[Incident],
    seen: Sightings,
    severity: str,
    now: float,
    *,
    reported_elsewhere: Set[str] = frozenset(),
    accepts_new: bool = True,
) -> tuple[tuple[Incident, ...], list[Report]]:
    """Return a receiver's updated incidents, and what to report. `now` is in epoch seconds."""
    causes = {
        id_: cause
        for id_, cause in seen.causes.items()
        if RANK[cause.severity] >= RANK[severity] and id_ not in reported_elsewhere
    }
    known = {
        each.id: each
        for each in incidents
        if each.id not in reported_elsewhere
        and not (each.cleared and abs(now - each.reported) >= FLAP_S)
    }
    unreported = causes.keys() - {each.id for each in known.values() if not each.cleared}
    reports, aftermath = [], set[str]()
    # A finding that is absent may only be hidden by a check that has failed.
    is_complete = all(c.finding.code != HEALTH_CHECK_FAILED.name for c in seen.causes.values())
    for each in [each for each in known.values() if not each.cleared]:
        absent_s, left = seen.absent_s(each.id), unreported.intersection(each.consequences)
        if each.unlisted:
            left |= {id_ for id_ in unreported if causes[id_].finding.code in each.unlisted}
        if left and 0 < absent_s < AFTERMATH_S and not _is_worse(each, [causes[i] for i in left]):
            aftermath |= left
        elif is_complete and absent_s >= (FLAP_S if each.flapping else CLEAR_S):
            known[each.id] = replace(each, cleared=True, reported=now, consequences=(), unlisted=())
            reports.append(Report(Change.CLEARED, each))
    for id_, cause in causes.items():
        if id_ in unreported:
            has_room = id_ in known or len(known) < INCIDENTS_MAX[cause.severity]
            if id_ in aftermath or not (accepts_new and has_room and seen.is_settled(id_)):
                continue
        if change := _change(known.get(id_), cause, now):
            known[id_] = _incident(known.get(id_), cause, now)
            reports.append(Report(change, known[id_], cause))
    most = CONSEQUENCES_MAX // max(len(known), 1)
    return tuple(_with_consequences(i, causes.get(i.id), most) for i in known.values()), reports


def _is_worse(incident: Incident, causes: Sequence[Cause]) -> bool:
    return any(RANK[cause.severity] > RANK[incident.severity] for cause in causes)


def _change(old: Incident | None, cause: Cause, now: float) -> Change | None:
    if old is None:
        return Change.NEW
    if old.cleared:
        return Change.RETURNED
    if _is_worse(old, [cause]):
        return Change.WORSE
    if _has_happened_again(old, cause.finding) and now - old.reported >= FLAP_S:
        return Change.REPEATED
    # A time in the future came from a wrong clock, and must not silence the reminders.
    return Change.LASTING if abs(now - old.reported) >= REPEAT_S else None


def is_past(finding: FindingInfo) -> bool:
    code = catalog().get(finding.code)
    return code is not None and code.is_past


def _has_happened_again(old: Incident, finding: FindingInfo) -> bool:
    latest_at = finding.since.timestamp() if finding.since else 0.0
    return is_past(finding) and latest_at > old.reported


def _incident(old: Incident | None, cause: Cause, now: float) -> Incident:
    return Incident(
        id=cause.finding.id,
        code=cause.finding.code,
        what=clipped(printable(cause.finding.what), WHAT_BYTES_MAX),
        severity=cause.severity,
        reported=now,
        peer_id=cause.finding.about.peer_id,
        flapping=old is not None and (old.cleared or old.flapping),
    )


def _with_consequences(incident: Incident, cause: Cause | None, most: int) -> Incident:
    current = cause.consequences if cause and not incident.cleared else []
    ids = tuple(dict.fromkeys((*incident.consequences, *(each.id for each in current))))
    left_out = set(ids[most:])  # A large zone has thousands of volumes.
    codes = {*incident.unlisted, *(each.code for each in current if each.id in left_out)}
    return replace(incident, consequences=ids[:most], unlisted=tuple(sorted(codes)))


def printable(text: str) -> str:
    """Replace line breaks and other control characters, so that a name cannot forge a line."""
    return "".join(char if char.isprintable() else "?" for char in text)


def clipped(text: str, bytes_max: int) -> str:
    data = text.encode()
    return text if len(data) <= bytes_max else data[:bytes_max].decode(errors="ignore") + "..."
