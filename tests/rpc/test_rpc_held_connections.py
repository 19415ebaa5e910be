"""A held connection counts while the other kernel answers, and for no longer."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest
from packet_filters import drop_incoming
from rpc_kit import policy, run, serving
from waiting import until

from gd2raft.peers import held_connections
from gd2raft.peers.held_connections import HeldConnections
from gd2raft.rpc import wire
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.pool import ConnectionPool
from gd2raft.rpc.tcp_probes import PROBE_EVERY_S

pytestmark = pytest.mark.fast


@asynccontextmanager
async def holding() -> AsyncIterator[tuple[HeldConnections, Connection]]:
    """Yield the holder, and the other end of its connection."""
    async with serving() as server:
        membership = SimpleNamespace(address_of=lambda peer_id: server.address)
        held = HeldConnections(membership, ConnectionPool(policy(), {}))
        held.watch({"peer-b"})
        try:
            await until(lambda: held.connected() == {"peer-b"} and server.connections)
            (theirs,) = server.connections
            yield held, theirs
            theirs.abort("the test has ended")
        finally:
            await held.close()


def test_a_machine_that_is_cut_off_stops_counting_although_its_pings_arrive(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def main() -> None:
        async with holding() as (held, theirs):
            drop_incoming(theirs._transport.get_extra_info("socket"))
            monkeypatch.setattr(held_connections, "ACKNOWLEDGED_S", 0.15)
            for _ in range(5):
                await asyncio.sleep(0.05)
                theirs.send_frame(wire.Ping(), "ping")
            assert not held.connected() and not theirs.closed

    run(main())


def test_a_machine_counts_while_its_daemon_reads_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    async def main() -> None:
        async with holding() as (held, theirs):
            theirs._transport.pause_reading()
            monkeypatch.setattr(held_connections, "ACKNOWLEDGED_S", PROBE_EVERY_S / 2)
            await asyncio.sleep(PROBE_EVERY_S)
            await until(held.connected, "the kernel has answered a probe")

    run(main())


def test_a_peer_that_is_no_longer_watched_is_disconnected() -> None:
    async def main() -> None:
        async with holding() as (held, theirs):
            held.watch(set())
            await theirs.wait_closed()
            assert not held.connected()

    run(main())
