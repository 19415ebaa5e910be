"""Transfers log snapshots to learners that are too far behind to catch up from entries.

The learner pulls the snapshot in chunks, over the connection on which it asked to follow.
"""

from collections.abc import AsyncIterator
from typing import Protocol

import structlog

from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.errors import RpcRefusal
from gd2raft.rpc.service import Method
from gd2raft.timeouts import scaled

CHUNK_TIMEOUT_S = 20.0
AT_ONCE_MAX = 8

log = structlog.get_logger("snapshots")


class SnapshotSource(Protocol):
    async def snapshot_for_learner(self) -> tuple[bytes, AsyncIterator[bytes]]: ...


class SnapshotSink(Protocol):
    async def install_snapshot(self, meta: bytes, chunks: AsyncIterator[bytes]) -> None: ...


class SnapshotServer:
    """Serves log snapshots in chunks: one per connection, and at most AT_ONCE_MAX at a time."""

    def __init__(self, source: SnapshotSource) -> None:
        self._source = source
        self._open: dict[Connection, tuple[int, bytes, AsyncIterator[bytes]]] = {}

    async def on_request(
        self, connection: Connection, request: methods.SnapshotRequest
    ) -> methods.SnapshotChunk:
        if request.number == 0:
            if len(self._open) >= AT_ONCE_MAX and connection not in self._open:
                raise RpcRefusal(
                    "busy", "this peer is already sending too many log snapshots: try another peer"
                )
            self._open[connection] = (0, *await self._source.snapshot_for_learner())
        number, meta, chunks = self._open.get(connection, (-1, b"", None))
        if chunks is None or number != request.number:
            raise RpcRefusal(
                "out-of-order",
                f"the peer requested chunk {request.number} of the log snapshot, but the next "
                f"chunk is {number}; the transfer must start again",
            )
        data = await anext(chunks, b"")
        self._open[connection] = (number + 1, b"", chunks)
        if not data:
            self.forget(connection)
        return methods.SnapshotChunk(data, not data, meta)

    def forget(self, connection: Connection) -> None:
        self._open.pop(connection, None)


async def fetch_snapshot(
    connection: Connection,
    sink: SnapshotSink,
    method: Method[methods.SnapshotRequest, methods.SnapshotChunk] = methods.FOLLOW_SNAPSHOT,
    proof: bytes = b"",
) -> None:
    """Fetch a log snapshot over the connection and install it.

    Raises RpcError, or the store's error if the store rejects the snapshot.
    """
    first = await connection.call(
        method, methods.SnapshotRequest(0, proof), timeout_s=scaled(CHUNK_TIMEOUT_S)
    )

    async def chunks() -> AsyncIterator[bytes]:
        chunk, number = first, 0
        while not chunk.last:
            yield chunk.data
            number += 1
            chunk = await connection.call(
                method, methods.SnapshotRequest(number, proof), timeout_s=scaled(CHUNK_TIMEOUT_S)
            )

    log.info(
        "fetching a log snapshot from another peer to catch up", upstream=connection.peer.peer_id
    )
    await sink.install_snapshot(first.meta, chunks())
