"""Examines a volume again only when something that its last examination read has changed.

A check passes a function to `for_each`. That function sees the state and the observations only
through a `VolumeView`, which records every read with its result. A later call repeats the distinct
reads, which is far quicker than the examinations, and keeps the results whose reads are unchanged.
No check therefore has to declare what it depends on.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from typing import Any

import msgspec

from gd2raft.core import model
from gd2raft.core.kv import Versioned
from gd2raft.core.monitoring.conditions import Condition
from gd2raft.core.monitoring.observations import BrickObservation, ObservedView

type _Lookup[K, V] = Callable[[ObservedView, K], V]
_Items = list[tuple[str, Versioned]]


class _Reads:
    """The result of each distinct read, by the function that made it and its argument."""

    def __init__(self) -> None:
        self._results: dict[_Lookup[Any, Any], dict[Hashable, object]] = {}

    def note(self, lookup: _Lookup[Any, Any], argument: Hashable, result: object) -> None:
        self._results.setdefault(lookup, {})[argument] = result

    def take_outdated(self, view: ObservedView) -> set[Hashable]:
        """Forget the reads that have another result now, and return their arguments."""
        outdated: set[Hashable] = set()
        for lookup, results in self._results.items():
            changed = [each for each, result in results.items() if lookup(view, each) != result]
            for argument in changed:
                del results[argument]
            outdated.update(changed)
        return outdated

    def keep_only(self, arguments: set[Hashable]) -> None:
        for results in self._results.values():
            for argument in results.keys() - arguments:
                del results[argument]


class _Recorder:
    """Reads the state and the observations. `arguments` has those of the current examination."""

    def __init__(self, view: ObservedView, reads: _Reads) -> None:
        self.view = view
        self._reads = reads
        self.arguments: set[Hashable] = set()
        self.is_complete = True

    def read[K: Hashable, V](self, lookup: _Lookup[K, V], argument: K) -> V:
        result = lookup(self.view, argument)
        self._reads.note(lookup, argument, result)
        self.arguments.add(argument)
        return result

    def get(self, key: str) -> Versioned | None:
        return self.read(_item, key)

    def list(self, prefix: str, *, after: str = "", limit: int | None = None) -> _Items:
        return self.read(_items, (prefix, after, limit))[:]


def _item(view: ObservedView, key: str) -> Versioned | None:
    return view.reader.get(key)


def _items(view: ObservedView, wanted: tuple[str, str, int | None]) -> _Items:
    prefix, after, limit = wanted
    return view.reader.list(prefix, after=after, limit=limit)


class VolumeView(model.View):
    """The state and the observations, as the examination of one volume reads them."""

    def __init__(self, recorder: _Recorder) -> None:
        super().__init__(recorder, recorder.view.cache, here=recorder.view.here)
        self._recorder = recorder

    def is_online(self, peer_id: str) -> bool:
        return self._recorder.read(ObservedView.is_online, peer_id)

    def observation(self, brick: model.Brick) -> BrickObservation:
        return self._recorder.read(ObservedView.observation, brick.id)

    def conditions_of(self, volume: model.Volume) -> Sequence[tuple[str, Condition]]:
        return self._recorder.read(ObservedView.conditions_of, volume.name)

    def whole_pool(self) -> ObservedView:
        """Return all observations, for a rare finding. The volume is then examined on every call."""
        self._recorder.is_complete = False
        return self._recorder.view


class _Result[T](msgspec.Struct, frozen=True, gc=False):
    volume: model.Volume
    found: tuple[T, ...]
    arguments: tuple[Hashable, ...]


def for_each[T](
    view: ObservedView,
    examine: Callable[[VolumeView, model.Volume], Iterable[T]],
    volumes: Iterable[model.Volume],
) -> Iterator[T]:
    """Yield what `examine` finds in each volume. It must be a pure function at module level."""
    key = f"results of {examine.__module__}.{examine.__qualname__}"
    # The results leave the cache meanwhile, so an exception cannot leave them half updated.
    reads, earlier = view.cache.pop(key, (0, (_Reads(), {})))[1]
    outdated = reads.take_outdated(view)
    recorder = _Recorder(view, reads)
    recording_view = VolumeView(recorder)
    results: dict[str, _Result[T]] = {}
    for volume in volumes:
        result = earlier.pop(volume.name, None)
        recorder.is_complete = True
        if result is None or result.volume != volume or not outdated.isdisjoint(result.arguments):
            recorder.arguments = set()
            found = tuple(examine(recording_view, volume))
            result = _Result(volume, found, tuple(recorder.arguments))
        if recorder.is_complete:
            results[volume.name] = result
        yield from result.found
    if earlier:  # Some volumes are gone, and their reads would otherwise be repeated forever.
        reads.keep_only({each for result in results.values() for each in result.arguments})
    view.cache[key] = (0, (reads, results))
