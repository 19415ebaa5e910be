"""Lets a feature tell `ok-to-stop` and maintenance that it cannot spare some peers."""

from collections.abc import Callable, Iterable, Iterator, Set
from typing import NamedTuple

from gd2raft.core import model


class Duty(NamedTuple):
    """Work that no other peer can take over. Accepting an outage of `volume` waives it."""

    what: str
    do: str
    volume: str
    waiting_helps: bool = False


DutySource = Callable[[model.View, Set[str], Set[str]], Iterable[Duty]]
"""A pure function of the state, the ids of the peers that stop, and those that stay in service."""

_SOURCES: list[DutySource] = []


def register(sources: Iterable[DutySource]) -> None:
    """Add the sources while the daemon starts."""
    _SOURCES.extend(source for source in sources if source not in _SOURCES)


def of_peers(view: model.View, stopping: Set[str], staying: Set[str]) -> Iterator[Duty]:
    for source in _SOURCES:
        yield from source(view, stopping, staying)
