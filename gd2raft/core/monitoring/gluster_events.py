"""Events that bricks, self-heal daemons and clients of GlusterFS send by themselves: one datagram
each, `SECONDS NUMBER key=value;key=value`, nothing escaped. PURE.

Nothing proves who sent one, so they are shown and never acted on. A thing that a thousand mounts
notice comes a thousand times: all of a minute have one key.

Those of glusterd and of the `gluster` command aren't taken: we have our own of the same. Nor are
those of clients that come and go: each mount makes one for each brick.
"""

from __future__ import annotations

import math
import re
import zlib
from collections import deque
from collections.abc import Iterable, Mapping
from collections.abc import Set as AbstractSet
from typing import NamedTuple

from gd2raft.core import events, model
from gd2raft.core.events import Event, Severity
from gd2raft.core.monitoring import conditions
from gd2raft.core.volumes import availability

PORT = 55555
"""Of GlusterFS 10 and later."""
DATAGRAM_BYTES_MAX = 8192
PAIRS_MAX = 40
WINDOW_S = 60
GRACE_S = 0.3
"""For the connection of a client that exits to end."""
START_S = 5.0
"""A process that starts before its bricks says "down", and tries again after 3 s."""
SWITCH_S = 60
MOUNT_SWITCH_S = 900
"""A mount ends its old graph only when it is next used."""
NEW_GRAPH = (
    "VOLUME_SET",
    "VOLUME_RESET",
    "VOLUME_ADD_BRICK",
    "VOLUME_REMOVE_BRICK",
    "BRICK_REPLACE",
)
"""How the names of events begin after which mounts may have one."""
SWITCHES_MAX = 1000
DOWN_KEPT_S = 7 * 86400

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
"""Number in the datagram -> name, of GlusterFS 10."""
ENDS: dict[str, str] = {
    "AFR_SUBVOL_UP": "AFR_SUBVOLS_DOWN",
    "AFR_QUORUM_MET": "AFR_QUORUM_FAIL",
    "EC_MIN_BRICKS_UP": "EC_MIN_BRICKS_NOT_UP",
}
"""What is over when this comes. Every client and self-heal daemon that starts says both."""
OF_THE_SENDER = re.compile(r"client|server_identifier|child-|usage")
"""Values that differ from one who notices the same thing to the next."""
SUBVOLUME = re.compile(r"(.+)-(?:replicate|disperse|client|dht)(?:-\d+)?")
GFID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")


class Taken(NamedTuple):
    """`key`: the same for the same thing, noticed within a minute."""

    key: str
    event: Event


class Subject(NamedTuple):
    """A set of bricks as one machine sees it. `down`: name of the event that says it is down.
    `service`: seen by a self-heal daemon or the like, which have negative pids.
    """

    host: str
    service: bool
    volume: str
    subvolume: str
    down: str


def subject_of(event: Event, host: str) -> Subject | None:
    """None for an event that says neither "down" nor "up"."""
    if (down := ENDS.get(event.name, event.name)) not in ENDS.values():
        return None
    subvolume = event.data.get("subvol") or event.data.get("subvolume", "")
    service = event.data.get("client-pid", "").startswith("-")
    return Subject(host, service, event.volume, subvolume, down)


def split_brains(view: model.View, since: Mapping[str, float]) -> dict[str, frozenset[str]]:
    """For each of these volumes, the ids of the files that were reported since its time. Of a name
    that stands for two files, the id is its folder's.
    """
    found: dict[str, set[str]] = {volume: set() for volume in since}
    for key, item in view.reader.list(model.EVENTS) if since else ():
        if b"AFR_SPLIT_BRAIN" not in item.value:  # cheaper than decoding them all
            continue
        event = model.load(key, item.value, Event)
        if event.name == "AFR_SPLIT_BRAIN" and event.at >= since.get(event.volume, math.inf):
            found[event.volume].update(GFID.findall(event.data.get("file", ""))[:1])
    return {volume: frozenset(gfids) for volume, gfids in found.items()}


class Settling:
    """Of one subject, lets out that it is down, and that it is up again if it was told to be down.

    A client also says "down" of a graph that it has done with: when it exits, and after the "up" of
    the graph of a new volfile. Each of these explains one "down", unless the bricks are lost.

    `switch_s`: how long a new graph explains one. `unheard`: times of new graphs whose "up" went to
    another daemon.
    """

    def __init__(self, switch_s: float = SWITCH_S, unheard: Iterable[float] = ()) -> None:
        self._switch_s = switch_s
        self._switches: deque[float] = deque(unheard, maxlen=SWITCHES_MAX)
        self._latest: Taken | None = None
        self._up: Taken | None = None
        self._unexplained = 0
        self._down = False
        self._told: list[str] = []  # keys, since the current window began
        self._told_window = 0
        self._starting = False
        self._first_at = 0.0
        self.doubtful: Taken | None = None  # the last word, if a "down" that a new graph explains
        self.heard_at = 0.0
        self.pending_since = 0.0  # of the first "down" that isn't explained yet

    @property
    def pending(self) -> bool:
        return self._latest is not None

    def put(self, taken: Taken, *, switching: bool, starting: bool = False) -> None:
        """`switching`: an "up" may be that of a new graph. `starting`: the sender may be new."""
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
        """At once, but for a "down" of bricks that seem to run."""
        if not intact or self._latest is self._up or not 0 <= now - self._first_at < START_S:
            return True
        return not self._starting and now - self.heard_at >= GRACE_S

    def settled(self, *, exited: int, intact: bool) -> Taken | None:
        """What is to be told. `exited`: so many clients of the machine have just done so."""
        taken = self._up if intact and self._unexplained <= exited else self._latest
        self._latest, self._up, self._unexplained = None, None, 0
        return self._if_news(taken)

    def confirmed(self) -> Taken | None:
        """What is to be told, now that the bricks say that they lack the client."""
        taken, self.doubtful = self.doubtful, None
        return self._if_news(taken)

    def _if_news(self, taken: Taken | None) -> Taken | None:
        if taken is None or (taken.event.name in ENDS) != self._down:
            return None
        self._down = not self._down
        if (window := int(taken.event.at) // WINDOW_S) != self._told_window:
            self._told = []
            self._told_window = window
        self._told.append(taken.key)
        # a second outage within the minute is not folded into the first
        return taken._replace(key=f"{taken.key}.{self._told.count(taken.key)}")

    def is_over(self, now: float) -> bool:
        """Whether there is nothing left to remember."""
        return not self.pending and now - self.heard_at > (
            DOWN_KEPT_S if self._down else self._switch_s
        )


def graph_changed_at(view: model.View, volume: str) -> float:
    """When the mounts of a volume may last have got a new graph; 0 when no event says so."""
    found = (each.event for each in events.of_volume(events.listed(view), volume))
    return max((event.at for event in found if event.name.startswith(NEW_GRAPH)), default=0.0)


def bricks_of(volume: model.Volume, subvolume: str) -> list[model.Brick]:
    """`subvolume`: the name of an xlator, such as v-replicate-0."""
    named = (s for n, s in enumerate(volume.subvols) if subvolume.endswith(f"-{n}"))
    return [brick for subvol in named for brick in subvol.bricks]


def is_intact(
    view: model.View, subject: Subject, unreached: AbstractSet[str] = frozenset()
) -> bool:
    """False when the state of the bricks confirms a "down" of this subject. `unreached`: ids of
    bricks that run, but lack it.
    """
    volume = view.volume(subject.volume)
    if volume is None or volume.state is not model.VolumeState.STARTED:
        return subject.service  # which is stopped with the volume
    bricks = bricks_of(volume, subject.subvolume)
    lost = conditions.lost_bricks(view, bricks) | {b.id for b in bricks if b.id in unreached}
    if subject.down == "AFR_SUBVOLS_DOWN":
        return not lost or len(lost) < len(bricks)
    return availability.usable(volume, lost)


def parse(datagram: bytes, peer_id: str, now: float) -> Taken | None:
    """None: it isn't an event, or not one that is taken. The time in it is its sender's, so it
    isn't used.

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
    same = [f"{k}={v}" for k, v in sorted(data.items()) if not OF_THE_SENDER.match(k)]
    thing = zlib.crc32("\n".join([name, *same]).encode())
    event = Event(
        name=name, at=now, peer_id=peer_id, data=data, volume=_volume(data), severity=severity
    )
    return Taken(f"{model.EVENTS}gluster.{int(now) // WINDOW_S}.{thing:08x}", event)


def _pairs(text: str) -> dict[str, str]:
    """AFR's first key but one begins with a blank; what has no `=` belongs to the value before."""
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
