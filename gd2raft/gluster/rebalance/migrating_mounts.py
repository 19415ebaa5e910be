"""Serves the options that mounts need during a job, and takes them back while a peer is offline."""

import asyncio
from collections.abc import Callable

from gd2raft.core import model
from gd2raft.core.volumes import jobs
from gd2raft.membership import Membership

LOOK_S = 1.0
"""A paused job continues five seconds after a peer's return, and mounts must be ready by then."""


class MigratingMounts:
    """`refresh` sends the mounts of a volume their volfile again."""

    def __init__(self, membership: Membership, refresh: Callable[[str], None]) -> None:
        self._membership, self._refresh = membership, refresh
        # By volume in preparation: each set of online peers for which a volfile was served.
        self._served: dict[str, set[frozenset[str]]] = {}

    def for_mount(self, volume: model.Volume) -> model.Volume:
        online = self._membership.online()
        if self._is_in_preparation(volume.name):
            if volume.name not in self._served:
                asyncio.get_running_loop().call_later(LOOK_S, self._look, volume.name)
            self._served.setdefault(volume.name, set()).add(online)
        return jobs.for_clients(self._membership.view(), volume, online)

    def _is_in_preparation(self, name: str) -> bool:
        view = self._membership.view()
        job = jobs.of_volume(view, volume) if (volume := view.volume(name)) else None
        return bool(job and jobs.preparer(view, job))

    def _look(self, name: str) -> None:
        """Poll, because only the leader gets an event when a peer goes offline or returns."""
        if self._is_in_preparation(name) and self._served[name] == {self._membership.online()}:
            asyncio.get_running_loop().call_later(LOOK_S, self._look, name)
        else:
            del self._served[name]
            self._refresh(name)
