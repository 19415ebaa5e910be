"""Relates findings to each other and to volumes, so that every client shows the same picture.

One fault usually produces several findings. `root_causes` finds the one that the administrator
must act on, and `volume_states` summarizes the findings of each volume in one word.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from gd2raft.core.findings import About, Finding, Serving, catalog

_Place = tuple[str, ...]


class VolumeHealth(NamedTuple):
    """A started volume's state. `remark` names a lesser problem of a volume that serves fully."""

    state: Serving = Serving.FULLY
    remark: str = ""


def root_causes(found: Sequence[Finding]) -> dict[Finding, Finding]:
    """Map each finding that follows from another one to the first finding of that chain."""
    explaining: dict[tuple[str, _Place], Finding] = {}
    for finding in found:
        for place in _explains(finding):
            explaining.setdefault((finding.code, place), finding)
    direct = {}
    for finding in found:
        codes = (*finding.caused_by, *catalog()[finding.code].caused_by)
        wanted = ((code, place) for code in codes for place in _places(finding))
        if cause := next(filter(None, map(explaining.get, wanted)), None):
            direct[finding] = cause
    roots = {finding: _follow(finding, direct) for finding in direct}
    return {finding: root for finding, root in roots.items() if root not in direct}


def _follow(finding: Finding, direct: dict[Finding, Finding]) -> Finding:
    """Follow a chain of causes. It is bounded, because an extension's codes may form a cycle."""
    for _ in catalog():
        if finding not in direct:
            break
        finding = direct[finding]
    return finding


def _explains(cause: Finding) -> Iterator[_Place]:
    """Yield the places whose findings `cause` can explain."""
    yield from (("volume", name) for name in cause.affected_volumes)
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
        code = catalog()[finding.code]
        if code.state is Serving.FULLY and not code.remark:
            continue
        state = VolumeHealth(code.state, code.remark if code.state is Serving.FULLY else "")
        for name in finding.affected_volumes:
            known = states.get(name)
            if known is None or worst_first.index(state.state) < worst_first.index(known.state):
                states[name] = state
    return states
