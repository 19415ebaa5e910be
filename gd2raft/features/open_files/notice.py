"""Stores the files that are open on this peer's bricks when a volume's client graph changes.

It watches the state and not the commands, so it also notices a peer that reports a new address.
"""

from __future__ import annotations

import asyncio
import functools
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.kv import Event
from gd2raft.core.pool import feature_levels
from gd2raft.core.volumes.open_files import OpenFiles, merged
from gd2raft.extension.controller import Controller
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


class Notice:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._graphs: dict[str, _Graph] = {}
        self._peers: object = None  # The guard key of the peers when `_graphs` was made.
        self._unsaved: dict[str, OpenFiles] = {}

    async def reconcile(self) -> float | None:
        switched = await self._switched()
        if feature_levels.enabled(self._context.view(), "open-files"):
            await asyncio.gather(*map(self._collect, switched))
        for name, found in list(self._unsaved.items()):
            if await changes.update(self._context, name, functools.partial(_add, found)):
                del self._unsaved[name]
        return RETRY_S if self._unsaved else None

    async def _switched(self) -> list[model.Volume]:
        """Return the volumes whose graph has changed since the last call."""
        view, old, new = self._context.view(), self._graphs, dict[str, _Graph]()
        peers = view.reader.get(model.PEERS.rstrip("/"))
        for volume in self._context.started_volumes():
            known = old.get(volume.name)
            same = known is not None and (known.volume is volume or known.volume == volume)
            if (
                known
                and same
                and (peers == self._peers or known.hosts == client_graph.hosts(view, volume))
            ):
                new[volume.name] = known
                continue
            hosts, topology = client_graph.hosts(view, volume), client_graph.topology(view, volume)
            new[volume.name] = _Graph(volume, hosts, topology)
            await asyncio.sleep(0)  # A peer may have thousands of volumes.
        self._graphs, self._peers = new, peers
        return [
            now.volume for name, now in new.items() if old.get(name, now).topology != now.topology
        ]

    async def _collect(self, volume: model.Volume) -> None:
        uses = await open_files.look(self._context, volume)
        found = await open_files.named(self._context, volume, uses)
        if found.files:
            self._context.instance(Release).begin(volume.name, uses, found)
            self._unsaved[volume.name] = _add(found, self._unsaved.get(volume.name, found))


def _add(found: OpenFiles, known: OpenFiles) -> OpenFiles:
    return merged([known, found])


def _is_relevant(context: FeatureContext, event: Event) -> bool:
    return event.key.startswith(model.VOLUMES) or bool(context.view().brick_claims(context.peer_id))


CONTROLLER = Controller(
    name="detection of new client graphs",
    reconcile=lambda context: context.instance(Notice).reconcile(),
    watches=(model.PEERS,),
    watches_own_volumes=True,
    is_relevant=_is_relevant,
)
