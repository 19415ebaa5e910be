"""After a recovery, notifies offline members that their old pool has been replaced.

Such members may still believe that they belong to the old pool. If they formed a majority of it,
they could commit changes that the recovered pool never sees. The leader therefore contacts them
with the old pool's key, and the notice makes their daemons exit. This module must not depend on how
a recovery is performed.
"""

from __future__ import annotations

import asyncio
import dataclasses
from collections.abc import Iterable
from pathlib import Path

import msgspec
import structlog

from gd2raft.durable_files import write_durably
from gd2raft.peers.identity import Former, Identity
from gd2raft.peers.pool_membership import PoolMembership
from gd2raft.rpc import methods
from gd2raft.rpc.errors import RpcError
from gd2raft.rpc.hello import HelloPolicy, key_id_of
from gd2raft.rpc.pool import ConnectionPool

EVERY_S = 2.0
AT_ONCE = 16
TIMEOUT_S = 2.0
TOLD = "recovered-elsewhere.json"
"""The file in the state directory in which a notified peer saves the notice."""

log = structlog.get_logger("recovery")


class RecoveryNotifier:
    """Sends the recovery notice to offline members while this peer is the leader."""

    def __init__(
        self, pool: PoolMembership, policy: HelloPolicy, local_address: str | None
    ) -> None:
        self._pool = pool
        self._policy = policy
        self._local_address = local_address

    async def run(self) -> None:
        """Notify offline members for as long as this peer has a former pool.

        A running daemon never gains a former pool, because recovery requires a stopped daemon.
        """
        while (identity := self._pool.identity).former:
            await asyncio.sleep(EVERY_S)
            if identity.former and (missing := self._pool.member.missing()):
                for former in identity.former:
                    await self._tell_all(former, identity, missing.items())

    async def _tell_all(
        self, former: Former, identity: Identity, missing: Iterable[tuple[str, str]]
    ) -> None:
        tls = await self._pool.tls_of(former.pool_id, former.pool_key)
        connections = ConnectionPool(
            self._as_member_of(former),
            {},
            local_address=self._local_address,
            tls=lambda: tls.dialer,
            clear_text=lambda: True,  # The notice is not secret, and the old pool may predate TLS.
        )
        news = methods.Recovered(former.pool_id, identity.pool_id, identity.peer_id)
        seats = asyncio.Semaphore(AT_ONCE)

        async def tell(peer_id: str, address: str) -> None:
            async with seats:
                try:
                    await connections.call(
                        address, methods.PEER_RECOVERED, news, TIMEOUT_S, expect_peer_id=peer_id
                    )
                except (RpcError, OSError, TimeoutError):
                    return  # The peer is down or has already joined the recovered pool.
                log.warning(
                    "notified a peer of the old pool about the recovery; its daemon will exit",
                    peer=peer_id,
                    pool=former.pool_id,
                )

        try:
            await asyncio.gather(*(tell(peer_id, address) for peer_id, address in missing))
        finally:
            await connections.close()

    def _as_member_of(self, former: Former) -> HelloPolicy:
        key, key_id = bytes.fromhex(former.pool_key), key_id_of(former.pool_id)
        own = self._policy.own_info
        return dataclasses.replace(
            self._policy,
            own_info=lambda: msgspec.structs.replace(own(), pool_id=former.pool_id),
            key_for=lambda wanted: key if wanted == key_id else None,
        )


def told(news: methods.Recovered) -> str:
    """Return the message with which a notified daemon exits."""
    return (
        f"this peer's pool was recovered from a loss of quorum by peer {news.by} and continues as "
        f"pool {news.pool_id}. This daemon must not make changes to the old pool. Bricks keep "
        "running. Copy recovered-pool.json from that peer's state directory to this machine, run "
        "`gd2 cluster recover follow FILE`, and start this daemon again"
    )


class GoneOn(msgspec.Struct, frozen=True, kw_only=True):
    """A saved notice: the peer `by` recovered the pool `former`, which continues as `pool`."""

    former: str
    pool: str
    by: str


def remember(state: Path, news: methods.Recovered) -> None:
    """Save the notice, so that `recover begin` on this peer does not fork the old pool again.

    Raises OSError.
    """
    gone_on = GoneOn(former=news.former, pool=news.pool_id, by=news.by)
    write_durably(state / TOLD, msgspec.json.format(msgspec.json.encode(gone_on), indent=1) + b"\n")


def remembered(state: Path, pool_id: str) -> GoneOn | None:
    """Return the saved notice about this pool, or None if there is none.

    Raises OSError, or MsgspecError if the file is malformed.
    """
    try:
        news = msgspec.json.decode((state / TOLD).read_bytes(), type=GoneOn)
    except FileNotFoundError:
        return None
    return news if news.former == pool_id else None
