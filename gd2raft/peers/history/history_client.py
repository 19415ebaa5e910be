"""Ask another peer for its history and for its state."""

import contextlib
import hmac
from collections.abc import AsyncIterator, Callable
from typing import NamedTuple

import msgspec
import structlog

from gd2raft.log_shipping.snapshot_transfer import fetch_snapshot
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.errors import RpcError
from gd2raft.rpc.pool import ConnectionPool
from gd2raft.store.raft import history
from gd2raft.store.raft.errors import BadMessage
from gd2raft.store.raft.history import History
from gd2raft.store.raft.settings import Settings

ASK_S = 2.0
KEEP_S = 30.0
UNREACHABLE = (RpcError, OSError, TimeoutError, BadMessage)

log = structlog.get_logger("history")


class Other(NamedTuple):
    """Another peer. It need not be a member in this peer's state."""

    id: str
    address: str


class Report(NamedTuple):
    """What another peer answered. `knows_us` is true if this peer is a member in its state."""

    history: History
    knows_us: bool


class PeerState:
    """Another peer's whole state as a log snapshot, and the REST secret that belongs to it."""

    def __init__(self) -> None:
        self.data = b""
        self.secret = ""

    async def install_snapshot(self, meta: bytes, chunks: AsyncIterator[bytes]) -> None:
        data, size_max = bytearray(), Settings().snapshot_bytes_max
        async for chunk in chunks:
            data += chunk
            if len(data) > size_max:
                raise BadMessage(
                    "cannot copy the pool's configuration from the other peer, because it is "
                    f"larger than the limit of {size_max} bytes; please report this bug (see `gd2 support-bundle --help`)"
                )
        self.data, self.secret = bytes(data), meta.decode(errors="replace")


def proof_of_secret(secret: str, tls_key: str) -> bytes:
    """Return what shows that the holder of this TLS key has the pool's REST secret."""
    return hmac.digest(secret.encode(), f"gd2raft history {tls_key}".encode(), "sha256")


class HistoryClient:
    """Each request uses a new connection, so it is not delayed by an earlier failure to connect."""

    def __init__(self, connections: ConnectionPool, proof: Callable[[], bytes]) -> None:
        self._proof = proof
        self._connections = connections

    async def compare(self, other: Other, query: methods.HistoryQuery) -> Report | None:
        """Return None if the peer is unreachable."""
        query = msgspec.structs.replace(query, proof=self._proof())
        try:
            async with self._connected(other) as connection:
                answer = await connection.call(methods.HISTORY_COMPARE, query, timeout_s=ASK_S)
            return Report(history.decode(answer.history), answer.member)
        except (*UNREACHABLE, msgspec.DecodeError) as error:
            log.debug("cannot compare histories", peer=other.id, error=str(error))
            return None

    async def state(self, other: Other) -> PeerState:
        """Raises one of UNREACHABLE."""
        state = PeerState()
        async with self._connected(other) as connection:
            await fetch_snapshot(connection, state, methods.HISTORY_STATE, self._proof())
        return state

    async def keep(self, other: Other, kept: Other) -> None:
        """Tell `other` that the history of `kept` was chosen. Raises one of UNREACHABLE."""
        async with self._connected(other) as connection:
            choice = methods.HistoryChoice(kept.id, kept.address, self._proof())
            await connection.call(methods.HISTORY_KEEP, choice, timeout_s=KEEP_S)

    @contextlib.asynccontextmanager
    async def _connected(self, other: Other) -> AsyncIterator[Connection]:
        connection = await self._connections.dial(
            other.address, expect_peer_id=other.id, timeout_s=ASK_S
        )
        try:
            yield connection
        finally:
            connection.drop("asked")
