"""Watches the machines that this peer's clients and bricks depend on, and isolates a silent one.

Nothing runs while no started volume has the option.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

import structlog

from gd2raft.core import model
from gd2raft.core.kv import Event
from gd2raft.core.volumes.rating import Fault
from gd2raft.extension.controller import Controller, Key, KeyedController
from gd2raft.feature_context import FeatureContext
from gd2raft.features.dead_peers import rules, witness
from gd2raft.features.dead_peers.local_clients import LocalClients, hurry_reconnection
from gd2raft.features.dead_peers.rules import SILENT_S, Client, Suspicion, Testimony
from gd2raft.gluster.survey import Surveyor
from gd2raft.healing import missed_writes
from gd2raft.observe import journal
from gd2raft.queries.kind import Answered
from gd2raft.tasks import loop_time

NAME = "dead peers"
LOOK_S = 1.0
LIST_S = 2.0
LISTED_PER_S = 500
"""A machine with more connections and volumes lists them less often, which limits its cost."""

log = structlog.get_logger("isolation")


class _WithoutPeer(NamedTuple):
    """Sends queries to all but one peer. The pool may still list that one as online."""

    context: FeatureContext
    peer_id: str

    async def query_peers(
        self,
        volume: model.Volume | None,
        query: str,
        arguments: Mapping[str, Any],
        *,
        peers: Sequence[str],
        timeout_s: float,
    ) -> Mapping[str, Answered]:
        rest = [peer_id for peer_id in peers if peer_id != self.peer_id]
        return await self.context.query_peers(
            volume, query, arguments, peers=rest, timeout_s=timeout_s
        )


class Isolation(NamedTuple):
    """A reset whose peer has not answered since."""

    suspicion: Suspicion
    clients: Sequence[Client]


class Watch:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self.watched: frozenset[str] = frozenset()
        self._heard_since: dict[str, float] = {}
        self._isolations: dict[str, list[Isolation]] = {}
        self._logged: dict[str, set[tuple[str, str]]] = {}  # The obstacles of each silent peer.

    @property
    def _clients(self) -> LocalClients:
        return self._context.instance(LocalClients)

    async def follow_clients(self) -> float | None:
        """Watch the peers of each set that has a brick or a client on this machine."""
        volumes = _enabled_volumes(self._context.view())
        if not volumes:
            self._watch(())
            return None
        await self._clients.refresh(volumes)
        used = self._clients.bricks()
        me = self._context.peer_id
        peers: set[str] = set()
        for volume in volumes:
            for subvol in volume.subvols:
                if any(brick.peer_id == me or brick.id in used for brick in subvol.bricks):
                    peers.update(brick.peer_id for brick in subvol.bricks)
        self._watch(peers - {me})
        return max(LIST_S, (len(self._clients) + len(volumes)) / LISTED_PER_S)

    def _watch(self, peers: Iterable[str]) -> None:
        if (wanted := frozenset(peers)) != self.watched:
            self.watched = wanted
            self._context.links.watch(wanted, NAME)
            self._context.wake(NAME)

    def forget(self, peer_id: str) -> None:
        self._heard_since.pop(peer_id, None)
        self._isolations.pop(peer_id, None)
        self._logged.pop(peer_id, None)

    async def look_at(self, peer_id: str) -> float:
        """Isolate the peer if it is silent, and return the time until the next look."""
        links = self._context.links
        if peer_id in links.connected():
            self._heard_since.setdefault(peer_id, loop_time())
            self._logged.pop(peer_id, None)
            await self._welcome_back(self._isolations.pop(peer_id, []))
        else:
            self._heard_since.pop(peer_id, None)
        silent_s = links.silent_s(peer_id) or 0.0
        if silent_s < SILENT_S:
            return min(LOOK_S, SILENT_S - silent_s)
        await asyncio.gather(self._isolate_all(peer_id), self._record_missed_writes(peer_id))
        return LOOK_S

    async def _isolate_all(self, peer_id: str) -> None:
        if suspicions := list(filter(self._is_founded, self._suspicions(peer_id))):
            clients = await self._clients.processes()
            await asyncio.gather(*(self._isolate(each, clients) for each in suspicions))

    async def _record_missed_writes(self, peer_id: str) -> None:
        """Keep a client that writes throughout a break from reading old data after it.

        The returning peer does that too, but only if it reaches the others before the client
        reaches it. This ends after a minute of silence, when all clients have given up anyway.
        """
        absent: dict[model.Brick, model.Volume] = {}
        for suspicion, _ in self._isolations.get(peer_id, ()):
            if suspicion.volume.kind == "replicate" and self._is_founded(suspicion):
                absent |= dict.fromkeys(suspicion.silent_bricks, suspicion.volume)
        await asyncio.gather(
            *(missed_writes.record_in_absence(self._context, v, b) for b, v in absent.items())
        )

    async def _welcome_back(self, isolations: Sequence[Isolation]) -> None:
        """Shorten the time in which the clients have one copy less."""
        clients = []
        addresses: set[str] = set()
        for suspicion, disconnected in isolations:
            for client in disconnected:
                clients.append(client)
                addresses.update(each.address for each in suspicion.connections_of(client))
        if clients:
            with contextlib.suppress(OSError):  # The clients then only reconnect later.
                await asyncio.to_thread(hurry_reconnection, clients, addresses)

    def _suspicions(self, peer_id: str) -> list[Suspicion]:
        """Return the sets in which a client on this machine is connected to the peer."""
        used = self._clients.bricks()
        found = []
        for volume in _enabled_volumes(self._context.view()):
            for subvol in volume.subvols:
                suspicion = Suspicion(volume, subvol, peer_id, self._context.peer_id)
                if suspicion.going & used:
                    found.append(suspicion)
        return found

    def _is_founded(self, suspicion: Suspicion) -> bool:
        if self._context.view().volume(suspicion.volume.name) != suspicion.volume:
            return False
        links = self._context.links
        since = loop_time() - SILENT_S
        steady = {p for p in links.connected() if self._heard_since.get(p, math.inf) <= since}
        obstacle = rules.local_obstacle(suspicion, links.silent_s(suspicion.silent), steady)
        return self._is_clear(suspicion, obstacle)

    async def _isolate(self, suspicion: Suspicion, clients: Sequence[Client]) -> None:
        if not (clients := self._eligible(suspicion, clients)):
            return
        faults = await self._faults(suspicion)
        if not self._is_clear(suspicion, rules.copies_obstacle(suspicion, faults)):
            return
        # The witnesses come last, because the survey of a long heal backlog takes seconds.
        testimonies = await self._testimonies(suspicion, clients[0])
        if not self._is_clear(suspicion, rules.witness_obstacle(suspicion, testimonies)):
            return
        if self._is_founded(suspicion):
            await self._reset(suspicion, self._eligible(suspicion, clients))

    def _eligible(self, suspicion: Suspicion, clients: Sequence[Client]) -> list[Client]:
        found = []
        for client in map(self._clients.still_connected, clients):
            if not suspicion.connections_of(client):
                continue
            if obstacle := rules.client_obstacle(suspicion, client):
                self._is_clear(suspicion, f"process {client.pid} is left alone, because {obstacle}")
            else:
                found.append(client)
        return found

    async def _faults(self, suspicion: Suspicion) -> dict[str, Fault]:
        sender = _WithoutPeer(self._context, suspicion.silent)
        surveyor = Surveyor.of_daemon(self._context)._replace(sender=sender)
        return await surveyor.faults(suspicion.volume, suspicion.going)

    async def _testimonies(self, suspicion: Suspicion, client: Client) -> dict[str, Testimony]:
        target = suspicion.connections_of(client)[0]
        staying = sorted(suspicion.staying)
        replies = await witness.QUERY.send(
            self._context,
            suspicion.volume,
            witness.Question(suspicion.silent, target.address, target.port, staying),
            peers=sorted(suspicion.witnesses),
            timeout_s=witness.QUERY_S,
        )
        return replies.values

    async def _reset(self, suspicion: Suspicion, clients: Sequence[Client]) -> None:
        if not clients:
            return
        try:
            await self._clients.reset(clients, suspicion.going)
        except OSError as error:
            self._is_clear(
                suspicion,
                f"the connections cannot be reset: {error}; that needs CAP_NET_ADMIN, a kernel with "
                "CONFIG_INET_DIAG_DESTROY and a writable run directory",
            )
            return
        self._isolations.setdefault(suspicion.silent, []).append(Isolation(suspicion, clients))
        for brick in suspicion.silent_bricks:
            journal.record_soon(
                self._context,
                "DEAD_PEER_ISOLATED",
                suspicion.volume.name,
                server=self._context.view().host(suspicion.silent),
                brick=brick.path,
                pids=", ".join(str(client.pid) for client in clients),
            )

    def _is_clear(self, suspicion: Suspicion, obstacle: str) -> bool:
        """Return whether there is no obstacle. Each obstacle is logged once in an outage."""
        logged = self._logged.setdefault(suspicion.silent, set())
        if obstacle and (suspicion.volume.name, obstacle) not in logged:
            logged.add((suspicion.volume.name, obstacle))
            log.warning(
                "clients keep waiting for a silent peer",
                peer=self._context.view().host(suspicion.silent),
                volume=suspicion.volume.name,
                why=obstacle,
            )
        return not obstacle


def _names_option(record: bytes | None) -> bool:
    """Return whether a stored volume may have the option, without decoding it."""
    return record is not None and rules.OPTION.encode() in record


def _enabled_volumes(view: model.View) -> list[model.Volume]:
    """Return the started volumes with the option. A peer needs no brick of a volume to mount it."""
    found = []
    for key, item in view.reader.list(model.VOLUMES):
        volume = view.volume(key.removeprefix(model.VOLUMES)) if _names_option(item.value) else None
        if volume and volume.state is model.VolumeState.STARTED and rules.is_enabled(volume):
            found.append(volume)
    return found


def _is_relevant(_: FeatureContext, event: Event) -> bool:
    return _names_option(event.value)


def _keys(context: FeatureContext, peer_id: str) -> list[Key]:
    return [Key(peer_id)] if peer_id in context.instance(Watch).watched else []


CONTROLLERS = (
    Controller(
        name="connections of local clients",
        reconcile=lambda context: context.instance(Watch).follow_clients(),
        watches=(model.VOLUMES,),
        is_relevant=_is_relevant,
    ),
    KeyedController(
        name=NAME,
        subjects=lambda context: context.instance(Watch).watched,
        keys=_keys,
        reconcile=lambda context, key: context.instance(Watch).look_at(key.subject),
        forget=lambda context, key: context.instance(Watch).forget(key.subject),
    ),
)
