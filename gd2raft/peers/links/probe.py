"""Tests this peer's link to one other peer, and explains what is wrong with it."""

import asyncio
import hmac
import secrets
from collections.abc import Awaitable, Callable, Sequence

from gd2raft.core import model
from gd2raft.core.addresses import canonical_address, host_of, join_address, port_of
from gd2raft.core.pool.links import Link, State
from gd2raft.core.security import link_proof
from gd2raft.peers.links import client_port
from gd2raft.peers.names import Names
from gd2raft.peers.reach import why_no_connection
from gd2raft.rpc import methods
from gd2raft.rpc.errors import HelloRefused, RpcError
from gd2raft.rpc.hello import H_CLOSED, H_NOT_GD2R, H_WRONG_KEY, H_WRONG_PEER
from gd2raft.rpc.pool import ConnectionPool

ANSWER_S = 1.0
SOMEBODY_ELSE = (H_WRONG_PEER, H_WRONG_KEY, H_NOT_GD2R)
AFTER_A_MOVE = "if the peer has moved for good, update DNS or run `gd2 peer edit PEER address HOST`"


class Probe:
    """`is_ours` returns whether an id names this pool or one that it was recovered from.

    `answers_inbound` returns whether a peer answers on a connection that it has opened.
    """

    def __init__(
        self,
        connections: ConnectionPool,
        names: Names,
        is_ours: Callable[[str], bool],
        answers_inbound: Callable[[str, float], Awaitable[bool]],
    ) -> None:
        self._connections = connections
        self._names = names
        self._is_ours = is_ours
        self._answers_inbound = answers_inbound

    async def test(self, peer_id: str, addresses: Sequence[str], record: model.Peer | None) -> Link:
        """Test both ports. `record` is None if the new peer's record has not arrived yet."""
        peer_port, client = await asyncio.gather(
            self._test_peer_port(peer_id, addresses), self._test_client_port(record)
        )
        if client.state is State.LOSES_LARGE_PACKETS:
            return client
        if peer_port.state is State.STALLED and client.state is not State.SILENT:
            return client  # The call was only slow, so the client port tells who is there.
        if peer_port.state in (State.SILENT, State.STRANGER) and client.state is State.WORKS:
            note = f", although its daemon answers on port {_client_ports(record)[0][1]}"
            return Link(State.PORT_BLOCKED, peer_port.problem + note if peer_port.problem else "")
        is_missed = peer_port.state in (State.SILENT, State.STRANGER)
        if is_missed and peer_port.problem and await self._answers_inbound(peer_id, ANSWER_S):
            note = ", although its daemon answers on a connection in the other direction"
            return Link(State.PORT_BLOCKED, peer_port.problem + note, is_inbound=True)
        return peer_port

    async def _test_peer_port(self, peer_id: str, addresses: Sequence[str]) -> Link:
        """Call the peer over the shared connection, which saves a TLS handshake.

        That connection may predate a firewall rule, so the port itself is tested too.
        """
        called, problem = await asyncio.gather(
            self._call(peer_id, addresses[0]), why_no_connection(self._names, addresses)
        )
        if called.state is State.WORKS and (detour := self._detour(addresses)):
            if problem := problem or await self._why_not_there(peer_id, addresses[0]):
                note = f", so the daemons use {detour} instead ({AFTER_A_MOVE})"
                return Link(State.PORT_BLOCKED, problem + note)
            self._connections.drop(addresses[0])  # The recorded address is back.
        if not problem or called.state is State.STRANGER:
            return called
        return Link(State.PORT_BLOCKED if called.state is State.WORKS else State.SILENT, problem)

    def _detour(self, addresses: Sequence[str]) -> str:
        """Return the address of the shared connection, unless it is one of the recorded ones."""
        remote = self._connections.remote_of(addresses[0])
        known = (way for each in addresses for way in (each, *self._names.remembered(each)))
        return "" if canonical_address(remote) in map(canonical_address, known) else remote

    async def _why_not_there(self, peer_id: str, address: str) -> str:
        """Return the error if another daemon has taken over the address, and otherwise ""."""
        try:
            connection = await self._connections.dial(
                address, expect_peer_id=peer_id, timeout_s=ANSWER_S, only_there=True
            )
        except RpcError as error:
            is_taken = isinstance(error, HelloRefused) and error.code != H_CLOSED
            return f"another daemon answers at {address}" if is_taken else ""
        connection.drop("asked")
        return ""

    async def _call(self, peer_id: str, address: str) -> Link:
        self._connections.forget([address])
        try:
            await self._connections.call(
                address, methods.JOIN_ASK, methods.Empty(), ANSWER_S, expect_peer_id=peer_id
            )
        except HelloRefused as error:
            if error.code != H_CLOSED:
                return Link(State.STRANGER, error.message if error.code in SOMEBODY_ELSE else "")
        except RpcError, OSError:
            pass
        else:
            return Link(State.WORKS)
        return Link(State.STALLED)

    async def _test_client_port(self, record: model.Peer | None) -> Link:
        """Return the most telling result of the peer's networks."""
        if record is None:
            return Link(State.SILENT)
        tests = (self._test_sizes(record.id, host, port) for host, port in _client_ports(record))
        found = await asyncio.gather(*tests)
        order = [State.LOSES_LARGE_PACKETS, State.WORKS, State.STRANGER, State.SILENT]
        return min(found, key=lambda link: order.index(link.state), default=Link(State.SILENT))

    async def _test_sizes(self, peer_id: str, host: str, port: int) -> Link:
        resolve = self._names.last_known
        reply = await client_port.ask(host, port, resolve, full_size=True)
        lost_mtu = reply.lost_mtu
        if lost_mtu:
            reply = await client_port.ask(host, port, resolve, full_size=False)
        # A server that was reverted to before its join has the peer's id in a pool of its own.
        if reply.peer_id != peer_id or not self._is_ours(reply.pool_id):
            return Link(State.STRANGER if reply.peer_id else State.SILENT)
        if not lost_mtu:
            return Link(State.WORKS)
        return Link(
            State.LOSES_LARGE_PACKETS,
            f"small packets reach {join_address(host, port)}, but those of the full MTU of "
            f"{lost_mtu} bytes are lost",
        )

    async def answers_small_request(
        self, record: model.Peer, pool_id: str, pool_key: bytes | None
    ) -> bool:
        """Return whether the peer's daemon answers on its client port, as a member of this pool.

        It must prove that it has `pool_key`, unless that is None.
        """
        challenge = secrets.token_hex(16)
        asks = (
            client_port.ask(
                host, port, self._names.last_known, full_size=False, challenge=challenge
            )
            for host, port in _client_ports(record)
        )
        replies = await asyncio.gather(*asks)
        proofs = [r.proof for r in replies if (r.peer_id, r.pool_id) == (record.id, pool_id)]
        if pool_key is None:
            return bool(proofs)
        expected = link_proof.proof(pool_key, record.id, challenge)
        return any(hmac.compare_digest(proof, expected) for proof in proofs)


def _client_ports(record: model.Peer | None) -> list[tuple[str, int]]:
    """Return the peer's client port on the peers' network, and on the clients' if that differs."""
    if record is None or not record.client_addresses:
        return []
    address = record.client_addresses[0]
    hosts = dict.fromkeys((host_of(record.addresses[0]), host_of(address)))
    return [(host, port_of(address)) for host in hosts]
