"""Dispatches a batch of state changes to the listeners that it concerns.

Each change is classified once, not once per listener, which matters in a large pool.
"""

import functools
from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.copies import refills
from gd2raft.core.kv import Event
from gd2raft.core.security import secret_rotation, volume_authority
from gd2raft.core.volumes import jobs


class Changes:
    """A batch of changes to the state.

    >>> changes = Changes([Event(7, "volumes/one", b"x"), Event(7, "txn/1", None), Event(8, "options/global", b"y")])
    >>> [event.key for event in changes.under("volumes/", "options/global")]
    ['volumes/one', 'options/global']
    >>> changes.under("options/groups/"), bool(changes.under("txn/"))
    ([], True)
    """

    def __init__(self, events: Sequence[Event]) -> None:
        self.events = events
        self._by_kind: dict[str, list[Event]] = {}
        for event in events:
            self._by_kind.setdefault(event.key.partition("/")[0], []).append(event)
        self.kinds = set(self._by_kind)
        """The first path segments of the changed keys."""

    def under(self, *prefixes: str) -> list[Event]:
        """Return, in order, the events whose key starts with one of the prefixes.

        Each prefix must include at least the whole first segment of a key.
        """
        kinds = _kinds(prefixes).intersection(self.kinds)
        if not kinds:
            return []
        events = self.events if len(kinds) > 1 else self._by_kind[next(iter(kinds))]
        return [event for event in events if event.key.startswith(prefixes)]


@functools.cache
def _kinds(prefixes: tuple[str, ...]) -> frozenset[str]:
    """Return the first segments of the prefixes. Listeners use only a few, so they are cached."""
    return frozenset(prefix.partition("/")[0] for prefix in prefixes)


class Listener(NamedTuple):
    """A callback for changes under some prefixes.

    It is called with the matching events, or with None if anything may have changed.
    """

    listen: Callable[[Sequence[Event] | None], object]
    about: tuple[str, ...]
    kinds: frozenset[str]

    @classmethod
    def of(cls, listen: Callable[[Sequence[Event] | None], object], *about: str) -> Listener:
        return cls(listen, about, _kinds(about))


def tell(listeners: Iterable[Listener], changes: Changes | None) -> None:
    """Call the listeners that the changes concern, in order."""
    for listen, about, kinds in listeners:
        if changes is None:
            listen(None)
        elif not kinds.isdisjoint(changes.kinds) and (events := changes.under(*about)):
            listen(events)


class Listeners:
    """Listeners by the kinds of key that they watch.

    Every peer runs `tell` for every change, so its cost must not grow with the number of features.
    """

    def __init__(self, listeners: Iterable[Listener]) -> None:
        self._all = tuple(listeners)
        self._positions: dict[str, list[int]] = {}
        for position, listener in enumerate(self._all):
            for kind in listener.kinds:
                self._positions.setdefault(kind, []).append(position)

    def tell(self, changes: Changes | None) -> None:
        if changes is None:
            tell(self._all, None)
        else:
            found = {at for kind in changes.kinds for at in self._positions.get(kind, ())}
            tell([self._all[at] for at in sorted(found)], changes)


class OwnVolumes:
    """Passes on the changes of volumes that have a brick on this peer, or have just lost it.

    In a large pool, a volume concerns very few peers. The others decide that once per change.
    """

    def __init__(
        self,
        names: Callable[[], frozenset[str]],
        listeners: Iterable[Callable[[Sequence[Event] | None], object]],
    ) -> None:
        self._names = names
        self._listeners = tuple(listeners)
        self._before: frozenset[str] = frozenset()

    def on_events(self, events: Sequence[Event] | None) -> None:
        before, self._before = self._before, self._names()
        if events is not None:
            events = [
                event
                for event in events
                if (name := event.key[len(model.VOLUMES) :]) in before or name in self._before
            ]
        if events is None or events:
            for listen in self._listeners:
                listen(events)


def volumes_in(changes: Changes, view: Callable[[], model.View]) -> set[str] | None:
    """Return the names of the volumes that the changes affect, or None if any could be affected."""
    pool_wide = (model.CLUSTER, model.GLOBAL_OPTIONS, model.PEERS)  # Volfiles follow the level.
    if changes.under(*pool_wide, secret_rotation.CHANGES, volume_authority.KEY):
        return None
    names = {e.key[len(model.VOLUMES) :] for e in changes.under(model.VOLUMES)}
    names |= {e.key[len(refills.PROGRESS) :] for e in changes.under(refills.PROGRESS)}
    if changed := changes.under(jobs.JOBS):
        found = [jobs.find(view(), event.key[len(jobs.JOBS) :]) for event in changed]
        names |= {job.volume for job in found if job is not None}
    return names
