"""Tells whether a change of the state gives a volume's clients a new graph."""

from collections.abc import Iterator
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.guards.effects import NewGraph
from gd2raft.core.plan import Plan
from gd2raft.core.transactions.simulation import view_after
from gd2raft.core.volumes import stale_layouts
from gd2raft.gluster.volgen_input import Describer
from gd2volgen.graph import client_topology


class Graph(NamedTuple):
    """A volume's client graph at one time."""

    volume: model.Volume
    hosts: tuple[str, ...]
    topology: int


def current(view: model.View, volume: model.Volume, known: Graph | None) -> Graph:
    """Return the volume's graph. It is not generated again if `known` still describes it."""
    inputs = volume, hosts(view, volume)
    return known if known and known[:2] == inputs else Graph(*inputs, topology(view, volume))


def topology(view: model.View, volume: model.Volume) -> int:
    """Return a hash, valid in this process, that changes when clients must build a new graph."""
    return hash(client_topology(Describer(view, view.here, "/").describe(volume)))


def hosts(view: model.View, volume: model.Volume) -> tuple[str, ...]:
    """Return the hosts that clients connect to. Only these and the volume decide the topology."""
    thin = filter(None, (subvol.thin_arbiter for subvol in volume.subvols))
    return (
        *map(view.brick_host, volume.bricks()),
        *(view.advertised_host(arbiter.peer_id, arbiter.host) for arbiter in thin),
    )


def new_graphs(view: model.View, plan: Plan) -> list[NewGraph]:
    """Carry the plan out on a copy of the state, and compare the volumes before and after."""
    if not (volumes := list(concerned(view, plan))):
        return []
    keys = _changed_keys(plan)
    later = view_after(view, plan)
    found = (
        _compare(view, later, volume, model.volume_key(volume.name) in keys) for volume in volumes
    )
    return [effect for effect in found if effect is not None]


def _changed_keys(plan: Plan) -> set[str]:
    return {change.key for change in (*plan.claims, *plan.changes, *plan.last)}


def concerned(view: model.View, plan: Plan) -> Iterator[model.Volume]:
    """Yield the started volumes that the plan changes, or that use a known peer that changes."""
    keys = _changed_keys(plan)
    names = {key.removeprefix(model.VOLUMES) for key in keys if key.startswith(model.VOLUMES)}
    known = (key for key in keys if key.startswith(model.PEERS) and view.reader.get(key))
    peers = {key.removeprefix(model.PEERS) for key in known}
    for volume in view.volumes() if peers else ():
        arbiters = (subvol.thin_arbiter.peer_id for subvol in volume.subvols if subvol.thin_arbiter)
        if not peers.isdisjoint((*volume.peer_ids(), *arbiters)):
            names.add(volume.name)
    return filter(_is_started, filter(None, map(view.volume, sorted(names))))


def _compare(
    view: model.View, later: model.View, before: model.Volume, is_written: bool
) -> NewGraph | None:
    after = later.volume(before.name) if is_written else before
    if after is None or not _is_started(after):
        return None
    if after == before and hosts(view, before) == hosts(later, after):
        return None
    if topology(view, before) == topology(later, after):
        starts_job = bool(after.job) and after.job != before.job
        return NewGraph(before, after) if starts_job and stale_layouts.get_new_graph(view) else None
    places = {b.id: (b.peer_id, view.brick_host(b)) for b in before.bricks()}
    now = {b.id: (b.peer_id, later.brick_host(b)) for b in after.bricks()}
    moved = frozenset(key for key, place in now.items() if places.get(key, place) != place)
    return NewGraph(before, after, moved)


def _is_started(volume: model.Volume) -> bool:
    return volume.state is model.VolumeState.STARTED
