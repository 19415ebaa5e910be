"""Relates findings to each other and to volumes, so that every client shows the same picture.

One fault usually produces several findings. `root_causes` finds the one that the administrator
must act on, and `volume_states` summarizes the findings of each volume in one word.
"""

import itertools
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from gd2raft.core.findings import About, Code, Finding, Serving, catalog

_WORST_FIRST = tuple(Serving)
_Place = tuple[str, ...]
_Explaining = dict[Code, dict[_Place, int]]
"""The positions of the possible causes by code, and by the place whose findings they can explain."""


class VolumeHealth(NamedTuple):
    """A started volume's state. `remark` names a lesser problem of a volume that serves fully."""

    state: Serving = Serving.FULLY
    remark: str = ""


def root_causes(found: Sequence[Finding]) -> dict[Finding, Finding]:
    """Map each finding that follows from another one to the first finding of that chain.

    It works with positions in `found`, because hashing thousands of findings is slow.
    """
    kinds = {(finding.code, finding.caused_by) for finding in found}
    present = {code for code, _ in kinds}
    causes_of = {
        (code, more): [cause for cause in (*more, *code.caused_by) if cause in present]
        for code, more in kinds
    }
    explaining: _Explaining = {code: {} for codes in causes_of.values() for code in codes}
    for position, finding in enumerate(found):
        if (by_place := explaining.get(finding.code)) is not None:
            for place in _explains(finding):
                by_place.setdefault(place, position)
    direct = {}
    for position, finding in enumerate(found):
        codes = causes_of[finding.code, finding.caused_by]
        if codes and (cause := _direct_cause(finding, codes, explaining)) is not None:
            direct[position] = cause
    # Thousands of findings can share a cause, so each chain is followed once.
    root_of_cause = {cause: _follow(cause, direct) for cause in set(direct.values())}
    roots = {}
    for position, cause in direct.items():
        if (root := root_of_cause[cause]) is not None:
            roots[found[position]] = found[root]
    return roots


def _direct_cause(effect: Finding, codes: Sequence[Code], explaining: _Explaining) -> int | None:
    places = _places(effect)
    for code in codes:
        by_place = explaining[code]
        for place in places:
            if place in by_place:
                return by_place[place]
    return None


def _follow(position: int, direct: dict[int, int]) -> int | None:
    """Return the start of a chain of causes, or None if an extension's codes form a cycle."""
    for _ in catalog():
        if position not in direct:
            return position
        position = direct[position]
    return None


def _explains(cause: Finding) -> Iterator[_Place]:
    """Yield the places whose findings `cause` can explain."""
    for name in cause.affected_volumes:
        yield "volume", name
    if cause.about is About.POOL:
        yield ("pool",)
    elif cause.about is About.ZONE:
        yield from (("peer", peer_id) for peer_id in cause.peers)
    elif cause.about is About.BRICK:
        yield "brick", cause.name
    elif cause.about is About.VOLUME:
        yield "bricks of", cause.volume
    elif cause.about is About.PEER and cause.volumes:
        yield from (("bricks on", cause.peer_id, name) for name in cause.volumes)
        yield "peer", cause.peer_id
    elif cause.about in (About.PEER, About.DEVICE):
        yield from (("bricks on", cause.peer_id), ("peer", cause.peer_id))
    if cause.about is About.DEVICE:
        yield "device", cause.name  # Another peer may have found its disk.


def _places(effect: Finding) -> list[_Place]:
    """Return the places at which the cause of `effect` may be, the nearest first."""
    places: list[_Place] = []
    if effect.names and (device := dict(effect.names).get("DEVICE")):
        places.append(("device", device))
    if effect.about is About.BRICK:
        places += [
            ("brick", effect.name),
            ("bricks on", effect.peer_id, effect.volume),
            ("bricks on", effect.peer_id),
            ("bricks of", effect.volume),
        ]
    elif effect.about is About.VOLUME:
        places.append(("volume", effect.volume))
    elif effect.peer_id:
        places.append(("peer", effect.peer_id))
    places.append(("pool",))
    return places


def volume_states(found: Iterable[Finding]) -> dict[str, VolumeHealth]:
    """Return the state of each volume that has a problem. Muted findings count too."""
    states: dict[str, VolumeHealth] = {}
    ranks: dict[str, int] = {}
    for code, same in itertools.groupby(found, lambda finding: finding.code):
        if code.state is Serving.FULLY and not code.remark:
            continue
        state = VolumeHealth(code.state, code.remark if code.state is Serving.FULLY else "")
        rank = _WORST_FIRST.index(code.state)
        for finding in same:
            for name in finding.affected_volumes:
                if name not in ranks or rank < ranks[name]:
                    states[name] = state
                    ranks[name] = rank
    return states
