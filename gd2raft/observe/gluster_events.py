"""Takes in the events that GlusterFS's processes send to UDP port 55555 of the host that they have
their volfile from.

They are believed only from machines of which a process holds a connection to this daemon, as every
brick, self-heal daemon and client does. Whoever sends too many isn't heard for the rest of a second.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from typing import Any

import structlog

from gd2raft.core.gluster_events import PORT, Settling, Subject, is_intact, parse, subject_of
from gd2raft.membership import Membership
from gd2raft.observe.notebook import Notebook
from gd2raft.sunrpc.addresses import normalised
from gd2raft.sunrpc.server import SunRpcServer

PER_SECOND_MAX = 200
SENDERS_S = 0.05
SETTLE_S = 5.0
EXIT_S = 2.0
"""Between the "down" of a client that exits and the end of its connection, in either order."""
REFRESH_S = 15.0
"""From a new volfile to the "up" of its graph."""

log = structlog.get_logger("events")


class GlusterEvents(asyncio.DatagramProtocol):
    def __init__(
        self,
        membership: Membership,
        notebook: Notebook,
        sunrpc: SunRpcServer,
        host: str,
        port: int = PORT,
    ) -> None:
        self._membership = membership
        self._notebook = notebook
        self._sunrpc = sunrpc
        self._place = (host or "0.0.0.0", port)
        self._known: dict[str, set[str]] = {}  # machine -> groups of its processes' volfiles
        self._known_at = self._second = 0.0
        self._taken = 0
        self._settling: dict[Subject, Settling] = {}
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
            self._second = now
            self._taken = 0
        self._taken += 1
        host = normalised(str(addr[0]))
        if self._taken > PER_SECOND_MAX or not self._believed(host, now):
            return
        if (taken := parse(data, self._membership.peer_id, time.time())) is None:
            return
        if (subject := subject_of(taken.event, host)) is None:
            self._notebook.note_once(taken.key, taken.event)
            return
        settling = self._settling.setdefault(subject, Settling())
        settling.put(taken, switching=self._may_switch(subject))
        asyncio.get_running_loop().call_later(SETTLE_S, self._settled, subject, taken.event.at)

    def _may_switch(self, subject: Subject) -> bool:
        """Only of mounts is it known when they get a new graph."""
        group, since = f"client/{subject.volume}", time.time() - REFRESH_S
        if subject.service or group not in self._known[subject.host]:
            return True
        return self._sunrpc.recent.refreshed.count(subject.host, group, since) > 0

    def _settled(self, subject: Subject, since: float) -> None:
        pool, now, settling = self._membership, time.time(), self._settling.get(subject)
        if settling is None or (settling.heard_at != since and now - settling.heard_at < EXIT_S):
            return  # the later datagram has a timer of its own
        closed, group = self._sunrpc.recent.closed, f"client/{subject.volume}"
        taken = settling.settled(
            exited=closed.count(subject.host, group, settling.pending_since - EXIT_S),
            intact=is_intact(pool.view(), subject.volume, pool.online()),
        )
        if taken is not None:
            self._notebook.note_once(taken.key, taken.event)
        self._settling = {s: each for s, each in self._settling.items() if not each.is_over(now)}

    def _believed(self, host: str, now: float) -> bool:
        if now - self._known_at >= SENDERS_S:
            self._known = {}
            self._known_at = now
            for client in self._sunrpc.clients():
                self._known.setdefault(client.peer_host, set()).add(client.group)
        return host in self._known

    def error_received(self, exc: Exception) -> None:
        log.debug("events of GlusterFS", why=str(exc))
