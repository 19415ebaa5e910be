"""What can happen in a run, and the line of a trace that stands for it.

Arguments that differ between two runs are placeholders in braces, which are filled in when the
command is typed. `{v1.2}` is the third brick of the volume v1.
"""

import enum
import math
import re
import shlex
from collections.abc import Iterable
from typing import NamedTuple

from gd2cli.tree import ALONE

SERVERS = 5
SECOND_SITE = SERVERS
"""The index of the second site's only server."""
OVERLAP = "&"
_NAME = re.compile(r"\b[vs]\d+\b")


class Kind(enum.Enum):
    COMMAND = "gd2"
    KILL_DAEMON = "kill-daemon"
    POWER_LOSS = "power-loss"
    DAMAGE = "damage"
    REVIVE = "revive"
    """The server that has failed returns."""
    JUDGE = "judge"
    """A burst ends. The administrator follows health's advice, and everything is checked."""


class Event(NamedTuple):
    """`at` is the index of a server. `options` are global options of `gd2`.

    With `overlap_s`, the next event begins that long after this one has begun.
    """

    kind: Kind
    words: tuple[str, ...] = ()
    at: int = 0
    options: tuple[str, ...] = ()
    overlap_s: float | None = None

    @property
    def command(self) -> str:
        """The command's name in the tree of `gd2`, or "" for a fault."""
        if self.kind is not Kind.COMMAND:
            return ""
        return self.words[0] if self.words[0] in ALONE else " ".join(self.words[:2])

    def is_one_of(self, *commands: str, having: str = "") -> bool:
        return self.command in commands and (not having or having in self.words[2:])

    def names(self) -> set[str]:
        """Return the volumes and snapshots that the event mentions."""
        return set(_NAME.findall(" ".join(self.words)))

    def __str__(self) -> str:
        words = [server_name(self.at), self.kind.value, *self.options, *self.words]
        line = " ".join(word if word.startswith("{") else shlex.quote(word) for word in words)
        return line if self.overlap_s is None else f"{line} {OVERLAP} {self.overlap_s:g}"


JUDGE = Event(Kind.JUDGE)


def server_name(at: int) -> str:
    return f"peer{at + 1}"


def server_index(name: str) -> int:
    return int(name.removeprefix("peer")) - 1


def gd2(*words: object, at: int = 0) -> Event:
    """Return a command. Each argument can hold several words."""
    return Event(Kind.COMMAND, tuple(" ".join(map(str, words)).split()), at)


def parse(line: str) -> Event:
    """Read a line of a trace. Raises ValueError.

    >>> event = parse("peer2 gd2 --timeout=170 volume start v1 & 0.2")
    >>> event.at, event.options, event.command, event.overlap_s, str(event)
    (1, ('--timeout=170',), 'volume start', 0.2, 'peer2 gd2 --timeout=170 volume start v1 & 0.2')
    """
    if len(words := shlex.split(line)) < 2:
        raise ValueError("the event is missing")
    server, kind, *words = words
    kinds = [each.value for each in Kind]
    if kind not in kinds:
        raise ValueError(f"the event must be one of {', '.join(kinds)}")
    overlap_s = None
    if words[-2:-1] == [OVERLAP]:
        overlap_s = float(words[-1])
        if not 0 <= overlap_s < math.inf:
            raise ValueError(f"{OVERLAP} needs a number of seconds")
        words = words[:-2]
    options = []
    while words and words[0].startswith("--"):
        options.append(words.pop(0))
    event = Event(Kind(kind), tuple(words), server_index(server), tuple(options), overlap_s)
    if not 0 <= event.at <= SECOND_SITE:
        raise ValueError(f"there is no server {server}")
    if event.kind is Kind.COMMAND and not words:
        raise ValueError(f"{kind} needs arguments")
    if event.kind is Kind.DAMAGE and not (len(words) == 2 and words[1].isdecimal()):
        raise ValueError(f"{kind} needs a volume and the number of a brick")
    return event


def grouped(events: Iterable[Event]) -> list[list[Event]]:
    """Put the events that overlap into one group. Nothing overlaps a judgement."""
    groups: list[list[Event]] = []
    for event in events:
        follows_overlap = groups and groups[-1][-1].overlap_s is not None
        if follows_overlap and event.kind is not Kind.JUDGE:
            groups[-1].append(event)
        else:
            groups.append([event])
    return groups
