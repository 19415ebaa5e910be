"""Knows which TCP connections of this machine lead to which brick, and which ones were reset.

An address and a port do not identify a brick, because bricks can share a process. So the peer at the
other end of each new connection is asked which of its bricks lists it, while that peer is still alive.
What is known is kept in the run directory, because clients outlive the daemon.
"""

from __future__ import annotations

import asyncio
import time
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from typing import NamedTuple

import msgspec

from gd2raft.core import model
from gd2raft.core.addresses import is_loopback
from gd2raft.core.security.peer_access import ip_addresses
from gd2raft.core.volumes.volume_services import is_service
from gd2raft.durable_files import write_atomically
from gd2raft.feature_context import FeatureContext
from gd2raft.features.dead_peers import rules
from gd2raft.features.dead_peers.rules import BrickConnection, Client
from gd2raft.gluster.diagnostics.query import PeerQuery
from gd2raft.gluster.volume_clients import connected_ends
from gd2raft.process import connections, procfs
from gd2raft.process.connections import Connection

FILE = "client-connections.json"
QUERY_S = 3.0
ASK_AGAIN_MAX_S = 300.0
"""The pause between questions about a connection that no brick lists grows up to this."""


class Socket(NamedTuple):
    """A connection as the peer at its other end can recognize it."""

    inode: int
    address: str
    port: int
    remote_port: int


class Sockets(msgspec.Struct, frozen=True):
    sockets: list[Socket]


class Identified(msgspec.Struct, frozen=True):
    """The inodes of the sockets that each brick lists as a client, by brick id."""

    bricks: dict[str, list[int]]


async def _identify(context: FeatureContext, asked: Sockets) -> Identified:
    """Find the asked connections at this peer's bricks. Services, such as self-heal, are left out."""
    inodes = {(each.address, each.port, each.remote_port): each.inode for each in asked.sockets}
    ports = {each.remote_port for each in asked.sockets}
    found: dict[str, list[int]] = {}

    async def search(volume: model.Volume, brick: model.Brick) -> None:
        port = context.processes.port_of(brick.path)
        if port not in ports:
            return
        for end in await connected_ends(volume, brick, context.processes) or ():
            inode = inodes.get((end.host, end.port, port))
            if inode is not None and not is_service(end.process_name, context.services):
                found.setdefault(brick.id, []).append(inode)

    volumes = filter(rules.is_enabled, context.started_volumes())
    await asyncio.gather(*(search(v, brick) for v in volumes for brick in context.bricks(v)))
    return Identified(found)


QUERY = PeerQuery("client-bricks", _identify, Sockets)


class Reset(msgspec.Struct, frozen=True):
    """A process that has been disconnected from the brick with the id `brick`."""

    pid: int
    started_at: int
    brick: str


class Memory(msgspec.Struct):
    """The content of FILE. The connections are listed by inode."""

    connections: dict[int, BrickConnection] = {}
    resets: set[Reset] = set()


class Unidentified(NamedTuple):
    seen_at: float
    ask_at: float


class LocalClients:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self._file = context.mounts.rundir / FILE
        self._memory = self._load()
        self._unidentified: dict[int, Unidentified] = {}
        self._volume_ids: set[str] = set()

    def __len__(self) -> int:
        """Return the number of this machine's connections, of whatever program."""
        return len(self._memory.connections) + len(self._unidentified)

    def bricks(self) -> set[str]:
        """Return the ids of the bricks to which clients on this machine are connected."""
        return {each.brick for each in self._memory.connections.values()}

    async def refresh(self, volumes: Sequence[model.Volume]) -> None:
        """Forget closed connections, and identify the new ones to these volumes. Raises OSError."""
        listed = await asyncio.to_thread(connections.established)
        before = dict(self._memory.connections)
        self._forget_closed(listed)
        volume_ids = {volume.id for volume in volumes}
        due = self._due(listed, has_new_volume=not volume_ids <= self._volume_ids)
        self._volume_ids = volume_ids
        by_peer = self._by_peer(due, volumes)
        await asyncio.gather(*(self._ask(peer_id, own) for peer_id, own in by_peer.items()))
        if self._memory.connections != before:
            self._save()

    async def processes(self) -> list[Client]:
        """Return the processes that have the known connections. This searches all of /proc."""
        known = dict(self._memory.connections)
        return await asyncio.to_thread(_clients, known, frozenset(self._memory.resets))

    def still_connected(self, client: Client) -> Client:
        """Return the client without the connections that have closed since `processes`."""
        left = tuple(each for each in client.connections if each.inode in self._memory.connections)
        return msgspec.structs.replace(client, connections=left)

    async def reset(self, clients: Iterable[Client], bricks: AbstractSet[str]) -> None:
        """Disconnect the clients from the bricks with these ids. Raises OSError."""
        inodes = set()
        resets = {r for r in self._memory.resets if procfs.started_at(r.pid) == r.started_at}
        for client in clients:
            for each in client.connections:
                if each.brick in bricks:
                    inodes.add(each.inode)
                    resets.add(Reset(client.pid, client.started_at, each.brick))
        self._memory.resets = resets
        self._save()  # A daemon that crashes after the reset must still know of it.
        await asyncio.to_thread(connections.reset, inodes)
        for inode in inodes:
            self._memory.connections.pop(inode, None)
        self._save()

    def _forget_closed(self, listed: Mapping[int, Connection]) -> None:
        for inode, known in list(self._memory.connections.items()):
            now = listed.get(inode)
            if now is None or (now.remote, now.remote_port) != (known.address, known.port):
                del self._memory.connections[inode]
        self._unidentified = {i: each for i, each in self._unidentified.items() if i in listed}

    def _due(self, listed: Mapping[int, Connection], *, has_new_volume: bool) -> list[Connection]:
        """Return the connections to ask about now. A brick lists a client only after its login."""
        now = time.monotonic()
        due = []
        for inode in listed.keys() - self._memory.connections.keys():
            seen_at, ask_at = self._unidentified.get(inode, Unidentified(now, now))
            if ask_at <= now or has_new_volume:
                pause_s = min(now - seen_at, ASK_AGAIN_MAX_S)
                self._unidentified[inode] = Unidentified(seen_at, now + pause_s)
                due.append(listed[inode])
        return due

    def _by_peer(
        self, due: Sequence[Connection], volumes: Sequence[model.Volume]
    ) -> dict[str, list[Connection]]:
        """Group connections by the peers that may be at their other end."""
        if not due:
            return {}
        view = self._context.view()
        by_address = defaultdict[str, list[Connection]](list)
        for each in due:
            by_address[each.remote].append(each)
        found = {}
        for peer in filter(None, map(view.peer, {p for v in volumes for p in v.peer_ids()})):
            addresses = set(ip_addresses(peer))
            if peer.id == self._context.peer_id:
                addresses.update(filter(is_loopback, by_address))
            if own := [each for address in addresses for each in by_address.get(address, ())]:
                found[peer.id] = own
        return found

    async def _ask(self, peer_id: str, due: Sequence[Connection]) -> None:
        by_inode = {each.inode: each for each in due}
        asked = Sockets([Socket(c.inode, c.local, c.port, c.remote_port) for c in due])
        replies = await QUERY.send(self._context, None, asked, peers=[peer_id], timeout_s=QUERY_S)
        for brick, inodes in replies.values.get(peer_id, Identified({})).bricks.items():
            for inode in by_inode.keys() & self._unidentified.keys() & set(inodes):
                seen_at = self._unidentified.pop(inode).seen_at
                remote = by_inode[inode].remote, by_inode[inode].remote_port
                self._memory.connections[inode] = BrickConnection(inode, brick, *remote, seen_at)

    def _load(self) -> Memory:
        try:
            return msgspec.json.decode(self._file.read_bytes(), type=Memory)
        except (FileNotFoundError, msgspec.DecodeError):
            return Memory()

    def _save(self) -> None:
        write_atomically(self._file, msgspec.json.encode(self._memory), 0o600)


def hurry_reconnection(clients: Iterable[Client], addresses: AbstractSet[str]) -> None:
    """Abort the clients' unanswered attempts to reach these addresses. Raises OSError.

    The kernel repeats an attempt after ever longer pauses, but GlusterFS starts a new one in 3 s.
    """
    attempts = {inode for inode, c in connections.connecting().items() if c.remote in addresses}
    own: set[int] = set()
    for client in clients:
        if procfs.started_at(client.pid) == client.started_at:
            own |= procfs.sockets_of(client.pid)
    if stale := attempts & own:
        connections.reset(stale)


def _clients(known: Mapping[int, BrickConnection], resets: AbstractSet[Reset]) -> list[Client]:
    owners = procfs.owners_of(known)
    # A child shares its parent's sockets until it executes a program, but not its history.
    users = defaultdict[int, int](int)
    for inodes in owners.values():
        for inode in inodes:
            users[inode] += 1
    found = []
    for pid, inodes in owners.items():
        started_at = procfs.started_at(pid)
        if started_at is None or any(users[inode] > 1 for inode in inodes):
            continue
        earlier = (r.brick for r in resets if (r.pid, r.started_at) == (pid, started_at))
        client = Client(
            pid=pid,
            started_at=started_at,
            connections=tuple(known[inode] for inode in inodes),
            reset_before=frozenset(earlier),
            has_strict_locks=any("strict-locks=" in word for word in procfs.arguments_of(pid)),
        )
        found.append(client)
    return found
