"""The daemon's implementation of `FeatureContext` (gd2raft/feature_context.py)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from gd2raft.core import model
from gd2raft.core.plan import Request
from gd2raft.daemon.volume_queries import VolumeQueries
from gd2raft.peers.pool_membership import PoolMembership
from gd2raft.process import ProcessManager
from gd2raft.process.mount import MountPlace
from gd2raft.rest.backend import Answered
from gd2raft.store.interface import Store


class DaemonFeatureContext:
    def __init__(
        self,
        pool: PoolMembership,
        queries: VolumeQueries,
        *,
        processes: ProcessManager,
        mounts: MountPlace,
        state_dir: Path,
    ) -> None:
        self.processes = processes
        self.mounts = mounts
        self.state_dir = state_dir
        self._pool = pool
        self._queries = queries

    @property
    def peer_id(self) -> str:
        return self._pool.peer_id

    @property
    def store(self) -> Store:
        return self._pool.store

    @property
    def current(self) -> bool:
        return self._pool.current

    def view(self) -> model.View:
        return self._pool.view()

    def online(self) -> frozenset[str]:
        return self._pool.online()

    def leads(self) -> bool:
        return self._pool.leads()

    def address_of(self, peer_id: str) -> str:
        return self._pool.address_of(peer_id)

    async def run_command(self, command: str, request: Request, timeout_s: float) -> None:
        await self._pool.run(command, request, timeout_s)

    async def query_peers(
        self,
        volume: model.Volume,
        query: str,
        arguments: Mapping[str, Any],
        *,
        peers: Sequence[str],
        timeout_s: float,
    ) -> Mapping[str, Answered]:
        return await self._queries.ask(volume, query, arguments, peers=peers, timeout_s=timeout_s)
