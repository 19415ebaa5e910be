"""Parses and filters the events that GlusterFS bricks, self-heal daemons and clients send.

Each event is one datagram of the form `SECONDS NUMBER key=value;key=value`, without escaping. The
sender is not authenticated, so events are displayed but never acted on. A thousand mounts can
report the same problem, so identical events within a minute share one key.

Events from glusterd and the `gluster` command are ignored because gd2raft produces its own. Client
connects and disconnects are also ignored, because every mount sends one for each brick. The
exception is the mount of a subdirectory of a sharded volume, which makes the daemon ask a brick.
"""

import math
import re
import zlib
from collections import deque
from collections.abc import Iterable, Mapping
from collections.abc import Set as AbstractSet
from typing import NamedTuple

from msgspec.structs import replace

from gd2raft.core import events, model
from gd2raft.core.copies import availability
from gd2raft.core.events import Event, Severity
from gd2raft.core.monitoring import conditions
from gd2raft.core.volumes.stored_format import format_of

PORT = 55555
"""The port to which GlusterFS 10 and later send events."""
DATAGRAM_BYTES_MAX = 8192
PAIRS_MAX = 40
WINDOW_S = 60
GRACE_S = 0.3
"""How long to wait for the connection of an exiting client to close."""
START_S = 5.0
"""The grace period for a process that starts before its bricks.

Such a process reports "down" and retries after 3 seconds.
"""
SWITCH_S = 60
MOUNT_SWITCH_S = 900
"""How long a mount may keep its old graph, which it releases only when it is next used."""
NEW_GRAPH = (
    "VOLUME_SET",
    "VOLUME_RESET",
    "VOLUME_ADD_BRICK",
    "VOLUME_REMOVE_BRICK",
    "BRICK_REPLACE",
)
"""The name prefixes of events after which mounts may have a new graph."""
SWITCHES_MAX = 1000
DOWN_KEPT_S = 7 * 86400
SUBDIRECTORY, SUBDIRECTORY_MOUNTS = "subdir_mount", f"{events.REPORTS}subdirectory."
"""The field of CLIENT_CONNECT, and the prefix of its keys. The volume's name and a dot follow."""

_I, _W, _E = Severity.INFO, Severity.WARNING, Severity.ERROR
TAKEN: dict[int, tuple[str, Severity]] = {
    89: ("EC_MIN_BRICKS_NOT_UP", _E),
    90: ("EC_MIN_BRICKS_UP", _I),
    91: ("GEOREP_FAULTY", _E),
    92: ("GEOREP_CHECKPOINT_COMPLETED", _I),
    93: ("GEOREP_ACTIVE", _I),
    94: ("GEOREP_PASSIVE", _I),
    95: ("QUOTA_CROSSED_SOFT_LIMIT", _W),
    96: ("BITROT_BAD_FILE", _E),
    97: ("CLIENT_CONNECT", _W),
    98: ("CLIENT_AUTH_REJECT", _W),
    100: ("POSIX_SAME_GFID", _E),
    101: ("POSIX_ALREADY_PART_OF_VOLUME", _W),
    102: ("POSIX_BRICK_NOT_IN_VOLUME", _W),
    103: ("POSIX_BRICK_VERIFICATION_FAILED", _E),
    104: ("POSIX_ACL_NOT_SUPPORTED", _W),
    105: ("POSIX_HEALTH_CHECK_FAILED", _E),
    106: ("AFR_QUORUM_MET", _I),
    107: ("AFR_QUORUM_FAIL", _E),
    108: ("AFR_SUBVOL_UP", _I),
    109: ("AFR_SUBVOLS_DOWN", _E),
    110: ("AFR_SPLIT_BRAIN", _E),
    140: ("DHT_DISK_USAGE", _W),
    141: ("DHT_INODES_USAGE", _W),
}
"""The accepted events, by the number that GlusterFS 10 uses in the datagram."""
ENDS: dict[str, str] = {
    "AFR_SUBVOL_UP": "AFR_SUBVOLS_DOWN",
    "AFR_QUORUM_MET": "AFR_QUORUM_FAIL",
    "EC_MIN_BRICKS_UP": "EC_MIN_BRICKS_NOT_UP",
}
"""Maps each "up" event to the "down" event that it ends. A starting client sends both."""
OF_THE_SENDER = re.compile(r"client|server_identifier|child-|usage")
"""Matches the fields whose values differ between senders that report the same problem."""
SUBVOLUME = re.compile(r"(.+)-(?:replicate|disperse|client|dht)(?:-\d+)?")
GFID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")


class Taken(NamedTuple):
    """An accepted event. Reports of the same problem within a minute have the same `key`."""

    key: str
    event: Event


class Subject(NamedTuple):
    """A subvolume as seen from one machine.

    `down` is the name of the event that reports it as down. `service` is true if the sender is a
    service such as the self-heal daemon, which is recognized by its negative client pid.
    """

    host: str
    service: bool
    volume: str
    subvolume: str
    down: str


def subject_of(event: Event, host: str) -> Subject | None:
    """Return the subject of a "down" or "up" event, or None for any other event."""
    if (down := ENDS.get(event.name, event.name)) not in ENDS.values():
        return None
    subvolume = event.data.get("subvol") or event.data.get("subvolume", "")
    service = event.data.get("client-pid", "").startswith("-")
    return Subject(host, service, event.volume, subvolume, down)


def split_brains(view: model.View, since: Mapping[str, float]) -> dict[str, frozenset[str]]:
    """Return the gfids reported as split-brain in each volume since the given time.

    If one name refers to two different files, the gfid is that of the parent directory.
    """
    found: dict[str, set[str]] = {volume: set() for volume in since}
    for key, item in view.reader.list(model.EVENTS) if since else ():
        if b"AFR_SPLIT_BRAIN" not in item.value:  # This is cheaper than decoding every event.
            continue
        event = model.load(key, item.value, Event)
        if event.name == "AFR_SPLIT_BRAIN" and event.at >= since.get(event.volume, math.inf):
            found[event.volume].update(GFID.findall(event.data.get("file", ""))[:1])
    return {volume: frozenset(gfids) for volume, gfids in found.items()}


class Settling:
    """Filters the "down" and "up" events of one subject, so that only real outages are reported.

    An "up" is reported only after a reported "down". A client also sends "down" when it discards a
    graph, either on exit or after the "up" of a new volfile's graph. Each exit or new graph
    accounts for one "down", unless the bricks really are lost.

    `switch_s` is how long a new graph can account for a "down". `unheard` lists the times of new
    graphs whose "up" was sent to another daemon.
    """

    def __init__(self, switch_s: float = SWITCH_S, unheard: Iterable[float] = ()) -> None:
        self._switch_s = switch_s
        self._switches: deque[float] = deque(unheard, maxlen=SWITCHES_MAX)
        self._latest: Taken | None = None
        self._up: Taken | None = None
        self._unexplained = 0
        self._down = False
        self._window_keys: list[str] = []  # The keys that were reported in the current window.
        self._window_number = 0
        self._starting = False
        self._first_at = 0.0
        self.doubtful: Taken | None = None  # The last event, if it is a new graph's "down".
        self.heard_at = 0.0
        self.pending_since = 0.0  # The time of the first unexplained "down".

    @property
    def pending(self) -> bool:
        return self._latest is not None

    def put(self, taken: Taken, *, switching: bool, starting: bool = False) -> None:
        """Record an event.

        `switching` means that an "up" may come from a new graph. `starting` means that the sender
        may have just started.
        """
        if not self.pending:
            self._first_at = taken.event.at
        self._starting = starting or switching
        self._latest, self.doubtful = taken, None
        self.heard_at = taken.event.at
        if taken.event.name in ENDS:
            if switching and not self._down:
                self._switches.append(self.heard_at)
            self._up = taken
            self._unexplained = 0
        elif not self._switches or self.heard_at - self._switches.pop() >= self._switch_s:
            if not self._unexplained:
                self.pending_since = self.heard_at
            self._unexplained += 1
        else:
            self.doubtful = taken

    def is_due(self, now: float, *, intact: bool) -> bool:
        """Return whether to settle now. Only a "down" of apparently healthy bricks is delayed."""
        if not intact or self._latest is self._up or not 0 <= now - self._first_at < START_S:
            return True
        return not self._starting and now - self.heard_at >= GRACE_S

    def settled(self, *, exited: int, intact: bool) -> Taken | None:
        """Return the event to report, if any. `exited` counts the clients that just exited."""
        taken = self._up if intact and self._unexplained <= exited else self._latest
        self._latest, self._up, self._unexplained = None, None, 0
        return self._if_news(taken)

    def confirmed(self) -> Taken | None:
        """Return the doubtful "down" once the bricks confirm that the client is disconnected."""
        taken, self.doubtful = self.doubtful, None
        return self._if_news(taken)

    def _if_news(self, taken: Taken | None) -> Taken | None:
        if taken is None or (taken.event.name in ENDS) != self._down:
            return None
        self._down = not self._down
        if (window := int(taken.event.at) // WINDOW_S) != self._window_number:
            self._window_keys = []
            self._window_number = window
        self._window_keys.append(taken.key)
        # A second outage within the same minute gets its own key.
        return taken._replace(key=f"{taken.key}.{self._window_keys.count(taken.key)}")

    def is_over(self, now: float) -> bool:
        """Return whether this subject's state can be discarded."""
        return not self.pending and now - self.heard_at > (
            DOWN_KEPT_S if self._down else self._switch_s
        )


def graph_changed_at(view: model.View, volume: str) -> float:
    """Return when the volume's mounts may last have got a new graph, or 0 if no event shows it."""
    found = (each.event for each in events.of_volume(events.listed(view), volume))
    return max((event.at for event in found if event.name.startswith(NEW_GRAPH)), default=0.0)


def bricks_of(volume: model.Volume, subvolume: str) -> list[model.Brick]:
    """Return the bricks of the subvolume with an xlator name such as v-replicate-0."""
    named = (s for n, s in enumerate(volume.subvols) if subvolume.endswith(f"-{n}"))
    return [brick for subvol in named for brick in subvol.bricks]


def is_of_former_graph(view: model.View, subject: Subject) -> bool:
    """Return whether only a graph from before a remove-brick can report the subject as down.

    The new graph lacks that subvolume or its quorum, so no "up" event announces the switch.
    """
    if (volume := view.volume(subject.volume)) is None or not subject.subvolume[-1:].isdigit():
        return False
    copies = len(bricks_of(volume, subject.subvolume))
    if subject.down == "AFR_QUORUM_FAIL" and copies == 2:
        has_quorum = volume.options.get(availability.TYPE, "none") != "none"
        return not has_quorum and volume.subvols[0].thin_arbiter is None
    return copies == 0 or volume.subvols[0].type is model.SubvolumeType.DISTRIBUTE


def is_intact(
    view: model.View, subject: Subject, unreached: AbstractSet[str] = frozenset()
) -> bool:
    """Return False if the state of the bricks confirms that the subject is down.

    `unreached` holds the ids of running bricks to which the subject's machine is not connected.
    """
    volume = view.volume(subject.volume)
    if volume is None or volume.state is not model.VolumeState.STARTED:
        return subject.service  # A service stops with its volume, so its "down" is expected.
    bricks = bricks_of(volume, subject.subvolume)
    lost = conditions.lost_bricks(view, bricks) | {b.id for b in bricks if b.id in unreached}
    if subject.down == "AFR_SUBVOLS_DOWN":
        return not lost or len(lost) < len(bricks)
    return availability.usable(volume, lost)


def parse(datagram: bytes, peer_id: str, now: float) -> Taken | None:
    """Parse a datagram. Return None if it is malformed or its event is not accepted.

    The timestamp in the datagram comes from the sender's clock and is ignored.

    >>> parse(b"1 110 client-pid=-6; subvol=v1-replicate-0;type=data;file=<gfid:x>", "p", 60.0).event.volume
    'v1'
    """
    if len(datagram) > DATAGRAM_BYTES_MAX:
        return None
    parts = datagram.decode("utf-8", "replace").strip("\0\n ").split(" ", 2)
    if len(parts) < 2 or not re.fullmatch(r"\d{1,4}", parts[1]) or int(parts[1]) not in TAKEN:
        return None
    name, severity = TAKEN[int(parts[1])]
    data = _pairs(parts[2] if len(parts) == 3 else "")
    if name == "CLIENT_CONNECT" and not data.get(SUBDIRECTORY, "").strip("/"):
        return None
    same = [f"{k}={v}" for k, v in sorted(data.items()) if not OF_THE_SENDER.match(k)]
    thing = zlib.crc32("\n".join([name, *same]).encode())
    event = Event(
        name=name, at=now, peer_id=peer_id, data=data, volume=_volume(data), severity=severity
    )
    return Taken(f"{events.REPORTS}{int(now) // WINDOW_S}.{thing:08x}", event)


def if_relevant(view: model.View, taken: Taken) -> Taken | None:
    """Drop a CLIENT_CONNECT unless its volume is sharded. A volume gets at most one per minute."""
    if (event := taken.event).name != "CLIENT_CONNECT":
        return taken
    claims, brick = view.brick_claims(event.peer_id), event.data.get("brick_path")
    names = (claim.volume for path, claim in claims.items() if brick in (path, claim.alias))
    if (volume := next(map(view.volume, names), None)) is None or not format_of(volume).sharded:
        return None
    key = f"{SUBDIRECTORY_MOUNTS}{volume.name}.{int(event.at) // WINDOW_S}"
    return Taken(key, replace(event, volume=volume.name))


def _pairs(text: str) -> dict[str, str]:
    """Parse the key=value pairs. A part without `=` continues the previous value.

    AFR puts a space before its second key.
    """
    found: dict[str, str] = {}
    last = ""
    for part in text.split(";")[:PAIRS_MAX]:
        key, equals, value = part.partition("=")
        if equals and re.fullmatch(r" ?[\w-]{1,64}", key):
            last = key.strip()
            found[last] = "" if value == "(null)" else _printable(value)
        elif last:
            found[last] += ";" + _printable(part)
    return events.cut(found)


def _printable(text: str) -> str:
    return "".join(c if c.isprintable() else "?" for c in text)


def _volume(data: dict[str, str]) -> str:
    if "volume" in data:
        return data["volume"]
    found = SUBVOLUME.fullmatch(data.get("subvol") or data.get("subvolume") or "")
    return found[1] if found else ""
