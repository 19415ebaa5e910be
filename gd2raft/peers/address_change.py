"""A peer that has moved: it says so by itself when it returns, or somebody says it for it, and who
is asked makes sure of it.

What counts is who answers: at the new address the peer itself, proven by the pool's key and its id;
at the old one not a second process with that id (a copied state folder), which is refused. A peer
that is still reached by the address it is known by has not moved, whatever it is called on its own
machine (names, address translation). The record is changed by a command like any other.
"""

from __future__ import annotations

import asyncio
import contextlib
import random
import socket
from collections.abc import Awaitable, Callable, Iterable
from typing import NamedTuple, Protocol

import msgspec
import structlog

from gd2raft.commands.peer_add import FoundPeer
from gd2raft.commands.peer_edit import PeerEdit
from gd2raft.config import CLIENT_PORT, join_address
from gd2raft.core import model
from gd2raft.core.addresses import canonical, hosts_of, ip_address, is_any, port_of
from gd2raft.core.plan import Conflict, Failed
from gd2raft.peers.duplicate_identity import RUNS_TWICE, message
from gd2raft.peers.names import LOOKUP_S
from gd2raft.peers.pool_membership import PoolMembership
from gd2raft.peers.probe import found_peer, parse_address
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.dispatch import Handlers
from gd2raft.rpc.errors import HelloRefused, RemoteError, RpcError, RpcRefusal
from gd2raft.rpc.hello import H_WRONG_PEER
from gd2raft.rpc.opening import split_address
from gd2raft.rpc.pool import ConnectionPool

ASK_S = 2.0
ASKED_S = 15.0
"""For the peer that is asked: it dials, and runs a command."""
LOOK_EVERY_S = 10.0
RUN_S = 10.0
RETRY_S = (0.5, 5.0)
ASKED_MAX = 16

log = structlog.get_logger("moving")


class Answer(NamedTuple):
    """Who answers at an address. `instance`: of its process."""

    found: FoundPeer
    instance: str


class Movers:
    """The side that is asked, by a peer that has moved or by an administrator.

    `store`: where the pool keeps its state.
    """

    def __init__(
        self,
        pool: PoolMembership,
        connections: ConnectionPool,
        store: str,
    ) -> None:
        self._pool = pool
        self._connections = connections
        self._store = store

    def handlers(self) -> Handlers:
        return {methods.PEER_MOVED: self.on_moved}

    async def on_moved(self, connection: Connection, request: methods.Moved) -> methods.Empty:
        try:
            await self.record(connection.peer.peer_id, connection.peer.instance, request.address)
        except Conflict as error:
            if error.code == RUNS_TWICE:
                raise RpcRefusal(RUNS_TWICE, error.message) from error
            raise
        return methods.Empty()

    async def record(self, peer_id: str, instance: str, address: str) -> None:
        """The process `instance` of a peer says where it listens.

        Raises RpcRefusal, CommandError.
        """
        peer = self._pool.view().peer(peer_id)
        if peer is None:
            raise RpcRefusal("unknown-peer", f"peer {peer_id} is not in the pool")
        known = await self._reached(peer)
        if known is not None and known.instance == instance:
            if port_of(known.found.client_address) == port_of(peer.client_addresses[0]):
                return  # it is where it was
            address = peer.addresses[0]
        request = await self.placed(peer, PeerEdit(peer=peer_id, address=address), instance)
        log.info("a peer has moved", peer=peer_id, address=address, was=peer.addresses[0])
        await self._pool.run("peer-edit", request, timeout_s=RUN_S)

    async def placed(self, peer: model.Peer, request: PeerEdit, instance: str = "") -> PeerEdit:
        """The request with what the peer says of itself at its new address. Raises CommandError.

        `instance`: the process that must answer there, "" for any of that peer.
        """
        host, port = parse_address(request.address)
        address = join_address(host, port)
        try:
            answer = await self._at(peer.id, address)
        except (RpcError, OSError, TimeoutError) as error:
            return msgspec.structs.replace(
                request, found=unseen(peer, host, address, request.force, error)
            )
        if instance and answer.instance != instance:
            raise Conflict(message(peer.id, address), code=RUNS_TWICE)
        await self.check_no_copy(peer, address, answer.instance)
        return msgspec.structs.replace(
            request, found=answer.found, trades=await self._trader(peer, address)
        )

    async def check_no_copy(self, peer: model.Peer, address: str, instance: str) -> None:
        """The process `instance` answers as the peer at `address`.

        Raises Conflict when another one does so at the address that the peer is known by.
        """
        if address != peer.addresses[0]:
            known = await self._reached(peer)
            if known is not None and known.instance != instance:
                raise Conflict(
                    message(peer.id, f"at {peer.addresses[0]} and at {address}"), code=RUNS_TWICE
                )

    async def _trader(self, peer: model.Peer, address: str) -> FoundPeer | None:
        """The peer that is known by `address`, if it answers where `peer` was."""
        others = [
            p for p in self._pool.view().peers() if p.id != peer.id and address in p.addresses
        ]
        for other in others:
            try:
                return (await self._at(other.id, peer.addresses[0])).found
            except (RpcError, OSError, TimeoutError) as error:
                log.info(
                    "an address belongs to another peer, which is not where the first one was",
                    peer=other.id,
                    error=str(error),
                )
        return None

    async def _reached(self, peer: model.Peer) -> Answer | None:
        """The peer at the address it is known by; None when it doesn't answer there.

        Raises Conflict when it runs twice.
        """
        try:
            return await self._at(peer.id, peer.addresses[0])
        except HelloRefused as error:
            if error.code == RUNS_TWICE:
                raise Conflict(error.message, code=RUNS_TWICE) from error
            return None
        except (RpcError, OSError, TimeoutError):
            return None

    async def _at(self, peer_id: str, address: str) -> Answer:
        """On a connection of its own, with the pool's key: nobody else can answer for the peer."""
        connection = await self._connections.dial(address, expect_peer_id=peer_id, timeout_s=ASK_S)
        try:
            reply = await connection.call(methods.JOIN_ASK, methods.Empty(), timeout_s=ASK_S)
        finally:
            await connection.close("asked")
        host, port = split_address(address)
        found = found_peer(host, port, reply, self._store, connection)
        return Answer(found, connection.peer.instance)


def unseen(peer: model.Peer, host: str, address: str, force: bool, error: Exception) -> FoundPeer:
    """What is taken for true of a peer that can't be asked, with force. Raises Conflict, Failed."""
    if isinstance(error, HelloRefused) and error.code in (H_WRONG_PEER, RUNS_TWICE):
        hint = "`gd2 peer list` shows where the peers are" if error.code == H_WRONG_PEER else ""
        raise Conflict(error.message, hint=hint, code=error.code) from error
    if not force:
        hint = "start its daemon there first; with force the address is changed all the same"
        if port_of(address) == CLIENT_PORT:
            hint = f"leave out the port, which is that of clients: gd2 peer edit {peer.id} address {host}"
        raise Failed(
            f"peer {peer.id} does not answer at {address}: {str(error) or type(error).__name__}",
            hint=hint,
            code="unreachable",
        ) from error
    return FoundPeer(
        id=peer.id,
        pool="",
        address=address,
        hostname=host,
        client_address=join_address(host, port_of(peer.client_addresses[0])),
    )


class KnownPool(Protocol):
    """What the side that moves asks about its pool."""

    def own_record(self) -> model.Peer | None:
        """None while this peer has none."""

    def others(self) -> list[model.Peer]:
        """Whom to ask, the best first."""


class Mover:
    """The side that moves: looks now and then whether this peer is known by an address that it has,
    and asks others to change it if not.

    `alone` records it without asking, for a pool of one; `runs_twice` is told when a second process
    with this peer's id is the reason not to; `changed`: it is elsewhere than a moment ago. `host` may
    be empty: every address of this machine.
    """

    def __init__(
        self,
        pool: KnownPool,
        connections: ConnectionPool,
        alone: Callable[[str], Awaitable[None]],
        runs_twice: Callable[[RemoteError], None],
        changed: Callable[[], None],
        *,
        host: str,
        port: int,
        client_port: int,
        chance: random.Random,
    ) -> None:
        self._pool = pool
        self._connections = connections
        self._alone = alone
        self._runs_twice = runs_twice
        self._changed = changed
        self._host = host
        self._port = port
        self._client_port = client_port
        self._chance = chance
        self._at = ""  # where it listens, when it is known by another address
        self._recorded = asyncio.Event()
        self._looking: asyncio.Task[str] | None = None

    def misplaced(self) -> bool:
        """Whether the pool knows another peer by the address at which this one is: clients would
        take its bricks for that peer's.
        """
        own = self._pool.own_record()
        if not self._at or own is None or own.addresses[0] == self._at:
            return False
        host = canonical(model.host_of(self._at))
        return any(host in map(canonical, hosts_of(other)) for other in self._pool.others())

    async def run(self) -> None:
        pause_s = RETRY_S[0]
        while True:
            self._recorded.clear()
            settled = await self._look()
            if self._is_as_configured():
                await self._recorded.wait()
                continue
            pause_s = LOOK_EVERY_S if settled else min(RETRY_S[1], max(RETRY_S[0], pause_s * 2))
            await asyncio.sleep(pause_s * self._chance.uniform(0.5, 1.0))
            pause_s = RETRY_S[0] if settled else pause_s

    def wake(self) -> None:
        """The pool's record of this peer may have changed."""
        self._recorded.set()

    def _is_as_configured(self) -> bool:
        """Only another record can change then what is right: there is no name to look up that might
        mean something else tomorrow.
        """
        own = self._pool.own_record()
        return own is not None and is_as_configured(own, self._host, self._port, self._client_port)

    async def where(self) -> str:
        """HOST:PORT at which this peer listens, when the pool knows it by another address; "" when
        by this one, or it can't be told.
        """
        own, was = self._pool.own_record(), self._at
        if own is None or self._is_as_configured():
            self._at = ""
        else:
            towards = next((other.addresses[0] for other in self._pool.others()), "")
            self._looking = self._looking or asyncio.create_task(
                asyncio.to_thread(
                    address_now, own, self._host, self._port, self._client_port, towards
                )
            )
            # bricks start after the first look: they must not wait for a silent DNS
            await asyncio.wait([self._looking], timeout=LOOKUP_S)
            if self._looking.done():
                self._at, self._looking = self._looking.result(), None
        if self._at != was:
            self._changed()
        return self._at

    async def _look(self) -> bool:
        """Whether the pool knows this peer by the right address, as far as can be told."""
        address = await self.where()
        if not address:
            return True
        others = self._pool.others()[:ASKED_MAX]
        if not others:
            return await self._tried(self._alone(address), address)
        for other in others:
            if await self._ask(other, address):
                return True
        return False

    async def _ask(self, other: model.Peer, address: str) -> bool:
        where, request = other.addresses[0], methods.Moved(address)
        return await self._tried(
            self._connections.call(
                where, methods.PEER_MOVED, request, ASKED_S, expect_peer_id=other.id
            ),
            address,
        )

    async def _tried(self, work: Awaitable[object], address: str) -> bool:
        try:
            await work
        except Exception as error:  # whatever it is, it is tried again
            log.info(
                "this peer's new address is not recorded in the pool yet",
                address=address,
                why=str(error),
            )
            if isinstance(error, RemoteError) and error.code == RUNS_TWICE:
                self._runs_twice(error)
            return False
        return True


def is_as_configured(known: model.Peer, host: str, port: int, client_port: int) -> bool:
    """Whether the record is right word for word, so that nothing has to be looked up."""
    return known.addresses[0] == join_address(host, port) and known.client_addresses[0].endswith(
        f":{client_port}"
    )


def address_now(known: model.Peer, host: str, port: int, client_port: int, towards: str) -> str:
    """HOST:PORT at which this peer listens; "" when the pool's record of it is right, or it can't
    be told. Looks names up.

    `host`: that it listens on, empty for all; `towards`: HOST:PORT of another peer, "" for none.
    """
    recorded, recorded_port = split_address(known.addresses[0])
    same_ports = (recorded_port, port_of(known.client_addresses[0])) == (port, client_port)
    try:
        ips = lookup(recorded)
        here = bool(ips & lookup(host)) if not is_any(host) else any(map(is_local, ips))
        if here:
            return "" if same_ports else join_address(recorded, port)
        if not is_any(host):
            return join_address(host, port)
        return join_address(local_address_towards(towards), port) if towards else ""
    except OSError:
        return ""


def lookup(host: str) -> set[str]:
    return {str(info[4][0]) for info in socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)}


def is_local(ip: str) -> bool:
    """Whether an address is one of this machine."""
    with socket.socket(
        socket.AF_INET6 if ":" in ip else socket.AF_INET, socket.SOCK_STREAM
    ) as sock:
        try:
            sock.bind((ip, 0))
        except OSError:
            return False
    return True


def local_addresses_towards(addresses: Iterable[str]) -> list[str]:
    """Of those HOST:PORT to which there is a route. Names are passed over, so it never waits."""
    found = []
    for address in addresses:
        if ip_address(model.host_of(address)) is not None:
            with contextlib.suppress(OSError):
                found.append(local_address_towards(address))
    return list(dict.fromkeys(found))


def local_address_towards(address: str) -> str:
    """The address of this machine that packets to `address` (HOST:PORT) come from."""
    host, port = split_address(address)
    info = socket.getaddrinfo(host, port, type=socket.SOCK_DGRAM)[0]
    with socket.socket(info[0], socket.SOCK_DGRAM) as sock:
        sock.connect(info[4])
        return str(sock.getsockname()[0])
