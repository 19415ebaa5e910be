"""An etcd lease. etcd deletes the keys that are attached to it when this peer stops renewing it.

`valid` uses this peer's clock and counts from just before the last renewal was sent. The lease
therefore expires here before it expires in etcd.
"""

import asyncio
import contextlib

import structlog

from gd2raft.store.etcd.errors import EtcdError, Rejected
from gd2raft.store.etcd.gateway import GRANT, KEEP_ALIVE, REVOKE, Gateway
from gd2raft.store.etcd.messages import KeepAliveAnswer, LeaseAnswer
from gd2raft.tasks import cancel_tasks, loop_time, start_supervised

MARGIN = 0.15
"""Unused fraction of the time to live, which allows for clock drift and scheduling delays."""

log = structlog.get_logger("etcd")


class Lease:
    """A lease that is created by `grant` and renewed until it is released or lost."""

    def __init__(self, gateway: Gateway, identity: int, ttl_s: float, since: float) -> None:
        self._gateway = gateway
        self.id = identity
        self._ttl_s = ttl_s
        self._renewed = since
        self._gone = False
        self._task = start_supervised("etcd lease renewal", self._renew)

    @classmethod
    async def grant(cls, gateway: Gateway, ttl_s: int, *, timeout_s: float) -> Lease:
        """Obtain a new lease from etcd. Raises EtcdError."""
        since = loop_time()
        granted = await gateway.call(GRANT, {"TTL": ttl_s}, LeaseAnswer, timeout_s=timeout_s)
        return cls(gateway, granted.ID, min(ttl_s, granted.TTL), since)

    @property
    def left_s(self) -> float:
        """Return how many more seconds the lease is certain to be valid."""
        if self._gone:
            return 0.0
        return self._renewed + self._ttl_s * (1 - MARGIN) - loop_time()

    @property
    def valid(self) -> bool:
        return self.left_s > 0

    async def _renew(self) -> None:
        pause = self._ttl_s / 4
        while not self._gone:
            await asyncio.sleep(pause)
            since = loop_time()
            try:
                answer = await self._gateway.call(
                    KEEP_ALIVE,
                    {"ID": self.id},
                    KeepAliveAnswer,
                    timeout_s=max(0.5, self._ttl_s / 3),
                )
            except EtcdError as error:
                self._gone = isinstance(error, Rejected) and error.code == 5  # 5 is "not found".
                log.info("could not renew this peer's lease in etcd", why=str(error))
                pause = min(0.5, self._ttl_s / 8)
                continue
            self._gone = answer.result.TTL <= 0
            self._renewed = since
            pause = self._ttl_s / 4

    def abandon(self) -> None:
        """Stop renewing the lease. Its keys remain until it expires."""
        self._gone = True
        self._task.cancel()

    async def release(self) -> None:
        """Revoke the lease now. If etcd is unreachable, the lease expires later."""
        self._gone = True
        await cancel_tasks(self._task)
        with contextlib.suppress(EtcdError):
            await self._gateway.call(REVOKE, {"ID": self.id}, LeaseAnswer, timeout_s=1.0)
