"""The test of a link tells its faults apart, on real connections over the loopback device."""

import asyncio
import contextlib
import socket
from collections.abc import AsyncIterator

import pytest
from packet_filters import drop_incoming
from pool_kit import peer_record
from rpc_kit import POOL, policy, run, serving

from gd2raft.core.pool.links import Link, Pair, State, Survey
from gd2raft.peers.links import client_port, probe
from gd2raft.peers.links.probe import Probe
from gd2raft.peers.names import Names
from gd2raft.rpc.pool import ConnectionPool

pytestmark = pytest.mark.fast

HOST = "127.14.0.1"


@contextlib.asynccontextmanager
async def client_port_of(peer_id: str, *, mtu: int = 0, pool: str = POOL) -> AsyncIterator[str]:
    """Answer like a daemon that refuses plain HTTP."""

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError, EOFError):
            await reader.readuntil(b"\r\n\r\n")
            ids = f"X-Gluster-Peer-Id: {peer_id}\r\nX-Gluster-Cluster-Id: {pool}"
            writer.write(f"HTTP/1.0 403 Forbidden\r\n{ids}\r\n\r\n".encode())
            await reader.read()

    listener = socket.create_server((HOST, 0))
    if mtu:
        drop_incoming(listener, larger_than=mtu)
    # Do not wait for the connections to end. The filter can keep their last packet from arriving.
    with contextlib.closing(await asyncio.start_server(answer, sock=listener)):
        yield f"{HOST}:{listener.getsockname()[1]}"


@contextlib.asynccontextmanager
async def port(*, accepts: bool) -> AsyncIterator[str]:
    """Yield an address at which no program answers."""
    with socket.socket() as sock:
        sock.bind((HOST, 0))
        if accepts:
            sock.listen()
        yield f"{HOST}:{sock.getsockname()[1]}"


@contextlib.asynccontextmanager
async def peer_port_of(peer_id: str, *, pool: str = POOL) -> AsyncIterator[str]:
    async with serving(rules=policy(peer_id, pool=pool)) as server:
        yield server.address


Port = contextlib.AbstractAsyncContextManager[str]


def link_to(peer_port: Port, clients_port: Port) -> Link:
    async def main() -> Link:
        connections = ConnectionPool(policy(), {})
        async with peer_port as address, clients_port as client, contextlib.AsyncExitStack() as end:
            end.push_async_callback(connections.close)
            record = peer_record(2, id="peer-b", addresses=(address,), client_addresses=(client,))
            tester = Probe(
                connections,
                Names(),
                lambda pool_id: pool_id == POOL,
                lambda *_: asyncio.sleep(0, False),
            )
            return await tester.test("peer-b", [address], record)

    link: Link = run(main())
    return link


def test_a_reply_that_only_repeats_the_ids_does_not_count_for_server_quorum() -> None:
    async def counts(pool_key: bytes | None) -> bool:
        async with client_port_of("peer-b") as client:
            record = peer_record(2, id="peer-b", addresses=(client,), client_addresses=(client,))
            tester = Probe(
                ConnectionPool(policy(), {}),
                Names(),
                lambda pool_id: pool_id == POOL,
                lambda *_: asyncio.sleep(0, False),
            )
            return await tester.answers_small_request(record, POOL, pool_key)

    assert run(counts(None)), "the pool still has peers that do not sign"
    assert not run(counts(b"the pool's key"))


def test_a_sound_link_has_no_problem() -> None:
    assert link_to(peer_port_of("peer-b"), client_port_of("peer-b")) == Link(State.WORKS)


def test_a_closed_peer_port_is_named_if_the_daemon_answers_clients() -> None:
    link = link_to(port(accepts=False), client_port_of("peer-b"))
    assert link.state is State.PORT_BLOCKED
    assert "Connection refused, although its daemon answers on port" in link.problem


def test_another_daemon_is_not_taken_for_the_peer() -> None:
    assert link_to(port(accepts=False), client_port_of("peer-z")).state is State.SILENT
    assert link_to(peer_port_of("peer-z"), client_port_of("peer-z")).state is State.STRANGER


def test_a_voter_that_was_reverted_to_before_its_join_does_not_hold_up_a_recovery() -> None:
    """It has kept its id, but it forms a pool of its own and will never vote again."""
    link = link_to(peer_port_of("peer-b", pool="its-own"), client_port_of("peer-b", pool="its-own"))
    survey = Survey(links={Pair("peer-a", "peer-b"): link}, missing={"peer-b"})
    assert survey.voters_to_wait_for("peer-a", ["peer-b"]) == []
    assert survey.may_be_lost("peer-b")


def test_a_link_that_loses_large_packets_is_named_with_the_mtu() -> None:
    link = link_to(peer_port_of("peer-b"), client_port_of("peer-b", mtu=1500))
    assert link.state is State.LOSES_LARGE_PACKETS and "the full MTU of 655" in link.problem


def test_a_frozen_daemon_is_no_fault_of_the_network(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(probe, "ANSWER_S", 0.2)
    monkeypatch.setattr(client_port, "ANSWER_S", 0.2)
    assert link_to(port(accepts=True), port(accepts=True)) == Link(State.STALLED)
