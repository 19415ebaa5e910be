"""After a recovery on a stopped daemon, notify the peers of the old pool that it was replaced.

Such peers may still believe that they belong to the old pool. If they formed a majority of it, they
could commit changes that the recovered pool never sees. The leader therefore contacts them with the
old pool's key. It invites those that are still members, and tells the others that they were
detached. recovery_listener.py is the receiving side.
"""

import asyncio
import dataclasses
from pathlib import Path

import msgspec
import structlog

from gd2raft.core.pool import recovered_pools
from gd2raft.durable_files import write_durably
from gd2raft.peers.identity import Former, Identity
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.errors import RpcError
from gd2raft.rpc.hello import HelloPolicy, key_id_of
from gd2raft.rpc.pool import ConnectionPool

EVERY_S = 2.0
AT_ONCE = 16
TIMEOUT_S = 2.0
NOTICE_FILE = "recovered-elsewhere.json"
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
        self._dismissed: set[str] = set()

    async def run(self) -> None:
        """Notify the peers of former pools. This returns at once if there is no former pool."""
        while self._pool.identity.former:
            await asyncio.sleep(EVERY_S)
            identity = self._pool.identity
            for former in identity.former or ():
                if missing := self._missing(former):
                    await self._tell_all(former, identity, missing)

    def _missing(self, former: Former) -> dict[str, str]:
        """Return the addresses of offline members and of peers that were detached since."""
        member = self._pool.member
        record = recovered_pools.read(member.view(), former.pool_id) if member.leads() else None
        gone = record.peers.keys() - member.members() - self._dismissed if record else ()
        return member.missing() | {p: record.peers[p].address for p in gone if record}

    def _news(self, former: Former, identity: Identity, to: Connection) -> methods.Recovered:
        """Include the new pool's keys only for a member that has proven its old identity."""
        pool, peer_id = self._pool, to.peer.peer_id
        news = methods.Recovered(former.pool_id, identity.pool_id, identity.peer_id)
        if peer_id not in pool.member.members():
            return msgspec.structs.replace(news, detached=True)
        record = recovered_pools.read(pool.view(), former.pool_id)
        known = record.peers.get(peer_id) if record else None
        if not (record and known and known.tls_key and known.tls_key == to.link.key):
            return news
        return msgspec.structs.replace(
            news,
            history=record.history,
            pool_key=identity.key(),
            secret=pool.secret.encode(),
            address=pool.address_of(identity.peer_id),
        )

    async def _tell_all(self, former: Former, identity: Identity, missing: dict[str, str]) -> None:
        tls = await self._pool.tls_of(former.pool_id, former.pool_key)
        connections = ConnectionPool(
            self._as_member_of(former),
            {},
            local_address=self._local_address,
            tls=lambda: tls.dialer,
        )
        seats = asyncio.Semaphore(AT_ONCE)

        async def tell(peer_id: str, address: str) -> None:
            async with seats:
                try:
                    to = await connections.dial(
                        address, expect_peer_id=peer_id, timeout_s=TIMEOUT_S
                    )
                    try:
                        news = self._news(former, identity, to)
                        await to.call(methods.PEER_RECOVERED, news, timeout_s=TIMEOUT_S)
                    finally:
                        to.drop("notified")
                except RpcError, OSError, TimeoutError:
                    return  # The peer is down, has diverged, or has already left the old pool.
                if news.detached:
                    self._dismissed.add(peer_id)
                log.warning(
                    "notified a peer of the old pool that the pool was recovered; that peer now "
                    "rejoins, or leaves if it was detached",
                    peer=peer_id,
                    pool=former.pool_id,
                )

        try:
            await asyncio.gather(*(tell(peer_id, address) for peer_id, address in missing.items()))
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


def describe_recovery(news: methods.Recovered) -> str:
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
    write_durably(
        state / NOTICE_FILE, msgspec.json.format(msgspec.json.encode(gone_on), indent=1) + b"\n"
    )


def remembered(state: Path, pool_id: str) -> GoneOn | None:
    """Return the saved notice about this pool, or None if there is none.

    Raises OSError, or MsgspecError if the file is malformed.
    """
    try:
        news = msgspec.json.decode((state / NOTICE_FILE).read_bytes(), type=GoneOn)
    except FileNotFoundError:
        return None
    return news if news.former == pool_id else None
