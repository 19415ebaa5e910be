"""Relates findings to each other and to volumes, so that every client shows the same picture.

One fault usually produces several findings. `root_causes` finds the one that the administrator
must act on, and `volume_states` summarizes the findings of each volume in one word.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from gd2raft.core.findings import About, Code, Finding, Serving, catalog

_Place = tuple[str, ...]
_Explaining = dict[Code, dict[_Place, Finding]]
"""The possible causes by code, and by the place whose findings they can explain."""


class VolumeHealth(NamedTuple):
    """A started volume's state. `remark` names a lesser problem of a volume that serves fully."""

    state: Serving = Serving.FULLY
    remark: str = ""


def root_causes(found: Sequence[Finding]) -> dict[Finding, Finding]:
    """Map each finding that follows from another one to the first finding of that chain."""
    named = {(finding.code, finding.caused_by) for finding in found}
    possible_causes = {cause for code, more in named for cause in (*code.caused_by, *more)}
    explaining: _Explaining = {}
    for finding in found:
        if finding.code not in possible_causes:
            continue
        by_place = explaining.setdefault(finding.code, {})
        for place in _explains(finding):
            by_place.setdefault(place, finding)
    direct = {}
    for finding in found:
        if cause := _direct_cause(finding, explaining):
            direct[finding] = cause
    # Thousands of findings can share a cause, so each chain is followed once.
    root_of_cause = {cause: _follow(cause, direct) for cause in set(direct.values())}
    roots = {}
    for finding, cause in direct.items():
        if root := root_of_cause[cause]:
            roots[finding] = root
    return roots


def _direct_cause(effect: Finding, explaining: _Explaining) -> Finding | None:
    for code in (*effect.caused_by, *effect.code.caused_by):
        if code not in explaining:
            continue
        for place in _places(effect):
            if cause := explaining[code].get(place):
                return cause
    return None


def _follow(finding: Finding, direct: dict[Finding, Finding]) -> Finding | None:
    """Return the start of a chain of causes, or None if an extension's codes form a cycle."""
    for _ in catalog():
        if finding not in direct:
            return finding
        finding = direct[finding]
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


def _places(effect: Finding) -> Iterator[_Place]:
    """Yield the places at which the cause of `effect` may be, the nearest first."""
    if device := dict(effect.names).get("DEVICE"):
        yield "device", device
    if effect.about is About.BRICK:
        yield "brick", effect.name
        yield "bricks on", effect.peer_id, effect.volume
        yield "bricks on", effect.peer_id
        yield "bricks of", effect.volume
    elif effect.about is About.VOLUME:
        yield "volume", effect.volume
    elif effect.peer_id:
        yield "peer", effect.peer_id
    yield ("pool",)


def volume_states(found: Iterable[Finding]) -> dict[str, VolumeHealth]:
    """Return the state of each volume that has a problem. Muted findings count too."""
    states: dict[str, VolumeHealth] = {}
    worst_first = list(Serving)
    for finding in found:
        code = finding.code
        if code.state is Serving.FULLY and not code.remark:
            continue
        state = VolumeHealth(code.state, code.remark if code.state is Serving.FULLY else "")
        for name in finding.affected_volumes:
            known = states.get(name)
            if known is None or worst_first.index(state.state) < worst_first.index(known.state):
                states[name] = state
    return states
