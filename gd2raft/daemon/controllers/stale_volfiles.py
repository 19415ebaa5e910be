"""Keeps mounts from using outdated volfiles while this peer's state disk cannot store changes.

A client that does not know a new brick misses the files that were moved there, and creates them a
second time. This peer therefore disconnects such clients. A running mount fails over to its next
volfile server, and a new mount fails. Unchanged volumes are still served, and so are all volumes
while no leader answers.
"""

from collections.abc import Callable, Mapping
from typing import Any

import msgspec
import structlog

from gd2raft.core import model
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.volfile_server import is_of_mount, volume_of
from gd2raft.membership import Membership
from gd2raft.peers.peer_client import PeerClient
from gd2raft.queries.built_in import Nothing
from gd2raft.queries.kind import QueryKind
from gd2raft.sunrpc.backend import CLIENT_GROUP
from gd2raft.sunrpc.server import SunRpcServer

NAME = "stale volfile check"
ASK_S, LOOK_EVERY_S = 2.0, 2.0

log = structlog.get_logger("gluster")


class Revision(msgspec.Struct, frozen=True):
    """The revision at which a volume last changed."""

    revision: int


QUERY = QueryKind("revision", Nothing, Revision)


class StaleVolfiles:
    """`wake` schedules a call of this controller.

    `superseded` returns whether the pool was recovered without this peer. All its volfiles are
    stale then.
    """

    def __init__(
        self,
        membership: Membership,
        peers: PeerClient,
        server: SunRpcServer,
        wake: Callable[[], None],
        superseded: Callable[[], bool],
    ) -> None:
        self._wake = wake
        self._superseded = superseded
        self._membership = membership
        self._peers = peers
        self._server = server
        self._logged: set[str] = set()
        self._polling = False

    def controller(self) -> Controller:
        return Controller(name=NAME, reconcile=self._reconcile, needs_current_state=False)

    async def answer(self, _here: object, volume: model.Volume, _: Mapping[str, Any]) -> Revision:
        return Revision(self._revision(volume.name))

    async def withholds(self, key: str) -> bool:
        """Return whether a client that requests this volfile must be disconnected."""
        if not is_of_mount(key):
            return False
        if not self._polling:
            self._wake()
        return await self._is_stale(volume_of(key))

    async def _reconcile(self, context: FeatureContext) -> float | None:
        """Poll only while clients are connected, so that an idle peer is not woken."""
        self._polling = bool(self._server.connected)
        if self._polling and (context.store.status().cannot_store or self._superseded()):
            await self._hang_up()
        return LOOK_EVERY_S if self._polling else None

    async def _hang_up(self) -> None:
        groups = {client.group for client in self._server.clients()}
        names = [g.removeprefix(CLIENT_GROUP) for g in groups if g.startswith(CLIENT_GROUP)]
        stale = {name for name in names if await self._is_stale(name)}
        self._server.hang_up(lambda key: volume_of(key) in stale)

    async def _is_stale(self, name: str) -> bool:
        if self._superseded():
            return True
        status = self._membership.store.status()
        if not status.cannot_store or status.leader in ("", self._membership.peer_id):
            self._logged.clear()
            return False
        # This peer's list of the online peers may be out of date as well.
        answered = await self._peers.ask(status.leader, name, QUERY.name, {}, ASK_S)
        replies = QUERY.decode({status.leader: answered}).values.values()
        if all(reply.revision <= self._revision(name) for reply in replies):
            return False
        if name not in self._logged:
            self._logged.add(name)
            log.warning(
                "cannot store volume change: state disk is full or hangs, so clients must use "
                "another volfile server; check the disk of localstatedir",
                volume=name,
            )
        return True

    def _revision(self, name: str) -> int:
        item = self._membership.store.get(model.volume_key(name))
        return item.modified if item else 0
