"""Conditions: problems that a peer has detected, stored only for as long as they last.

Each daemon records the problems of its own bricks, services and disks, and the leader records which
peers are offline. Any peer can therefore report the health of a large pool without querying the
others, and a healthy pool stores nothing. The commit that starts or ends a condition also stores
the corresponding event.

Keys:
    health/found/PEER-ID    Conditions, written by that peer
    health/found/pool       Conditions, written by the leader
"""

import enum
from collections.abc import Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from functools import cached_property
from typing import NamedTuple

import msgspec

from gd2raft.core import model
from gd2raft.core.events import KINDS, Event, Severity
from gd2raft.core.findings import Code, Expected, catalog
from gd2raft.core.monitoring.bricks.codes import BRICK_OFFLINE, DISK_FAILED, SERVICE_OFFLINE
from gd2raft.core.monitoring.pool.codes import PEER_OFFLINE
from gd2raft.core.monitoring.security.codes import CERTIFICATE_ENDS

FOUND = "health/found/"
POOL = "pool"
MACHINE = "machine"
"""The name of conditions that are notices about a peer's machine. They produce no events."""
WRITES_INTERRUPTED = "WRITES_INTERRUPTED"
"""A condition without a finding of its own: it degrades a volume, but names no brick as the source."""
COPY_BEHIND = "COPY_BEHIND"
"""Another such condition: a replica has marks against the running `brick` while a third is absent."""
FILES_BUSY = "FILES_BUSY"
"""Another one: self-heal cannot finish with the files in `name`, because they keep changing."""


class Reason(enum.StrEnum):
    """The causes of an offline process that have advice of their own."""

    STOPPED = "stopped"
    NO_DISK = "no-disk"
    ISOLATED = "isolated"
    UNKNOWN_VOLUME = "unknown-volume"
    MAKING_ROOM = "making-room"


class Crashes(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """A series of crashes of one brick or service. The condition's `why` has the last cause.

    `last_at`, `pid` and `log_file` describe the last crash. `is_proven` means that at least one of
    them cannot have been a deliberate kill.
    """

    count: int
    first_at: float
    last_at: float
    pid: int = 0
    log_file: str = ""
    is_proven: bool = False


class Condition(model.Record, frozen=True, kw_only=True, omit_defaults=True, gc=False):
    """One problem that a peer has detected.

    `code` is the name of a health code. `name` identifies the affected object, such as a peer's
    id or a brick's path, and `brick` is the brick's id. `why` is the explanation from when the
    condition began, or the current one for a notice or a `followed` code. `reason` (a Reason, or a
    newer daemon's word), `percent` and `crashes` hold the details that programs need.
    """

    code: str
    name: str
    since: float = 0.0
    volume: str = ""
    brick: str = ""
    why: str = ""
    reason: str = ""
    percent: int = 0
    crashes: Crashes | None = None

    @property
    def key(self) -> str:
        return f"{self.code} {self.volume} {self.name}"


class Conditions(model.Record, frozen=True, kw_only=True, omit_defaults=True, dict=True):
    found: tuple[Condition, ...] = ()

    def about(self, subject: str) -> Sequence[Condition]:
        """Return the conditions of the brick with this id, or those without a brick of this name."""
        return self._by_subject.get(subject, ())

    @cached_property
    def _by_subject(self) -> Mapping[str, Sequence[Condition]]:
        found: dict[str, list[Condition]] = {}
        for condition in self.found:
            found.setdefault(condition.brick or condition.name, []).append(condition)
        return found


_NONE = Conditions()


def key_of(whose: str) -> str:
    return FOUND + whose


def stored(view: model.View, whose: str) -> Conditions:
    return view.record(key_of(whose), Conditions) or _NONE


def of_brick(view: model.View, brick: model.Brick) -> Sequence[Condition]:
    """Return what a brick's own peer has stored about it. Other peers store only COPY_BEHIND."""
    return stored(view, brick.peer_id).about(brick.id)


def of_peers(view: model.View) -> dict[str, Conditions]:
    """Return all stored conditions by owner, which is a peer's id or POOL."""
    owners = (key.removeprefix(FOUND) for key, _ in view.reader.list(FOUND))
    return {whose: stored(view, whose) for whose in owners}


def recorded_online(view: model.View) -> set[str]:
    """Return the ids of the peers that the leader has not recorded as offline."""
    offline = {found.name for found in stored(view, POOL).found}
    return {peer.id for peer in view.peers()} - offline


def lost_bricks(view: model.View, bricks: Iterable[model.Brick]) -> set[str]:
    """Return the ids of the bricks that are recorded as offline or whose peer is offline.

    A brick with a failed disk counts too, because its process can keep running without serving.
    """
    offline = stored(view, POOL)
    return {
        brick.id
        for brick in bricks
        if offline.about(brick.peer_id)
        or any(
            found.code in (BRICK_OFFLINE.name, DISK_FAILED.name) for found in of_brick(view, brick)
        )
    }


def is_expected_of(peer: model.Peer | None, code: Code) -> bool:
    """Return whether the peer's maintenance explains a problem of that peer with this code."""
    if peer is None or not peer.in_maintenance:
        return False
    when = code.expected
    return when is not Expected.NEVER and (when is Expected.IN_MAINTENANCE or peer.bricks_suspended)


class Update(NamedTuple):
    """The new conditions and the events to store, each as a pair of condition and event name."""

    now: Conditions
    events: list[tuple[Condition, str]]


def update(
    before: Conditions, found: Iterable[Condition], well: AbstractSet[str], at: float
) -> Update:
    """Compute the new conditions and the events for those that began or ended.

    `found` lists all current problems. `well` holds the keys of conditions that were seen to be
    resolved. Only those get an end event. A condition that vanished with its volume or peer does
    not.
    """
    old = {condition.key: condition for condition in before.found}
    now, events = {}, []
    for condition in found:
        code = catalog().get(condition.code)
        if (known := old.get(condition.key)) is not None:
            is_followed = condition.name == MACHINE or (code is not None and code.followed)
            current = condition if is_followed and condition.why else known
            now[condition.key] = msgspec.structs.replace(current, since=known.since)
            continue
        now[condition.key] = begun = msgspec.structs.replace(condition, since=at)
        if code and code.events:
            events.append((begun, code.events.begins))
    for key, condition in old.items():
        if key not in now and key in well and (names := catalog()[condition.code].events):
            events.append((condition, names.ends))
    return Update(Conditions(found=tuple(now[key] for key in sorted(now))), events)


def event_of(view: model.View, peer_id: str, transition: tuple[Condition, str], at: float) -> Event:
    """Build the event for a condition that `peer_id` recorded, with glustereventsd's field names."""
    condition, name = transition
    host = view.host(peer_id)
    if condition.code == PEER_OFFLINE.name:
        data = {"host": view.host(condition.name), "uuid": condition.name}
    elif condition.code == SERVICE_OFFLINE.name:
        data = {"peer": host, "volume": condition.volume, "svc_name": condition.name}
    elif condition.code == CERTIFICATE_ENDS.name:
        data = {"peer": host, "volume": condition.volume}
    else:
        data = {"peer": host, "volume": condition.volume, "brick": condition.name}
    code = catalog()[condition.code]
    if code.events and name == code.events.begins and condition.why:
        data["error"] = condition.why
    subject = view.peer(condition.name if condition.code == PEER_OFFLINE.name else peer_id)
    planned = is_expected_of(subject, code)
    return Event(
        name=name,
        at=at,
        peer_id=peer_id,
        volume=condition.volume,
        severity=Severity.INFO if planned else KINDS[name].severity,
        data=data,
    )
