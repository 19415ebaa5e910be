"""The daemon's implementation of `FeatureContext` (gd2raft/feature_context.py)."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, cast

from gd2raft.core import model
from gd2raft.core.guards.consent import NONE, Consent
from gd2raft.core.kv import Expect
from gd2raft.core.plan import Request
from gd2raft.core.pool.links import Faults as LinkFaults
from gd2raft.core.volumes.volume_services import VolumeService
from gd2raft.daemon.admission.intake import Intake
from gd2raft.daemon.volume_queries import VolumeQueries
from gd2raft.feature_context import FeatureContext, Operation
from gd2raft.gluster.diagnostics.query import QueryFailed
from gd2raft.gluster.reconciler import Reconciler
from gd2raft.peers.links.knowledge import Links
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.process import ProcessManager
from gd2raft.process.disk_calls import DISKS
from gd2raft.process.mount import MountPlace
from gd2raft.queries.kind import Answered
from gd2raft.rest.v1.health import Health
from gd2raft.store.interface import Store
from gd2raft.sunrpc.brickop import BrickOpClient, BrickOpFailed
from gd2raft.sunrpc.messages import BrickOpReply


class DaemonFeatureContext:
    def __init__(
        self,
        pool: PoolMembership,
        *,
        links: Links,
        processes: ProcessManager,
        mounts: MountPlace,
        state_dir: Path,
        glusterd_workdir: Path,
        services: Sequence[VolumeService],
        bind_address: str = "",
    ) -> None:
        self.processes = processes
        self.mounts = mounts
        self.disks = DISKS
        self.state_dir = state_dir
        self.glusterd_workdir = glusterd_workdir
        self.bind_address = bind_address
        self.services = services
        self.has_glusterd_socket = False
        self._pool = pool
        self._links = links
        self._instances: dict[object, object] = {}

    def connect(self, gluster: Reconciler, queries: VolumeQueries) -> None:
        """Supply the parts that were themselves built with this context."""
        self._gluster = gluster
        self._queries = queries

    def connect_intake(self, intake: Intake) -> None:
        self._intake = intake

    def connect_monitoring(
        self,
        health: Callable[[], Awaitable[Health]],
        clock_offset: Callable[[str], Awaitable[float | None]],
    ) -> None:
        self._clock_offset = clock_offset
        self._health = health

    def connect_controllers(self, wake: Callable[[str, str | None], None]) -> None:
        self._wake = wake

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

    def instance[T](self, factory: Callable[[FeatureContext], T]) -> T:
        if factory not in self._instances:
            self._instances[factory] = factory(self)
        return cast(T, self._instances[factory])

    def started_volumes(self) -> list[model.Volume]:
        return self._gluster.started_volumes()

    def bricks(self, volume: model.Volume) -> list[model.Brick]:
        me = self.peer_id
        return [
            brick for subvol in volume.subvols for brick in subvol.bricks if brick.peer_id == me
        ]

    def volfile(self, volume: model.Volume, *, trusted: bool = True) -> str:
        return self._gluster.volfiles.client_volfile(volume, trusted=trusted)

    def wake(self, controller: str, subject: str | None = None) -> None:
        self._wake(controller, subject)

    async def update_processes(self) -> None:
        await self._gluster.follow()

    async def reload_brick(self, volume: str, path: str) -> None:
        self._gluster.volfiles.reloads[path] = time.time_ns()
        await self._gluster.notify(volume)

    async def operate(
        self, key: str, operation: Operation, timeout_s: float, *, down: str
    ) -> BrickOpReply:
        if not self.processes.status(key).online:
            raise QueryFailed(down)
        try:
            return await operation(
                BrickOpClient(self.processes.socket_of(key), timeout_s=timeout_s)
            )
        except BrickOpFailed as error:
            raise QueryFailed(str(error)) from error

    async def run_command(
        self,
        command: str,
        request: Request,
        timeout_s: float,
        consent: Consent = NONE,
        *,
        expect: tuple[Expect, ...] = (),
    ) -> list[str]:
        return await self._intake.run_own(command, request, timeout_s, consent, expect)

    async def query_peers(
        self,
        volume: model.Volume | None,
        query: str,
        arguments: Mapping[str, Any],
        *,
        peers: Sequence[str],
        timeout_s: float,
    ) -> Mapping[str, Answered]:
        return await self._queries.ask(volume, query, arguments, peers=peers, timeout_s=timeout_s)

    async def query_peer(
        self, peer_id: str, query: str, arguments: Mapping[str, Any], timeout_s: float
    ) -> Answered:
        return await self._queries.ask_peer(peer_id, "", query, arguments, timeout_s)

    async def health(self) -> Health:
        return await self._health()

    async def faults_among_voters(self) -> LinkFaults:
        return (await self._links.survey(of_voters=True)).faults()

    async def clock_offsets(self, peers: Sequence[str]) -> list[float | None]:
        return await asyncio.gather(*map(self._clock_offset, peers))
