"""What a peer finds wrong near it, as a record that is there only while something is. PURE.

Each daemon keeps one of its own bricks, services and disks; the leader keeps one of the peers that
are offline. So every peer can tell the health of a thousand without asking them, a pool that is
well stores nothing, and what begins or ends becomes an event in the same commit.

Keys:
    health/found/PEER-ID    Conditions, by that peer
    health/found/pool       Conditions, by the leader
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from collections.abc import Set as AbstractSet
from typing import NamedTuple

import msgspec

from gd2raft.core import model
from gd2raft.core.events import KINDS, Event

FOUND = "health/found/"
POOL = "pool"
MACHINE = "machine"
"""Name of the conditions that are notices of a peer's machine. They make no events."""


class Condition(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """`code`: of core.findings. `name`: of the thing in its place: a peer's id, a brick's path.

    `brick`: its id. `why`: in words, as it was when it began; of a full disk, as it is now.
    """

    code: str
    name: str
    since: float = 0.0
    volume: str = ""
    brick: str = ""
    why: str = ""

    @property
    def key(self) -> str:
        return f"{self.code} {self.volume} {self.name}"


class Conditions(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    found: tuple[Condition, ...] = ()


class Names(NamedTuple):
    """Of the events by which a condition begins and ends."""

    begins: str
    ends: str


EVENTS: Mapping[str, Names] = {
    "PEER_OFFLINE": Names("PEER_DISCONNECT", "PEER_CONNECT"),
    "BRICK_OFFLINE": Names("BRICK_DISCONNECTED", "BRICK_CONNECTED"),
    "BRICK_HANGS": Names("BRICK_HANGS", "BRICK_WORKS"),
    "SERVICE_OFFLINE": Names("SVC_DISCONNECTED", "SVC_CONNECTED"),
    "BRICK_FULL": Names("BRICK_NEARLY_FULL", "BRICK_HAS_SPACE"),
    "CERTIFICATE_ENDS": Names("CERTIFICATE_ENDS", "CERTIFICATE_RENEWED"),
    "HEAL_PENDING": Names("HEAL_PENDING", "HEAL_DONE"),
}
FOLLOWED = frozenset({"BRICK_FULL", "BRICK_OFFLINE", "SERVICE_OFFLINE"})
"""Their `why` is kept up to date: what keeps a process from starting may not be what ended it."""


def key_of(whose: str) -> str:
    return FOUND + whose


def stored(view: model.View, whose: str) -> Conditions:
    return model.read(view.reader, key_of(whose), Conditions) or Conditions()


def of_peers(view: model.View) -> dict[str, Conditions]:
    """By whose they are."""
    return {
        key.removeprefix(FOUND): model.load(key, item.value, Conditions)
        for key, item in view.reader.list(FOUND)
    }


def lost_bricks(view: model.View, bricks: Iterable[model.Brick]) -> set[str]:
    """Ids of those that are noted to be offline, or whose peer is."""
    offline = {found.name for found in stored(view, POOL).found}
    return {
        brick.id
        for brick in bricks
        if brick.peer_id in offline
        or any(
            found.code == "BRICK_OFFLINE" and found.brick == brick.id
            for found in stored(view, brick.peer_id).found
        )
    }


class Update(NamedTuple):
    """`events`: (what it is about, name of its event)."""

    now: Conditions
    events: list[tuple[Condition, str]]


def update(
    before: Conditions, found: Iterable[Condition], well: AbstractSet[str], at: float
) -> Update:
    """`found`: all that is wrong at this moment. `well`: keys of what is seen to be right: only that
    is told to have ended; what is gone with its volume or peer is not.
    """
    old = {condition.key: condition for condition in before.found}
    now, events = {}, []
    for condition in found:
        if condition.key in old:
            known = old[condition.key]
            why = condition.why if condition.code in FOLLOWED and condition.why else known.why
            now[condition.key] = msgspec.structs.replace(known, why=why)
            continue
        now[condition.key] = begun = msgspec.structs.replace(condition, since=at)
        if condition.code in EVENTS:
            events.append((begun, EVENTS[condition.code].begins))
    for key, condition in old.items():
        if key not in now and key in well:
            events.append((condition, EVENTS[condition.code].ends))
    return Update(Conditions(found=tuple(now[key] for key in sorted(now))), events)


def event_of(view: model.View, peer_id: str, told: tuple[Condition, str], at: float) -> Event:
    """With glustereventsd's names of the values. `peer_id`: who notes it."""
    condition, name = told
    host = view.host(peer_id)
    if condition.code == "PEER_OFFLINE":
        data = {"host": view.host(condition.name), "uuid": condition.name}
    elif condition.code == "SERVICE_OFFLINE":
        data = {"peer": host, "volume": condition.volume, "svc_name": condition.name}
    elif condition.code == "CERTIFICATE_ENDS":
        data = {"peer": host, "volume": condition.volume}
    else:
        data = {"peer": host, "volume": condition.volume, "brick": condition.name}
    if name == EVENTS[condition.code].begins and condition.why:
        data["error"] = condition.why
    return Event(
        name=name,
        at=at,
        peer_id=peer_id,
        volume=condition.volume,
        severity=KINDS[name].severity,
        data=data,
    )
