"""Updates a peer's record when the peer moves to a new address.

The peer reports the move when it restarts, or an administrator reports it. The peer that receives
the report verifies it and then changes the record with an ordinary command.

The peer itself must answer at the new address, as proven by the pool key and its id. The change is
refused if a second process with the same id answers at the old address, which happens when a state
directory was copied. A peer that is still reachable at its recorded address has not moved, even if
it sees a different address locally because of name resolution or NAT.

A report never changes a host name. It renames only a peer that is known by an IP address, and only
if another address has clearly replaced that one (`is_replaced`). A machine that merely lacks an
address keeps its record, and peers/routes.py finds another path to its daemon. If the replacement
was temporary, such as a floating address, the peer returns to its old address when that one goes.
"""

import asyncio
import contextlib
import random
import socket
from collections.abc import Awaitable, Callable, Iterable
from collections.abc import Set as AbstractSet
from typing import NamedTuple, Protocol

import msgspec
import structlog

from gd2raft.commands.peer_add import FoundPeer
from gd2raft.commands.peer_edit import PeerEdit
from gd2raft.config import CLIENT_PORT, join_address
from gd2raft.core import model
from gd2raft.core.addresses import canonical, hosts_of, identifies, ip_address, is_any, port_of
from gd2raft.core.plan import Conflict, Failed
from gd2raft.peers.history.duplicate_identity import RUNS_TWICE, message
from gd2raft.peers.joining.probe import found_peer, parse_address
from gd2raft.peers.membership.pool_membership import PoolMembership
from gd2raft.peers.names import LOOKUP_S
from gd2raft.process.disk_calls import DISKS
from gd2raft.rpc import methods
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.dispatch import Handlers
from gd2raft.rpc.errors import HelloRefused, RemoteError, RpcError, RpcRefusal
from gd2raft.rpc.hello import H_WRONG_PEER
from gd2raft.rpc.opening import split_address
from gd2raft.rpc.pool import ConnectionPool
from gd2raft.sunrpc.addresses import interface_addresses

ASK_S = 2.0
ASKED_S = 15.0
"""Timeout for reporting a move. The receiving peer has to connect back and run a command."""
LOOK_EVERY_S = 10.0
RUN_S = 10.0
RETRY_S = (0.5, 5.0)
ASKED_MAX = 16

log = structlog.get_logger("moving")


class AddressProbe(NamedTuple):
    """The peer that answered at an address. `instance` identifies its process."""

    found: FoundPeer
    instance: str


class Movers:
    """Verifies and records address changes reported by a moved peer or an administrator.

    `store` names the pool's store backend.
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
        """Record the address at which the peer's process `instance` reports that it listens.

        Raises RpcRefusal or CommandError.
        """
        peer = self._pool.view().peer(peer_id)
        if peer is None:
            raise RpcRefusal(
                "unknown-peer",
                f"peer {peer_id} is not in the pool; `gd2 peer list` shows the members",
            )
        known = await self._reached(peer)
        if known is not None and known.instance == instance:
            if port_of(known.found.client_address) == port_of(peer.client_addresses[0]):
                return  # The peer has not moved.
            address = peer.addresses[0]
        request = await self.placed(peer, PeerEdit(peer=peer_id, address=address), instance)
        assert request.found is not None
        if ip_address(peer.hostname) is None:
            request = msgspec.structs.replace(request, found=with_name_of(peer, request.found))
        log.info(
            "a peer has moved to a new address",
            peer=peer_id,
            address=address,
            was=peer.addresses[0],
        )
        await self._pool.run("peer-edit", request, timeout_s=RUN_S)

    async def placed(self, peer: model.Peer, request: PeerEdit, instance: str = "") -> PeerEdit:
        """Complete the request with the details that the peer reports at its new address.

        `instance` is the process that must answer there, or "" to accept any process of that peer.
        Raises CommandError.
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
        """Check that the process `instance`, which answers at `address`, has no duplicate.

        Raises Conflict if a different process answers at the peer's recorded address.
        """
        if address != peer.addresses[0]:
            known = await self._reached(peer)
            if known is not None and known.instance != instance:
                raise Conflict(
                    message(peer.id, f"at {peer.addresses[0]} and at {address}"), code=RUNS_TWICE
                )

    async def _trader(self, peer: model.Peer, address: str) -> FoundPeer | None:
        """Return the peer recorded at `address`, if it has swapped addresses with `peer`."""
        others = [
            p for p in self._pool.view().peers() if p.id != peer.id and address in p.addresses
        ]
        for other in others:
            try:
                found = (await self._at(other.id, peer.addresses[0])).found
                keeps_name = ip_address(found.hostname) and not ip_address(other.hostname)
                return with_name_of(other, found) if keeps_name else found
            except (RpcError, OSError, TimeoutError) as error:
                log.info(
                    "cannot confirm that two peers swapped addresses: the new address belongs to "
                    "another peer, which does not answer at the old address",
                    peer=other.id,
                    error=str(error),
                )
        return None

    async def _reached(self, peer: model.Peer) -> AddressProbe | None:
        """Query the peer at its recorded address. Return None if it does not answer there.

        Raises Conflict if two processes use the peer's id.
        """
        try:
            return await self._at(peer.id, peer.addresses[0])
        except HelloRefused as error:
            if error.code == RUNS_TWICE:
                raise Conflict(error.message, code=RUNS_TWICE) from error
            return None
        except RpcError, OSError, TimeoutError:
            return None

    async def _at(self, peer_id: str, address: str) -> AddressProbe:
        """Query the peer on a new connection, which the pool key protects against impostors."""
        connection = await self._connections.dial(
            address, expect_peer_id=peer_id, timeout_s=ASK_S, only_there=True
        )
        try:
            reply = await connection.call(methods.JOIN_ASK, methods.Empty(), timeout_s=ASK_S)
        finally:
            await connection.close("asked")
        host, port = split_address(address)
        found = found_peer(host, port, reply, self._store, connection)
        return AddressProbe(found, connection.peer.instance)


def with_name_of(peer: model.Peer, found: FoundPeer) -> FoundPeer:
    """Return the peer's answer from a new address, with the host name that it has now."""
    return msgspec.structs.replace(found, hostname=peer.hostname)


def unseen(peer: model.Peer, host: str, address: str, force: bool, error: Exception) -> FoundPeer:
    """Build the details of an unreachable peer from its record, if `force` is set.

    Raises Conflict or Failed.
    """
    if isinstance(error, HelloRefused) and error.code in (H_WRONG_PEER, RUNS_TWICE):
        hint = (
            "run `gd2 peer list` to see the address of each peer"
            if error.code == H_WRONG_PEER
            else ""
        )
        raise Conflict(error.message, hint=hint, code=error.code) from error
    if not force:
        hint = "start gd2raft at that address first, or add `force` to change the address anyway"
        if port_of(address) == CLIENT_PORT:
            hint = (
                f"that is the client port; leave out the port: gd2 peer edit {peer.id} address "
                f"{host}"
            )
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
    """The information about the pool that `Mover` needs."""

    def own_record(self) -> model.Peer | None:
        """Return this peer's record, or None if it has none yet."""

    def others(self) -> list[model.Peer]:
        """Return the peers to report a move to, in order of preference."""

    def leads(self) -> bool: ...


class Replacement(NamedTuple):
    """A change of IP address that this peer has reported by itself."""

    old: str
    new: str


class Mover:
    """Periodically checks this peer's recorded address and has it corrected when it is wrong.

    `alone` records the new address without the help of another peer. `runs_twice` is called when the
    change is refused because a second process uses this peer's id. `changed` is called when the
    detected address changes. An empty `host` means all addresses of this machine.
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
        self._at = ""  # The actual listening address, if it differs from the recorded one.
        self._had: frozenset[str] = frozenset()  # The machine's names when it had that address.
        self._followed: Replacement | None = None
        self._recorded = asyncio.Event()
        self._looking: asyncio.Task[str] | None = None

    def misplaced(self) -> bool:
        """Return whether this peer's current address is recorded for a different peer.

        Clients would then mistake this peer's bricks for those of the other peer.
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
        """Check again, because this peer's record may have changed."""
        self._note_names()
        self._recorded.set()

    def _note_names(self) -> None:
        own = self._pool.own_record()
        if own is not None and canonical(model.host_of(own.addresses[0])) in own.own_names:
            self._had = frozenset(own.own_names)

    def _is_as_configured(self) -> bool:
        """Return whether the record matches the configuration exactly.

        In that case no DNS lookup is involved, so only a change to the record can make it wrong.
        """
        own = self._pool.own_record()
        return own is not None and is_as_configured(own, self._host, self._port, self._client_port)

    async def where(self) -> str:
        """Return the HOST:PORT at which this peer listens, if it differs from the record.

        Return "" if the record is correct or the address cannot be determined.
        """
        self._note_names()
        own, was = self._pool.own_record(), self._at
        if own is None or self._is_as_configured():
            self._at = ""
        else:
            towards = next((other.addresses[0] for other in self._pool.others()), "")
            self._looking = self._looking or asyncio.create_task(
                DISKS.run(
                    "name lookups",
                    address_now,
                    own,
                    self._host,
                    self._port,
                    self._client_port,
                    towards,
                )
            )
            # Bricks start after the first check, so do not wait for an unresponsive DNS server.
            await asyncio.wait([self._looking], timeout=LOOKUP_S)
            if self._looking.done():
                self._at, self._looking = self._looking.result(), None
        if self._at != was:
            self._changed()
        return self._at

    async def _look(self) -> bool:
        """Report a move if necessary. Return whether the record now appears to be correct."""
        address = await self.where()
        own = self._pool.own_record()
        if own is None:
            return True
        recorded = model.host_of(own.addresses[0])
        if not address:
            if self._followed is not None and self._followed.new != recorded:
                self._followed = None  # The peer is back, or an administrator has renamed it.
            return True
        is_replacement = False
        if is_any(self._host) and model.host_of(address) != recorded:
            has = frozenset(await asyncio.to_thread(interface_addresses))
            if successor := self._successor(recorded, model.host_of(address), has):
                is_replacement = True
                address = join_address(successor, self._port)
            elif ip_address(recorded) is None or ip_address(own.hostname) is not None:
                return True  # The address may return, and any other one would be a guess.
            else:
                address = join_address(own.hostname, self._port)
        others = self._pool.others()[:ASKED_MAX]
        if not others:
            return await self._tried(self._alone(address), address)
        for other in others:
            if await self._ask(other, address):
                return True
        if is_replacement and self._pool.leads():
            return await self._tried(self._alone(address), address)
        return False

    def _successor(self, lost: str, source: str, has: AbstractSet[str]) -> str:
        """Return the IP address that takes the place of `lost`, or "" if there is none.

        `source` is the address from which the machine now reaches the other peers.
        """
        followed = self._followed
        if followed is not None and followed.new == lost and canonical(followed.old) in has:
            return followed.old
        if not is_replaced(lost, source, self._had, has):
            return ""
        self._followed = Replacement(lost, source)
        return source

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
        except Exception as error:  # Every kind of failure is retried.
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
    """Return whether the record matches the configuration exactly, without a DNS lookup."""
    return known.addresses[0] == join_address(host, port) and known.client_addresses[0].endswith(
        f":{client_port}"
    )


def is_replaced(old: str, new: str, had: AbstractSet[str], has: AbstractSet[str]) -> bool:
    """Return whether the IP address `new` has taken the place of `old` on this machine.

    `had` holds the machine's addresses from when it had `old`. If `new` was among them, or if
    another one is gone too, `new` may belong to another network, which clients cannot reach.

    >>> is_replaced("10.0.0.1", "10.0.0.9", {"10.0.0.1", "10.1.0.1"}, {"10.0.0.9", "10.1.0.1"})
    True
    >>> is_replaced("10.0.0.1", "10.1.0.1", {"10.0.0.1", "10.1.0.1"}, {"10.1.0.1"})
    False
    >>> is_replaced("10.0.0.1", "10.1.0.9", {"10.0.0.1", "10.1.0.1"}, {"10.1.0.9"})
    False
    """
    old, new = canonical(old), canonical(new)
    gone = {each for each in had - has if ip_address(each) and (":" in each) == (":" in new)}
    return identifies(new) and new not in had and gone == {old}


def address_now(known: model.Peer, host: str, port: int, client_port: int, towards: str) -> str:
    """Return the HOST:PORT at which this peer listens, if it differs from the record.

    Return "" if the record is correct or the address cannot be determined. This function blocks on
    DNS lookups. `host` is the listening host, or empty for all addresses. `towards` is the
    HOST:PORT of another peer, or "" if there is none.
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
    """Return whether the IP address belongs to this machine."""
    with socket.socket(
        socket.AF_INET6 if ":" in ip else socket.AF_INET, socket.SOCK_STREAM
    ) as sock:
        try:
            sock.bind((ip, 0))
        except OSError:
            return False
    return True


def local_addresses_towards(addresses: Iterable[str]) -> list[str]:
    """Return the local source addresses for those HOST:PORT addresses that have a route.

    Host names are skipped, so this function never blocks on DNS.
    """
    found = []
    for address in addresses:
        if ip_address(model.host_of(address)) is not None:
            with contextlib.suppress(OSError):
                found.append(local_address_towards(address))
    return list(dict.fromkeys(found))


def local_address_towards(address: str) -> str:
    """Return the local source address of packets sent to `address` (HOST:PORT)."""
    host, port = split_address(address)
    info = socket.getaddrinfo(host, port, type=socket.SOCK_DGRAM)[0]
    with socket.socket(info[0], socket.SOCK_DGRAM) as sock:
        sock.connect(info[4])
        return str(sock.getsockname()[0])
