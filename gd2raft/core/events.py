"""Events: records in the replicated state of what changed, when, and who changed it.

The pool keeps the latest KEPT events, and the leader deletes older ones. The reports of GlusterFS's
processes have a limit of their own, because any client can send them. The events of users' commands
are kept for longer (audit.py). Many similar events are folded into one event with a `count` before
they are stored.

An event's id encodes its position: the revision that created it and its index within that revision.
Ids increase over time. They are formatted as UUIDs because GlusterD2's clients expect that.

Events use glustereventsd's names where possible. KINDS has the messages of what the daemons
observe, and event_sentences.py describes the events of commands.
"""

import enum
from collections.abc import Iterable, Mapping
from typing import NamedTuple

import msgspec

from gd2raft.core import model
from gd2raft.core.event_sentences import sentence_of
from gd2raft.core.security.secret_options import hide_in_pairs

KEPT = 2000
"""The number of the pool's own events that are kept."""
REPORTS = f"{model.EVENTS}gluster."
"""The prefix of the keys of the reports from GlusterFS's processes."""
REPORTS_KEPT = 1000
SLACK = 100
"""How many events beyond a limit may accumulate before the oldest are deleted."""
DELETED_AT_ONCE = 3000
"""About how many events of each kind one commit deletes, which keeps it within a commit's limits."""
NUMBER_MAX = (1 << 14) - 1
VALUE_CHARS_MAX = 1000


class Severity(enum.Enum):
    INFO = "info"
    WARNING = "warning"
    ERROR = "error"


class Kind(NamedTuple):
    """An event's severity and message. `{name}` in `text` is replaced from the event's data."""

    severity: Severity
    text: str


_I, _W, _E = Severity.INFO, Severity.WARNING, Severity.ERROR
KINDS: Mapping[str, Kind] = {
    "PEER_ATTACH": Kind(_I, "{host} joined the pool"),
    "PEER_DETACH": Kind(_I, "{host} left the pool"),
    "PEER_CONNECT": Kind(_I, "peer {host} is online"),
    "PEER_DISCONNECT": Kind(_W, "peer {host} is offline"),
    "LEADER_CHANGED": Kind(_I, "peer {host} is now the leader"),
    "POOL_QUORUM_LOST": Kind(_E, "quorum was lost, and configuration changes were refused"),
    "POOL_QUORUM_REGAINED": Kind(_I, "quorum was regained"),
    "BRICK_CONNECTED": Kind(_I, "brick {peer}:{brick} of volume {volume} is online"),
    "BRICK_DISCONNECTED": Kind(_W, "brick {peer}:{brick} of volume {volume} is offline"),
    "BRICK_HANGS": Kind(_W, "brick {peer}:{brick} of volume {volume} hangs"),
    "BRICK_WORKS": Kind(_I, "brick {peer}:{brick} of volume {volume} works again"),
    "BRICK_LINKS_BROKEN": Kind(
        _E, "files on brick {peer}:{brick} of volume {volume} have lost their hard links"
    ),
    "BRICK_LINKS_RESTORED": Kind(
        _I, "the files on brick {peer}:{brick} of volume {volume} are linked again"
    ),
    "BRICK_NEARLY_FULL": Kind(
        _W, "the disk of brick {peer}:{brick} of volume {volume} is nearly full"
    ),
    "BRICK_HAS_SPACE": Kind(
        _I, "the disk of brick {peer}:{brick} of volume {volume} has space again"
    ),
    "SVC_CONNECTED": Kind(_I, "{svc_name} is running on peer {peer}"),
    "SVC_DISCONNECTED": Kind(_W, "{svc_name} is not running on peer {peer}"),
    "CERTIFICATE_ENDS": Kind(_W, "the certificate of volume {volume} on peer {peer} expires soon"),
    "CERTIFICATE_RENEWED": Kind(
        _I, "the certificate of volume {volume} on peer {peer} was renewed"
    ),
    "HEAL_PENDING": Kind(
        _W, "brick {peer}:{brick} of volume {volume} has changes that another brick lacks"
    ),
    "HEAL_ASSISTED": Kind(_I, "the daemon {change} on brick {peer}:{brick} of volume {volume}"),
    "MODES_RESTORED": Kind(
        _I, "files of volume {volume} got their modes back after a move: {paths}"
    ),
    "HEAL_DONE": Kind(_I, "self-heal finished on brick {peer}:{brick} of volume {volume}"),
    "VOLUME_REBALANCE_COMPLETE": Kind(_I, "the {kind} of volume {volume} is complete"),
    "VOLUME_REBALANCE_FAILED": Kind(_W, "the {kind} of volume {volume} failed"),
    "REPAIR_FINISHED": Kind(
        _I, "the {kind} of volume {volume} ended as {result} after {changed}: {changes}"
    ),
    "KEPT_RESTORED": Kind(_I, "the kept copy of {path} in volume {volume} was restored as {to}"),
    "KEPT_RESTORE_FAILED": Kind(_W, "the kept copy of {path} in volume {volume} was not restored"),
    "KEPT_PURGED": Kind(_I, "kept copies of volume {volume} were purged: {items} ({size})"),
    "FILES_EXPIRED": Kind(_I, "peer {peer} has deleted old {kind}: {paths}"),
    "KEPT_EXPIRED": Kind(_I, "kept copies on brick {peer}:{brick} have expired: {items} ({size})"),
    "AFR_QUORUM_FAIL": Kind(_E, "{sender} reaches too few bricks of subvolume {subvol}"),
    "AFR_QUORUM_MET": Kind(_I, "{sender} reaches enough bricks of subvolume {subvol} again"),
    "AFR_SUBVOLS_DOWN": Kind(_E, "{sender} reaches no brick of subvolume {subvol}"),
    "AFR_SUBVOL_UP": Kind(_I, "{sender} reaches a brick of subvolume {subvol} again"),
    "EC_MIN_BRICKS_NOT_UP": Kind(_E, "{sender} reaches too few bricks of subvolume {subvol}"),
    "EC_MIN_BRICKS_UP": Kind(_I, "{sender} reaches enough bricks of subvolume {subvol} again"),
    "AFR_SPLIT_BRAIN": Kind(_E, "split-brain in subvolume {subvol}: {file}"),
    "GEOREP_PRIMARY_JOINED": Kind(_I, "the primary {primary} has connected to volume {volume}"),
    "GEOREP_PROMOTED": Kind(_I, "volume {volume} is now a primary and accepts writes"),
    "GEOREP_RECOVERED": Kind(_I, "volume {volume} is being copied to {secondary} again"),
    "GEOREP_ROLES_CHANGED": Kind(_I, "volume {volume} and {secondary} have exchanged their roles"),
}
SENDERS = {"-3": "a rebalance", "-5": "quotad", "-6": "a self-heal daemon"}
"""GlusterFS's services by the client pid in their events. No application depends on their view."""
OF_MANY_PEERS = {
    "PEER_ATTACH": "joined the pool",
    "PEER_CONNECT": "are online",
    "PEER_DISCONNECT": "are offline",
}
PEERS_NAMED = 3


class Event(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """The record under events/KEY.

    `at` is in epoch seconds, by the clock of `peer_id`, the peer that recorded the event. `data`
    uses glustereventsd's field names. `count` is the number of similar events folded into this one.

    Only the audit trail shows `address`, from which the user's request came, and `previous`, the
    values that the command replaced.
    """

    name: str
    at: float
    peer_id: str = ""
    data: dict[str, str] = {}
    volume: str = ""
    user: str = ""
    request_id: str = ""
    severity: Severity = Severity.INFO
    count: int = 1
    address: str = ""
    previous: str = ""


class Place(NamedTuple):
    """An event's position in the order of all events."""

    revision: int
    number: int = 0

    def identity(self, pool_id: str) -> str:
        """
        >>> Place(4711, 2).identity("cccccccc-cccc-4ccc-8ccc-cccccccccccc")
        '00000000-0001-8267-8002-cccccccccccc'
        """
        number = f"{self.revision:015x}"
        tail = pool_id.replace("-", "")[-12:].rjust(12, "0")
        return f"{number[:8]}-{number[8:12]}-8{number[12:]}-{0x8000 | self.number:04x}-{tail}"


def place_of(identity: str) -> Place | None:
    """Return the position that an event id encodes, or None if `identity` is not an event id.

    >>> place_of("00000000-0001-8267-8002-cccccccccccc"), place_of("x")
    (Place(revision=4711, number=2), None)
    """
    digits = identity.replace("-", "").lower()
    if len(digits) != 32 or set(digits) - set("0123456789abcdef") or digits[12] != "8":
        return None
    return Place(int(digits[:12] + digits[13:16], 16), int(digits[16:20], 16) & NUMBER_MAX)


class Listed(NamedTuple):
    place: Place
    event: Event
    key: str = ""


def listed(view: model.View, after: Place | None = None) -> list[Listed]:
    """Return the stored events in order, optionally only those after the position `after`."""
    start = after.revision if after is not None else 0
    found = sorted(
        (item.created, key, item.value)
        for key, item in view.reader.list(model.EVENTS)
        if item.created >= start
    )
    made, revision, index = [], 0, 0
    for created, key, value in found:
        index = index + 1 if created == revision else 0
        revision = created
        place = Place(created, min(index, NUMBER_MAX))
        if after is None or place > after:
            made.append(Listed(place, _without_secrets(model.load(key, value, Event)), key))
    return made


def _without_secrets(event: Event) -> Event:
    """Hide the secret options that releases up to 0.8.0 wrote into their events."""
    if not (options := event.data.get("options")):
        return event
    return msgspec.structs.replace(event, data=event.data | {"options": hide_in_pairs(options)})


def has_too_many(view: model.View) -> bool:
    """Return whether `outdated` may find something, without decoding any event."""
    reports = len(view.reader.list(REPORTS))
    own = len(view.reader.list(model.EVENTS)) - reports
    return own > KEPT + SLACK or reports > REPORTS_KEPT + SLACK


def begins(view: model.View, *, of_reports: bool = False) -> float | None:
    """Return the time of the oldest own event or report, or None if none can have been deleted."""
    stored = view.reader.list(model.EVENTS)
    alike = [(key, item) for key, item in stored if key.startswith(REPORTS) == of_reports]
    if len(alike) < (REPORTS_KEPT if of_reports else KEPT):
        return None
    key, item = min(alike, key=lambda each: each[1].created)
    return model.load(key, item.value, Event).at


def outdated(found: list[Listed]) -> list[Listed]:
    """Return the oldest own events and the oldest reports, in order, if there are too many."""
    reports = [each for each in found if each.key.startswith(REPORTS)]
    own = [each for each in found if not each.key.startswith(REPORTS)]
    gone = [*_oldest(own, KEPT), *_oldest(reports, REPORTS_KEPT)]
    return sorted(gone, key=lambda each: each.place)


def _oldest(found: list[Listed], kept: int) -> list[Listed]:
    """Events of one revision are deleted together, or else the ids of the rest would change."""
    if len(found) <= kept + SLACK:
        return []
    first_kept = found[-kept].place.revision
    last_deleted = found[:DELETED_AT_ONCE][-1].place.revision
    return [each for each in found if each.place.revision < min(first_kept, last_deleted + 1)]


def text_of(event: Event) -> str:
    """Describe an event in one line."""
    if text := _of_many_peers(event):
        return text
    data = {"volume": event.volume, **event.data} if event.volume else event.data
    text = _message(event.name, data) or sentence_of(event.name, data)
    if not text:  # The event comes from an extension or from another version.
        text = _plain(event)
    elif error := data.get("error"):
        text = f"{text}: {error}"
    return f"{text} ({event.count} times)" if event.count > 1 else text


def _message(name: str, data: Mapping[str, str]) -> str:
    """Return the event's message from KINDS, or "" if it has none or lacks a field."""
    sender = SENDERS.get(data.get("client-pid", ""), "a client")
    try:
        return KINDS[name].text.format_map({"sender": sender, **data})
    except KeyError, ValueError, IndexError:
        return ""


def _of_many_peers(event: Event) -> str:
    """
    >>> _of_many_peers(Event(name="PEER_DISCONNECT", at=0.0, data={"host": "a, b, c, d"}, count=9))
    '9 peers are offline: a, b, c and 6 more'
    >>> _of_many_peers(Event(name="PEER_ATTACH", at=0.0, data={"host": "a, b, c, d", "count": "4"}))
    '4 peers joined the pool: a, b, c and 1 more'
    """
    hosts = event.data.get("host", "").split(", ")
    if event.name not in OF_MANY_PEERS or len(hosts) <= PEERS_NAMED or "error" in event.data:
        return ""
    count, named = int(event.data.get("count", event.count)), ", ".join(hosts[:PEERS_NAMED])
    return f"{count} peers {OF_MANY_PEERS[event.name]}: {named} and {count - PEERS_NAMED} more"


def _plain(event: Event) -> str:
    """
    >>> _plain(Event(name="VOLUME_LABEL", at=0.0, volume="v1", data={"volume": "v1", "label": "a"}))
    'volume label v1: label a'
    >>> _plain(Event(name="VOLUME_LABEL_FAILED", at=0.0, volume="v1"))
    'volume label v1 failed'
    >>> _plain(Event(name="PEER_EDIT", at=0.0, data={"host": "node1", "uuid": "cc990bb2"}))
    'peer edit node1'
    """
    failed = " failed" if event.name.endswith("_FAILED") else ""
    words = event.name.removesuffix("_FAILED").lower().replace("_", " ")
    subject = event.volume or event.data.get("host", "")
    data = {key: value for key, value in event.data.items() if key != "uuid"}
    more = [f"{key} {value}" for key, value in data.items() if value and value != subject]
    return f"{words} {subject}".rstrip() + failed + (f": {', '.join(more)}" if more else "")


def cut(data: Mapping[str, str]) -> dict[str, str]:
    """Truncate the values to VALUE_CHARS_MAX."""
    return {key: _cut(value) for key, value in data.items()}


def _cut(value: str) -> str:
    return value if len(value) <= VALUE_CHARS_MAX else value[: VALUE_CHARS_MAX - 3] + "..."


def of_volume(events: Iterable[Listed], name: str) -> list[Listed]:
    return [listed for listed in events if listed.event.volume == name]


def encoded(event: Event) -> bytes:
    previous = _cut(event.previous)
    return model.dump(msgspec.structs.replace(event, data=cut(event.data), previous=previous))


FOLD_OVER = 5
"""More than this many simultaneous events with the same name and volume are folded into one."""
NAMED = 5


def folded(events: Iterable[Event]) -> list[Event]:
    """Fold each large group of events with the same name and volume into a single event.

    >>> [e.count for e in folded([Event(name="A", at=0.0, data={"host": str(n)}) for n in range(9)])]
    [9]
    """
    alike: dict[tuple[str, str], list[Event]] = {}
    for event in events:
        alike.setdefault((event.name, event.volume), []).append(event)
    found = []
    for group in alike.values():
        found += group if len(group) <= FOLD_OVER else [merged(group)]
    return sorted(found, key=lambda event: event.at)


def merged(group: list[Event]) -> Event:
    """Merge events into the first one, with the values of the first few and the total count."""
    data = {
        key: ", ".join(dict.fromkeys(e.data.get(key, "") for e in group[:NAMED]))
        for key in group[0].data
    }
    return msgspec.structs.replace(group[0], data=data, count=sum(e.count for e in group))
