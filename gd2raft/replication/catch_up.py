"""Entries of the log that somebody here waits for, taken from the leader itself.

The feed brings them too, but it has time: under load it gathers, and it comes through others, who
may be busy.
"""

from __future__ import annotations

import contextlib
from collections.abc import Sequence

import structlog

from gd2raft.membership import Membership
from gd2raft.replication.follower import Sink
from gd2raft.rpc import methods
from gd2raft.rpc.errors import RpcError
from gd2raft.rpc.pool import ConnectionPool
from gd2raft.store.raft.log import entries_of
from gd2raft.tasks import Worker

ASK_S = 2.0

log = structlog.get_logger("missed")


class Missed(Worker):
    def __init__(self, sink: Sink, membership: Membership, connections: ConnectionPool) -> None:
        self._sink = sink
        self._membership = membership
        self._connections = connections
        self._again = False

    def fetch(self) -> None:
        """Now, or once more when that is under way: what was asked for before may lack what is
        wanted now.
        """
        self._again = True
        self.start()

    def offer(self, entries: Sequence[methods.FrameMessage]) -> None:
        """Entries that came with a step. What can't be taken at once (one before them is missing,
        or the disk is full) is left to `fetch` and the feed: the step has a deadline of its own for
        it."""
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
                request = methods.Missed(self._sink.last_applied[0])
                reply = await self._connections.call(
                    address, methods.FOLLOW_MISSED, request, ASK_S, expect_peer_id=peer_id
                )
                entries = entries_of(reply.frames)
                if entries and not self._sink.take_entries(entries):
                    await self._sink.accept_entries(entries)
        except (RpcError, OSError, TimeoutError, ValueError) as error:  # the feed will bring it
            log.debug("can't fetch missing log entries from the leader", error=str(error))
