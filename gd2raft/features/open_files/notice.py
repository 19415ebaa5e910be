"""Stores the files that are open on this peer's bricks when a volume's client graph changes.

It watches the state and not the commands, so it also notices a peer that reports a new address.
"""

from __future__ import annotations

import functools
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.kv import Event
from gd2raft.core.pool import feature_levels
from gd2raft.core.unknown import Incomplete, at_least
from gd2raft.core.volumes.open_files import FILES_MAX, OpenFiles, merged
from gd2raft.extension.controller import Key, KeyedController
from gd2raft.feature_context import FeatureContext
from gd2raft.features.open_files import changes
from gd2raft.features.open_files.release import Release
from gd2raft.gluster import client_graph
from gd2raft.gluster.evidence import open_files

RETRY_S = 1.0


class _Graph(NamedTuple):
    volume: model.Volume
    hosts: tuple[str, ...]
    topology: int


class _Found(NamedTuple):
    """`gfids` also has the files that do not fit into `named`. It is None if they are unknown."""

    named: OpenFiles
    gfids: set[str] | None


class Notice:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._graphs: dict[str, _Graph] = {}
        self._unsaved: dict[str, _Found] = {}

    async def reconcile(self, name: str) -> float | None:
        view = self._context.view()
        volume = view.volume(name)
        if volume and self._has_switched(volume) and feature_levels.enabled(view, "open-files"):
            await self._collect(volume)
        if (found := self._unsaved.get(name)) is not None:
            if not await changes.update(self._context, name, functools.partial(self._add, found)):
                return RETRY_S
            del self._unsaved[name]
        return None

    def forget(self, name: str) -> None:
        self._graphs.pop(name, None)
        self._unsaved.pop(name, None)

    def _has_switched(self, volume: model.Volume) -> bool:
        """Return whether the volume's graph has changed since the last call."""
        view, old = self._context.view(), self._graphs.get(volume.name)
        hosts = client_graph.hosts(view, volume)
        if old is not None and (old.volume, old.hosts) == (volume, hosts):
            return False
        new = self._graphs[volume.name] = _Graph(volume, hosts, client_graph.topology(view, volume))
        return old is not None and old.topology != new.topology

    async def _collect(self, volume: model.Volume) -> None:
        looked = await open_files.look(self._context, volume)
        uses, is_complete = at_least(looked), not isinstance(looked, Incomplete)
        named = await open_files.named(self._context, volume, uses)
        beyond = (list(use.descriptors)[FILES_MAX:] for use in uses if use.connections)
        if (gfids := set(named.files).union(*beyond)) or not is_complete:
            self._context.instance(Release).begin(volume.name, uses, gfids, is_complete)
            if (earlier := self._unsaved.get(volume.name)) is not None:
                named = merged([earlier.named, named])
            self._unsaved[volume.name] = _Found(named, gfids if is_complete else None)

    def _add(self, found: _Found, known: OpenFiles) -> OpenFiles:
        files = merged([known, found.named])
        has_all = found.gfids is not None and found.gfids <= files.files.keys()
        return files if has_all else files.with_others(self._context.peer_id)


def _keys(context: FeatureContext, name: str) -> list[Key]:
    view = context.view()
    volume = view.volume(name) if name in view.bricks_of(context.peer_id).volumes else None
    return [Key(name)] if volume and volume.state is model.VolumeState.STARTED else []


def _started(context: FeatureContext) -> list[str]:
    return [volume.name for volume in context.started_volumes()]


def _volumes_of(context: FeatureContext, event: Event) -> list[str]:
    if event.key.startswith(model.VOLUMES):
        return [event.key.removeprefix(model.VOLUMES)]
    return _started(context) if context.view().brick_claims(context.peer_id) else []


CONTROLLER = KeyedController(
    name="detection of new client graphs",
    keys=_keys,
    reconcile=lambda context, key: context.instance(Notice).reconcile(key.subject),
    watches=(model.PEERS,),
    watches_own_volumes=True,
    subjects=_started,
    subjects_of=_volumes_of,
    forget=lambda context, key: context.instance(Notice).forget(key.subject),
)
