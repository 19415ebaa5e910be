"""Takes in the events that GlusterFS's processes send to UDP port 55555 of the host that they have
their volfile from.

They are believed only from machines of which a process holds a connection to this daemon, as every
brick, self-heal daemon and client does. Whoever sends too many isn't heard for the rest of a second.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Callable, Iterable
from typing import Any

import structlog

from gd2raft.core.gluster_events import PORT, Settling, is_intact, parse
from gd2raft.membership import Membership
from gd2raft.observe.notebook import Notebook
from gd2raft.sunrpc.addresses import normalised

PER_SECOND_MAX = 200
SENDERS_S = 1.0
SETTLE_S = 5.0

log = structlog.get_logger("events")


class GlusterEvents(asyncio.DatagramProtocol):
    """`senders`: addresses of the machines with connected processes."""

    def __init__(
        self,
        membership: Membership,
        notebook: Notebook,
        senders: Callable[[], Iterable[str]],
        host: str,
        port: int = PORT,
    ) -> None:
        self._membership = membership
        self._notebook = notebook
        self._senders = senders
        self._place = (host or "0.0.0.0", port)
        self._known: frozenset[str] = frozenset()
        self._known_at = self._second = 0.0
        self._taken = 0
        self._settling = Settling(
            lambda name: is_intact(membership.view(), name, membership.online())
        )
        self._transport: asyncio.DatagramTransport | None = None
        self._task: asyncio.Task[None] | None = None

    def start(self) -> None:
        self._task = asyncio.create_task(self._listen(), name="events of GlusterFS")

    async def _listen(self) -> None:
        loop = asyncio.get_running_loop()
        try:
            self._transport, _ = await loop.create_datagram_endpoint(
                lambda: self, local_addr=self._place
            )
        except OSError as error:
            log.warning(
                "events of GlusterFS's own processes are not taken in",
                port=self._place[1],
                why=error.strerror or str(error),
                hint="does glustereventsd run? gd2raft does its work: stop it, then restart gd2raft",
            )

    async def close(self) -> None:
        if self._task is not None:
            self._task.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await self._task
        if self._transport is not None:
            self._transport.close()

    def datagram_received(self, data: bytes, addr: tuple[str | Any, int]) -> None:
        now = time.monotonic()
        if now - self._second >= 1.0:
            self._second, self._taken = now, 0
        self._taken += 1
        if self._taken > PER_SECOND_MAX or not self._believed(normalised(str(addr[0])), now):
            return
        if (taken := parse(data, self._membership.peer_id, time.time())) is None:
            return
        if about := self._settling.put(taken):
            asyncio.get_running_loop().call_later(SETTLE_S, self._settled, about)
        else:
            self._notebook.note_once(taken.key, taken.event)

    def _settled(self, about: str) -> None:
        if (taken := self._settling.settled(about)) is not None:
            self._notebook.note_once(taken.key, taken.event)

    def _believed(self, host: str, now: float) -> bool:
        if now - self._known_at >= SENDERS_S:
            self._known, self._known_at = frozenset(self._senders()), now
        return host in self._known

    def error_received(self, exc: Exception) -> None:
        log.debug("events of GlusterFS", why=str(exc))
