"""Receives the events that GlusterFS processes send to UDP port 55555 of their volfile server.

Events are accepted only from machines that have a connection to this daemon, as every brick,
self-heal daemon and client does. Datagrams beyond a machine's rate limit are dropped for the rest of
that second.
"""

import asyncio
import time
from collections import Counter
from typing import Any

import structlog

from gd2raft.core.addresses import canonical
from gd2raft.core.monitoring.events.gluster_events import (
    ENDS,
    MOUNT_SWITCH_S,
    PORT,
    START_S,
    SWITCH_S,
    Settling,
    Subject,
    Taken,
    graph_changed_at,
    if_relevant,
    is_intact,
    is_of_former_graph,
    parse,
    subject_of,
)
from gd2raft.core.monitoring.events.report_bursts import ReportBursts
from gd2raft.membership import Membership
from gd2raft.observe.events.notebook import Notebook
from gd2raft.observe.events.outage_check import AskClients, OutageCheck
from gd2raft.sunrpc.backend import BRICK_GROUP, CLIENT_GROUP
from gd2raft.sunrpc.server import SunRpcServer
from gd2raft.tasks import Worker

PER_SECOND_MAX = 200
REMOTE_PER_SECOND_MAX = 1000
"""The limit for all other machines together. They cannot crowd out this peer's own processes."""
SUBJECTS_MAX = 20_000
"""Beyond this, only this peer's own processes can report on further subvolumes."""
COMBINE_S = 5.0
SENDERS_S = 0.05
LOOK_S = 0.1
EXIT_S = 2.0
"""Maximum time between an exiting client's "down" event and its disconnect, in either order."""
REFRESH_S = 15.0
"""Maximum time from a new volfile to the "up" event of its graph."""

log = structlog.get_logger("events")


class GlusterEvents(Worker, asyncio.DatagramProtocol):
    task_name = "GlusterFS event listener"

    def __init__(
        self,
        membership: Membership,
        notebook: Notebook,
        sunrpc: SunRpcServer,
        ask_clients: AskClients,
        host: str,
        port: int = PORT,
    ) -> None:
        self._membership = membership
        self._notebook = notebook
        self._sunrpc = sunrpc
        self._outages = OutageCheck(membership, ask_clients, self._confirmed)
        self._place = (host or "0.0.0.0", port)
        # The last connection time by machine and volfile group.
        self._known: dict[str, dict[str, float]] = {}
        self._timer: asyncio.TimerHandle | None = None
        self._known_at = self._second = 0.0
        self._local: set[str] = set()
        self._taken = Counter[str]()  # By machine, in the current second.
        self._taken_remote = 0
        self._bursts = ReportBursts()
        self._combining: asyncio.TimerHandle | None = None
        self._dropped_at = 0.0  # In epoch seconds.
        self._began = time.monotonic()
        self._graph_changed: dict[str, float] = {}  # By volume, cached for one second.
        self._settling: dict[Subject, Settling] = {}
        self._transport: asyncio.DatagramTransport | None = None

    async def _run(self) -> None:
        loop = asyncio.get_running_loop()
        try:
            self._transport, _ = await loop.create_datagram_endpoint(
                lambda: self, local_addr=self._place
            )
        except OSError as error:
            log.warning(
                "cannot receive events from GlusterFS processes, so they are missing from `gd2 "
                "events` and webhooks",
                port=self._place[1],
                why=error.strerror or str(error),
                hint="if glustereventsd is running, stop it and restart gd2raft, which replaces it",
            )

    async def close(self) -> None:
        await super().close()
        for timer in filter(None, (self._timer, self._combining)):
            timer.cancel()
        if self._transport is not None:
            self._transport.close()
        await self._outages.close()

    def datagram_received(self, data: bytes, addr: tuple[str | Any, int]) -> None:
        now = time.monotonic()
        if now - self._second >= 1.0:
            self._second = now
            self._graph_changed = {}
            self._taken.clear()
            self._taken_remote = 0
        host = canonical(str(addr[0]))
        if not self._believed(host, now):
            return
        if not self._is_within_rate(host):
            self._dropped_at = time.time()
            return
        if (taken := parse(data, self._membership.peer_id, time.time())) is None:
            return
        if (taken := if_relevant(self._membership.view(), taken)) is None:
            return
        if (subject := subject_of(taken.event, host)) is None:
            self._record(taken)
            return
        if taken.event.name not in ENDS and is_of_former_graph(self._membership.view(), subject):
            return
        starting = time.time() - self._known[host].get(CLIENT_GROUP + subject.volume, 0.0) < START_S
        if (settling := self._settling.get(subject)) is None:
            if len(self._settling) >= SUBJECTS_MAX and host not in self._local:
                return
            # All mounts reconnect to a daemon that has just started.
            new = taken.event.name in ENDS or (starting and now - self._began > REFRESH_S)
            settling = self._settling[subject] = self._first_heard(subject, new=new)
        settling.put(taken, switching=self._may_switch(subject), starting=starting)
        self._timer = self._timer or asyncio.get_running_loop().call_later(LOOK_S, self._look)

    def _is_within_rate(self, host: str) -> bool:
        self._taken[host] += 1
        if self._taken[host] > PER_SECOND_MAX:
            return False
        if host in self._local:
            return True
        self._taken_remote += 1
        return self._taken_remote <= REMOTE_PER_SECOND_MAX

    def _record(self, taken: Taken) -> None:
        volume = self._membership.view().volume(taken.event.volume)
        if self._bursts.admits(taken, volume.name if volume else ""):
            self._notebook.note_once(taken.key, taken.event)
        elif self._combining is None:
            loop = asyncio.get_running_loop()
            self._combining = loop.call_later(COMBINE_S, self._record_combined)

    def _record_combined(self) -> None:
        self._combining = None
        for taken in self._bursts.combined():
            self._notebook.note_once(taken.key, taken.event)

    def _first_heard(self, subject: Subject, *, new: bool) -> Settling:
        """Create the state for a subject's first event.

        A mount that is not `new` may have received a graph before it connected to this daemon, or
        while datagrams were being dropped.
        """
        volume, mount = subject.volume, (subject.host, CLIENT_GROUP + subject.volume)
        if subject.service or mount[1] not in self._known[subject.host]:
            return Settling(SWITCH_S)
        if new:
            return Settling(MOUNT_SWITCH_S)
        changed = self._graph_changed_at(volume)
        mounts = (each for each in self._sunrpc.clients() if (each.peer_host, each.group) == mount)
        unheard = [changed for m in mounts if max(m.connected_at, self._dropped_at) > changed]
        return Settling(MOUNT_SWITCH_S, unheard)

    def _graph_changed_at(self, volume: str) -> float:
        if volume not in self._graph_changed:
            self._graph_changed[volume] = graph_changed_at(self._membership.view(), volume)
        return self._graph_changed[volume]

    def _may_switch(self, subject: Subject) -> bool:
        """Return whether the subject may be switching graphs. This is known only for mounts."""
        group, since = CLIENT_GROUP + subject.volume, time.time() - REFRESH_S
        if subject.service or group not in self._known[subject.host]:
            return True
        # A mount that has lost its daemon fetches the volfile when it reconnects, without being
        # notified. It then switches if the volume was changed in the meantime.
        if self._known[subject.host][group] >= since and self._graph_changed_at(subject.volume):
            return True
        return self._sunrpc.recent.refreshed.count(subject.host, group, since) > 0

    def _look(self) -> None:
        self._timer, now = None, time.time()
        self._settling = {s: each for s, each in self._settling.items() if not each.is_over(now)}
        for subject, settling in self._settling.items():
            if settling.pending:
                self._settle(subject, settling, now)
        if any(each.pending for each in self._settling.values()):
            self._timer = asyncio.get_running_loop().call_later(LOOK_S, self._look)

    def _settle(self, subject: Subject, settling: Settling, now: float) -> None:
        intact = is_intact(self._membership.view(), subject)
        if settling.is_due(now, intact=intact):
            exited = self._exits(subject, settling.pending_since - EXIT_S)
            if taken := settling.settled(exited=exited, intact=intact):
                self._record(taken)
            elif settling.doubtful and not subject.service:
                self._outages.suspect(subject)

    def _exits(self, subject: Subject, since: float) -> int:
        """Count the processes that may have sent the subject's "down" because they exited."""
        closed = self._sunrpc.recent.closed
        exits = closed.count(subject.host, CLIENT_GROUP + subject.volume, since)
        if subject.service:
            # The services run on this peer, and each has a volfile of another group.
            others = (CLIENT_GROUP, BRICK_GROUP)
            exits += len([group for group in closed.groups(since) if not group.startswith(others)])
        return exits

    def _confirmed(self, subject: Subject) -> None:
        if (settling := self._settling.get(subject)) and (taken := settling.confirmed()):
            self._record(taken)

    def _believed(self, host: str, now: float) -> bool:
        if now - self._known_at >= SENDERS_S:
            self._known = {}
            self._local = set()
            self._known_at = now
            for client in self._sunrpc.clients():
                self._known.setdefault(client.peer_host, {})[client.group] = client.connected_at
                if client.is_local:
                    self._local.add(client.peer_host)
        return host in self._known

    def error_received(self, exc: Exception) -> None:
        log.debug("receiving an event from GlusterFS failed", why=str(exc))
