"""Serves `lazy-open off` in the graph that a switch delivers, and takes it back afterwards."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass

from gd2raft.core import model
from gd2raft.core.volumes import open_files
from gd2raft.gluster import client_graph
from gd2raft.membership import Membership
from gd2raft.tasks import loop_time

LOOK_S = 2.0


@dataclass
class _Served:
    """The ids of connections rise, so those up to `switched` had an earlier graph."""

    graph: client_graph.Graph
    newest: int = 0
    switched: int = 0
    until: float = 0.0
    is_watched: bool = False


class SwitchingMounts:
    """`refresh` sends the mounts of a volume their volfile again."""

    def __init__(self, membership: Membership, refresh: Callable[[str], None]) -> None:
        self._membership, self._refresh = membership, refresh
        self._served: dict[str, _Served] = {}

    def for_mount(self, volume: model.Volume, connection_id: int) -> model.Volume:
        view, name = self._membership.view(), volume.name
        if name not in self._served:
            self._served = {key: each for key, each in self._served.items() if view.volume(key)}
            self._served[name] = _Served(client_graph.current(view, volume, None))
        served = self._served[name]
        graph = client_graph.current(view, volume, served.graph)
        if graph.topology != served.graph.topology:
            served.switched, served.until = served.newest, loop_time() + open_files.SWITCH_S
        served.graph, served.newest = graph, max(served.newest, connection_id)
        switching = connection_id <= served.switched and loop_time() < served.until
        if not served.is_watched and (switching or open_files.is_endangered(view, name)):
            self._watch(name, served)
        return open_files.for_clients(view, volume, switching=switching)

    def _watch(self, name: str, served: _Served) -> None:
        view = self._membership.view()
        served.is_watched = loop_time() < served.until or open_files.is_endangered(view, name)
        if served.is_watched:
            asyncio.get_running_loop().call_later(LOOK_S, self._watch, name, served)
        else:
            self._refresh(name)
