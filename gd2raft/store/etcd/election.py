"""Elects the pool's leader in etcd.

The leader is the peer whose lease holds the key state/leader, for as long as it renews that lease.

The term is the key's create_revision. It increases with every new leader and fences the old one,
because a leader's commits succeed only while its key exists (commits.py). A leader that cannot
renew its lease stops leading, by its own clock, before etcd lets another peer take over.
"""

import asyncio
import random
from collections.abc import Callable

import structlog

from gd2raft.store.etcd.errors import EtcdError
from gd2raft.store.etcd.gateway import TXN, Gateway
from gd2raft.store.etcd.layout import Layout
from gd2raft.store.etcd.lease import Lease
from gd2raft.store.etcd.messages import TxnAnswer, compare, put
from gd2raft.store.etcd.mirror import Leader
from gd2raft.tasks import Worker, loop_time, wait_event

LOOK_EVERY_S = 0.5
SEEN_TIMEOUT_S = 2.0
ABSTAIN_S = 15.0
"""How long a peer stays out of elections after it has handed over the leadership."""

log = structlog.get_logger("etcd")


class Election(Worker):
    """Campaigns for the leadership and holds it.

    `leader` returns the leader that the mirror knows. `may_lead` returns whether this peer is
    eligible, which requires it to be in the pool. `on_change` is called when this peer's role may
    have changed.
    """

    task_name = "etcd leader election"

    def __init__(
        self,
        gateway: Gateway,
        layout: Layout,
        peer: str,
        ttl_s: int,
        *,
        leader: Callable[[], Leader],
        may_lead: Callable[[], bool],
        on_change: Callable[[], None],
    ) -> None:
        self._gateway = gateway
        self._layout = layout
        self._peer = peer
        self._ttl_s = ttl_s
        self._leader = leader
        self._may_lead = may_lead
        self._on_change = on_change
        self._lease: Lease | None = None
        self._wake = asyncio.Event()
        self._abstains_until = 0.0

    async def close(self) -> None:
        await super().close()
        await self._resign()

    @property
    def term(self) -> int:
        """Return the term in which this peer leads, or 0 if it is not the leader."""
        leader, lease = self._leader(), self._lease
        return leader.term if lease is not None and lease.valid and leader.lease == lease.id else 0

    def wake(self) -> None:
        """Re-evaluate the election after the leader key has changed."""
        self._wake.set()

    async def hand_over(self) -> None:
        """Stop leading and let another peer take over."""
        self._abstains_until = loop_time() + ABSTAIN_S
        await self._resign()

    async def _run(self) -> None:
        while True:
            try:
                if self._lease is not None:
                    await self._lead_while_valid(self._lease)
                if self._stands():
                    await self._campaign()
            except EtcdError as error:
                log.info("the leader election in etcd failed, trying again", why=str(error))
                await asyncio.sleep(random.uniform(0.1, LOOK_EVERY_S))
            await self._wait(LOOK_EVERY_S)

    def _stands(self) -> bool:
        rested = loop_time() >= self._abstains_until
        return rested and self._lease is None and not self._leader().lease and self._may_lead()

    async def _wait(self, seconds: float) -> None:
        self._wake.clear()
        await wait_event(self._wake, max(0.01, seconds))

    async def _campaign(self) -> None:
        """Create the leader key unless another peer holds it. Raises EtcdError."""
        self._lease = lease = await Lease.grant(
            self._gateway, self._ttl_s, timeout_s=SEEN_TIMEOUT_S
        )
        key = self._layout.leader
        body = {
            "compare": [compare(key, "CREATE", 0)],
            "success": [put(key, self._peer.encode(), lease.id)],
        }
        try:
            won = (
                await self._gateway.call(TXN, body, TxnAnswer, timeout_s=SEEN_TIMEOUT_S)
            ).succeeded
        except EtcdError:
            await self._resign()
            raise
        if not won:
            await self._resign()
            return
        deadline = loop_time() + SEEN_TIMEOUT_S
        while self._leader().lease != lease.id and loop_time() < deadline:
            await self._wait(0.1)

    async def _lead_while_valid(self, lease: Lease) -> None:
        while self._lease is lease and lease.valid and self._leader().lease == lease.id:
            self._on_change()
            await self._wait(min(LOOK_EVERY_S, lease.left_s))
        if self._lease is lease:
            log.warning(
                "this peer lost the leadership in etcd; if this repeats, check etcd's health and "
                "the network",
                why="its lease was not renewed" if not lease.valid else "its key is gone from etcd",
            )
            await self._resign()

    async def _resign(self) -> None:
        lease, self._lease = self._lease, None
        if lease is not None:
            self._on_change()
            await lease.release()
