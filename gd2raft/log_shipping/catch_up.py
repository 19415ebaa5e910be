"""Fetches log entries directly from the leader when a local caller is waiting for them.

The feed also delivers these entries, but it can be slow. It batches entries under load, and it
passes through other peers, which may be busy. Large entries arrive only through the feed.
"""

import contextlib
from collections.abc import Sequence

import structlog

from gd2raft.log_shipping.follower import Sink
from gd2raft.membership import Membership
from gd2raft.rpc import methods
from gd2raft.rpc.errors import RpcError
from gd2raft.rpc.pool import ConnectionPool
from gd2raft.store.raft.log import entries_of
from gd2raft.tasks import Worker

ASK_S = 2.0

log = structlog.get_logger("missed")


class Missed(Worker):
    task_name = "log catch-up"

    def __init__(self, sink: Sink, membership: Membership, connections: ConnectionPool) -> None:
        self._sink = sink
        self._membership = membership
        self._connections = connections
        self._again = False

    def fetch(self) -> None:
        """Start fetching the missing entries.

        If a fetch is already running, another one follows it, because the earlier reply may not
        include the entries that are needed now.
        """
        self._again = True
        self.start()

    def offer(self, entries: Sequence[methods.FrameMessage]) -> None:
        """Apply the entries that arrived with a step, if that is possible immediately.

        Otherwise (an earlier entry is missing, or the disk is full), `fetch` or the feed delivers
        them later. The step waits for them with its own deadline.
        """
        if entries:
            with contextlib.suppress(ValueError):
                self._sink.take_entries(entries_of(entries))

    async def _run(self) -> None:
        try:
            while self._again:
                self._again = False
                peer_id = self._membership.store.status().leader
                if not (address := self._membership.address_of(peer_id)):
                    return
                request = methods.Missed(*self._sink.position)
                reply = await self._connections.call(
                    address, methods.FOLLOW_MISSED, request, ASK_S, expect_peer_id=peer_id
                )
                entries = entries_of(reply.frames)
                if entries and not self._sink.take_entries(entries):
                    await self._sink.accept_entries(entries)
        except (RpcError, OSError, TimeoutError, ValueError) as error:  # The feed is the fallback.
            log.debug("can't fetch missing log entries from the leader", error=str(error))
