"""Combines the reports of GlusterFS's processes when many of one kind arrive for one volume.

The first few of a minute are stored as they are, because health reads their files. The others
become one event with a count.
"""

from collections import Counter

from msgspec.structs import replace

from gd2raft.core import events
from gd2raft.core.monitoring.events.gluster_events import WINDOW_S, Taken

SINGLE_MAX = 10
"""The number of reports with one name and one volume that are stored singly in each window."""


class ReportBursts:
    def __init__(self) -> None:
        self._window = 0
        self._seen: set[str] = set()
        self._counts = Counter[tuple[str, str]]()
        self._held: dict[tuple[str, str], list[Taken]] = {}
        self._unnamed = Counter[tuple[str, str]]()

    def admits(self, taken: Taken, volume: str) -> bool:
        """Return whether to store a report now. Otherwise it is a repetition, or it is held.

        `volume` must be empty unless the volume exists, because a sender can invent any name.
        """
        if (window := int(taken.event.at) // WINDOW_S) != self._window:
            self._window = window
            self._seen.clear()
            self._counts.clear()
        if taken.key in self._seen:
            return False
        self._seen.add(taken.key)
        kind = (taken.event.name, volume)
        self._counts[kind] += 1
        if self._counts[kind] <= SINGLE_MAX:
            return True
        if len(held := self._held.setdefault(kind, [])) < events.NAMED:
            held.append(taken)
        else:
            self._unnamed[kind] += 1
        return False

    def combined(self) -> list[Taken]:
        """Return one event for the held reports of each kind, and forget them."""
        found = []
        for kind, held in self._held.items():
            event = events.merged([each.event for each in held])
            count = event.count + self._unnamed[kind]
            found.append(Taken(f"{held[0].key}.combined", replace(event, count=count)))
        self._held.clear()
        self._unnamed.clear()
        return found
