"""The connection pool: shared connections, single dials, idle expiry and backoff for dead peers."""

import asyncio
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import Any

import pytest
from rpc_kit import ECHO, SLOW, RawPeer, Say, echo, policy, run, serving
from waiting import until

from gd2raft.daemon import event_loop
from gd2raft.rpc import hello, sockets, tcp_probes
from gd2raft.rpc.connection import Connection
from gd2raft.rpc.dispatch import Endpoint
from gd2raft.rpc.errors import DialFailed, HelloRefused, RpcClosed, RpcTimeout
from gd2raft.rpc.limits import RpcLimits
from gd2raft.rpc.opening import dial, split_address
from gd2raft.rpc.pool import ConnectionPool, PoolLimits


@asynccontextmanager
async def pooling(**more: Any) -> AsyncIterator[ConnectionPool]:
    pool = ConnectionPool(policy(), {}, **more)
    try:
        yield pool
    finally:
        await pool.close()


def free_address() -> str:
    with socket.socket() as sock:
        sock.bind(("127.14.0.9", 0))
        return f"127.14.0.9:{sock.getsockname()[1]}"


@asynccontextmanager
async def black_hole() -> AsyncIterator[str]:
    """Start a listener that accepts connections and never responds."""
    held: list[asyncio.StreamWriter] = []  # asyncio closes a writer that nothing refers to.
    server = await asyncio.start_server(lambda _, writer: held.append(writer), "127.14.0.8", 0)
    try:
        yield f"127.14.0.8:{server.sockets[0].getsockname()[1]}"
    finally:
        server.close()
        for writer in held:
            writer.close()


def test_a_call_waits_for_its_turn_to_dial_and_that_does_not_use_up_its_deadline() -> None:
    async def main() -> None:
        seen: list[Connection] = []
        limits = PoolLimits(dials_max=1, turn_s=3600)
        async with (
            serving(on_connection=seen.append) as server,
            pooling(pool_limits=limits) as pool,
        ):
            async with black_hole() as silent:
                first = asyncio.create_task(pool.call(silent, ECHO, Say("x"), 30))
                second = asyncio.create_task(pool.call(server.address, ECHO, Say("y"), 1))
                await asyncio.sleep(1.1)
                assert not seen and not second.done()
            with pytest.raises((DialFailed, HelloRefused)):
                await first
            assert (await second).text == "y"

    run(main())


def test_peers_that_never_answer_a_dial_do_not_keep_other_calls_waiting() -> None:
    async def main() -> None:
        limits = PoolLimits(dials_max=1)
        async with serving() as server, black_hole() as silent, pooling(pool_limits=limits) as pool:
            first = asyncio.create_task(pool.call(silent, ECHO, Say("x"), 30))
            await asyncio.create_task(pool.call(server.address, ECHO, Say("y"), 30))
            assert not first.done()
            first.cancel()

    run(main())


def test_many_callers_share_one_dial_and_one_connection() -> None:
    async def main() -> None:
        seen: list[Connection] = []
        async with serving(on_connection=seen.append) as server, pooling() as pool:
            replies = await asyncio.gather(
                *(pool.call(server.address, ECHO, Say("x", number=n), 30) for n in range(20))
            )
            assert [reply.number for reply in replies] == list(range(20))
            assert len(seen) == 1
            assert await pool.get(server.address) is await pool.get(server.address)

    run(main())


def test_a_lost_connection_is_replaced_by_the_next_call() -> None:
    async def main() -> None:
        async with serving() as server, pooling() as pool:
            first = await pool.get(server.address)
            first.abort("test")
            assert (await pool.call(server.address, ECHO, Say("x"), 30)).text == "x"
            assert await pool.get(server.address) is not first
            assert len(pool) == 1

    run(main())


def test_a_failed_dial_starts_a_reported_backoff_that_forget_clears() -> None:
    async def main() -> None:
        address = free_address()
        async with pooling(pool_limits=PoolLimits(backoff_first_s=60, backoff_max_s=60)) as pool:
            with pytest.raises(DialFailed, match="is gd2raft running there"):
                await pool.get(address)
            with pytest.raises(DialFailed, match="not tried again for"):
                await pool.call(address, ECHO, Say("x"), 30)
            host, port = split_address(address)
            pool.forget([address])
            async with serving() as server:
                relay = await asyncio.start_server(
                    lambda r, w: _relay(r, w, server.address), host, port
                )
                assert (await pool.call(address, ECHO, Say("x"), 30)).text == "x"
                relay.close()

    run(main())


def test_a_patient_caller_waits_out_a_short_backoff_only(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    sleep = asyncio.sleep
    monkeypatch.setattr(asyncio, "sleep", lambda seconds: sleep(seconds * 0.9))  # an early timer

    async def main() -> None:
        address = free_address()
        host, port = split_address(address)
        async with (
            pooling(pool_limits=PoolLimits(backoff_first_s=0.3, backoff_max_s=60)) as pool,
            serving() as server,
        ):
            with pytest.raises(DialFailed):
                await pool.get(address)
            relay = await asyncio.start_server(
                lambda r, w: _relay(r, w, server.address), host, port
            )
            with pytest.raises(DialFailed, match="not tried again"):
                await pool.call(address, ECHO, Say("x"), 30, patience_s=0.01)
            assert (await pool.call(address, ECHO, Say("x"), 30, patience_s=1.0)).text == "x"
            relay.close()

    run(main())


async def _relay(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, to: str) -> None:
    other = await RawPeer.open(to)

    async def copy(source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
        while data := await source.read(65536):
            sink.write(data)
        sink.close()

    await asyncio.gather(copy(reader, other.writer), copy(other.reader, writer))


def test_the_backoff_grows_to_its_limit() -> None:
    async def main() -> None:
        address = free_address()
        async with pooling(pool_limits=PoolLimits(backoff_first_s=1, backoff_max_s=5)) as pool:
            pauses = []
            for _ in range(5):
                with pytest.raises(DialFailed):
                    await pool.get(address)
                pauses.append(pool._failures[address].pause_s)
                pool._failures[address].until = 0
            assert pauses == [1, 2, 4, 5, 5]

    run(main())


def test_a_silent_listener_costs_no_more_than_the_callers_deadline() -> None:
    async def main() -> None:
        async with black_hole() as address, pooling(limits=RpcLimits(dial_timeout_s=20)) as pool:
            with pytest.raises(DialFailed, match="was not sent"):
                await pool.call(address, ECHO, Say("x"), 0.1)
            with pytest.raises(DialFailed, match=r"no gd2raft daemon answered within 0\.1 s"):
                await pool.dial(address, timeout_s=0.1)

    run(main())


def test_an_address_unreachable_from_the_local_address_is_reported() -> None:
    async def main() -> None:
        async with pooling(local_address="127.0.0.1") as pool:
            with pytest.raises(
                DialFailed,
                match=r"\[::1\]:24008: can't be reached from this daemon's own address 127\.0\.0\.1",
            ):
                await pool.dial("[::1]:24008", timeout_s=5)

    run(main())


def test_a_cancelled_dial_leaves_no_socket_behind() -> None:
    async def main() -> None:
        async with serving(limits=RpcLimits(handshake_deadline_s=60)) as server:
            for steps in range(12):
                task = asyncio.create_task(dial(server.address, policy(), Endpoint({})))
                for _ in range(steps):
                    await asyncio.sleep(0)
                task.cancel()
                with suppress(asyncio.CancelledError):
                    (await task).abort("it was faster")
            await until(lambda: not server.connections and server.handshakes == 0)

    run(main())


def test_an_unexpected_peer_at_the_address_is_refused() -> None:
    async def main() -> None:
        async with serving() as server, pooling() as pool:
            with pytest.raises(HelloRefused, match="peer-b answers there, not peer-z") as caught:
                await pool.get(server.address, expect_peer_id="peer-z")
            assert caught.value.code == hello.H_WRONG_PEER
            assert (
                await pool.get(server.address, expect_peer_id="peer-b")
            ).peer.peer_id == "peer-b"
            with pytest.raises(HelloRefused):
                await pool.dial(server.address, expect_peer_id="peer-z")
            await until(lambda: len(server.connections) == 1)

    run(main())


def test_outgoing_connections_are_bound_to_the_local_address() -> None:
    async def main() -> None:
        async with serving() as server, pooling(local_address="127.14.0.77") as pool:
            await pool.get(server.address)
            await until(lambda: server.connections)
            (connection,) = server.connections
            assert connection.remote.startswith("127.14.0.77:")

    run(main())


def test_excess_idle_connections_are_closed_oldest_first_and_busy_ones_stay() -> None:
    async def main() -> None:
        release = asyncio.Event()

        async def wait(_: Connection, request: Say) -> Say:
            await release.wait()
            return request

        handlers = {ECHO: echo, SLOW: wait}
        async with (
            serving(handlers) as busy,
            serving(handlers) as old,
            serving(handlers) as new,
            pooling(pool_limits=PoolLimits(connections_max=2)) as pool,
        ):
            waiting = asyncio.create_task(pool.call(busy.address, SLOW, Say("x"), 60))
            await until(lambda: len(pool) == 1)
            for server in (old, new):
                await pool.call(server.address, ECHO, Say("x"), 30)
            await until(lambda: not old.connections)
            assert len(pool) == 2
            assert busy.connections
            assert new.connections
            release.set()
            assert (await waiting).text == "x"

    run(main())


def test_unused_connections_expire() -> None:
    async def main() -> None:
        async with serving() as server, pooling(pool_limits=PoolLimits(idle_s=0.1)) as pool:
            await pool.call(server.address, ECHO, Say("x"), 30)
            await until(lambda: len(pool) == 0 and not server.connections)

    run(main())


def test_closing_the_pool_closes_connections_and_cancels_dials() -> None:
    async def main() -> None:
        async with serving() as server, black_hole() as hole:
            pool = ConnectionPool(policy(), {})
            connection = await pool.get(server.address)
            dialing = asyncio.create_task(pool.get(hole))
            await asyncio.sleep(0)
            await pool.close()
            assert connection.closed
            with pytest.raises(asyncio.CancelledError):
                await dialing
            with pytest.raises(RpcClosed, match="stopping"):
                await pool.get(server.address)

    run(main())


def test_dialling_time_counts_towards_the_deadline() -> None:
    async def never(_: Connection, request: Say) -> Say:
        await asyncio.Event().wait()
        return request

    async def main() -> None:
        async with serving({SLOW: never}) as server, pooling() as pool:
            await pool.get(server.address)
            with pytest.raises(RpcTimeout):
                await pool.call(server.address, SLOW, Say("x"), 0.1)

    run(main())


@pytest.mark.parametrize(
    "address", ["", "host", "host:", ":24008", "host:0", "host:65536", "host:x", "host:²"]
)
def test_an_invalid_address_is_refused(address: str) -> None:
    with pytest.raises(ValueError, match="host:port"):
        split_address(address)


def test_addresses_are_split() -> None:
    assert split_address("a.example:24008") == ("a.example", 24008)
    assert split_address("[fe80::1]:1") == ("fe80::1", 1)


def test_a_released_connection_is_closed_unless_it_is_used_again() -> None:
    async def main() -> None:
        async with serving({ECHO: echo}) as done, serving({ECHO: echo}) as used, pooling() as pool:
            for server in (done, used):
                await pool.call(server.address, ECHO, Say("x"), 30)
                pool.release(server.address)
            await pool.call(used.address, ECHO, Say("x"), 30)
            await until(lambda: not done.connections)
            assert len(pool) == 1 and used.connections

    asyncio.run(main())


def test_a_dial_gets_time_for_the_round_trips_of_its_handshake(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def main() -> None:
        async def late() -> None:
            await asyncio.sleep(1.0)

        async with serving(ready=late) as server, pooling() as pool:
            with pytest.raises(DialFailed):
                await pool.dial(server.address, timeout_s=0.5)
            monkeypatch.setattr(tcp_probes, "round_trip_s", lambda sock: 1.0)
            await (await pool.dial(server.address, timeout_s=0.5)).close()

    run(main())


def test_a_dial_that_is_cancelled_once_it_has_connected_closes_its_descriptor_only_once(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """With uvloop 0.22, the second close hit whichever file had got the same number."""
    opened: list[socket.socket] = []
    connect = sockets.connect

    async def connect_and_cancel(*arguments: Any) -> socket.socket:
        opened.append(await connect(*arguments))
        task = asyncio.current_task()
        assert task is not None
        task.cancel()
        return opened[0]

    monkeypatch.setattr(sockets, "connect", connect_and_cancel)

    async def main() -> None:
        async with serving() as server:
            connections = ConnectionPool(policy(), {})
            with pytest.raises(asyncio.CancelledError):
                await asyncio.create_task(connections.dial(server.address))
            await connections.close()

    event_loop.run(main())
    assert opened[0].detach() == -1
