"""An administrator who knows nothing about the incident, and types what the product prints.

The follower takes the first command that changes something and that it has not typed yet. It fills
in only new hosts, disks and paths. After a refusal it follows the hint, and repeats the command.
"""

import re
import shlex
import time
from collections.abc import Callable, Iterator
from typing import Protocol

from bench.rig.pool import Done
from bench.rig.rest import Json

POLL_S, STEADY_S, HEAL_S, PATIENCE_S, TOTAL_S = 1.0, 5.0, 60.0, 90.0, 600.0
"""Advice is followed once it is steady. Without new advice, the follower gives up after a while."""
DEPTH_MAX = 3
_COMMAND = re.compile(r"`gd2 ([^`]*)`|(?:^|: )gd2 ([^;`\n]*)", re.MULTILINE)
_INSPECTS = re.compile(r"\b(status|info|list|show|get|health|diagnose)\b|--help")
_PLACEHOLDER = re.compile(r"\b[A-Z]{3,}\b|\.\.\.|\|")


class DeadEnd(Exception):
    """The advice does not make the pool healthy, or leaves surviving data unusable."""


class Harmful(Exception):
    """The advice gives up surviving data, or health hides an outage or wrong bytes."""


class Console(Protocol):
    def health(self) -> Json: ...

    def type(self, arguments: list[str]) -> Done: ...

    def filled(self, command: str) -> str:
        """Put the new hardware in the place of the placeholders, as far as there is any."""


def commands_in(text: str) -> list[str]:
    """Return the arguments of the commands in a text that change something.

    >>> commands_in("See `gd2 peer list` or `gd2 device add`, and run: gd2 peer detach a force")
    ['peer detach a force']
    """
    found = (" ".join((quoted or last).split()) for quoted, last in _COMMAND.findall(text))
    return [each for each in found if each.count(" ") > 1 and not _INSPECTS.search(each)]


def is_well(health: Json) -> bool:
    return bool(health["healthy"] and not health["volume-states"] and not health["muted"])


def advice_in(health: Json) -> Iterator[str]:
    """Yield the text of each cause. A notice counts only if it can explain muted findings."""
    for each in health["findings"]:
        explains = health["muted"] and each["about"]["kind"] == "peer"
        if not each["cause"] and (each["severity"] != "info" or explains):
            yield "\n".join((each["what"], each["do"], each["command"]))


class Follower:
    """`observe` receives each steady state of health before the follower acts on it."""

    def __init__(self, console: Console, observe: Callable[[Json], None]) -> None:
        self._console = console
        self._observe = observe
        self.accepted: list[str] = []
        self._earlier = 0  # The number of commands that belong to earlier incidents.
        self._refused: set[str] = set()

    def follow(self) -> None:
        """Return when the pool has stayed healthy for a while. Raises DeadEnd."""
        self._earlier, self._refused = len(self.accepted), set()
        began = since = time.monotonic()
        shown: object = None
        observed: object = None
        while (now := time.monotonic()) < min(since + PATIENCE_S, began + TOTAL_S):
            time.sleep(POLL_S)
            if (health := self._console.health()) is None:
                continue
            commands = [each for text in advice_in(health) for each in commands_in(text)]
            codes = sorted(f["code"] for f in health["findings"] if f["severity"] != "info")
            if (state := (codes, commands, is_well(health))) != shown:
                shown, since = state, now
            if now < since + STEADY_S:
                continue
            if is_well(health):
                return
            acted_at = time.monotonic()
            if observed != shown:
                self._observe(health)
                observed = shown
                since += time.monotonic() - acted_at
                continue  # That took time, so the advice may have changed.
            # Health asks to start a heal again only if it makes no progress.
            due = (c for c in commands if not c.startswith("volume heal") or now > since + HEAL_S)
            if any(map(self._try, due)):
                since = time.monotonic()
            else:  # A command can wait long before it fails, and health may have new advice by then.
                since += time.monotonic() - acted_at
        raise DeadEnd(f"no advice is left to follow in {shown}")

    def _try(self, printed: str, depth: int = 0) -> bool:
        """Type a command unless that is a repetition. Return whether anything has changed."""
        command = self._console.filled(printed)
        if _PLACEHOLDER.search(command) or command in (
            *self.accepted[self._earlier :],
            *self._refused,
        ):
            return False
        done = self._console.type(shlex.split(command))
        if not done.returncode:
            self.accepted.append(command)
            self._refused.clear()
            return True
        self._refused.add(command)
        hint = done.stderr
        if re.search(r"add `?force", hint) and not command.endswith(" force"):
            return self._try(f"{command} force", depth)
        if depth == DEPTH_MAX or not any(self._try(c, depth + 1) for c in commands_in(hint)):
            return False
        self._try(command, depth + 1)
        return True
