"""One port for HTTP and ONC RPC: protocol detection, and a mux that hands over sockets."""

import asyncio
import contextlib
import errno
import socket
from collections.abc import AsyncIterator
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from sunrpc_kit import Log
from waiting import until

from gd2raft.port_mux import PEEK_BYTES, PortMux, classify

pytestmark = pytest.mark.fast


@pytest.mark.parametrize(
    ("first", "kind"),
    [
        (b"", None),
        (b"G", None),
        (b"GET ", "http"),
        (b"POST /v1/volumes HTTP/1.1\r\n", "http"),
        (b"OPTIONS * HTTP/1.1", "http"),
        (b"get /", "garbage"),
        (b"SSH-2.0-", "garbage"),
        (b"A" * 21, "garbage"),
        (b"\x80", "sunrpc"),
        (b"\x80\0\0\x8c", "sunrpc"),
        (b"\0\0\0\x10", "sunrpc"),
        (b"\x16", None),
        (b"\x16\x03\x01", "tls"),
        (b"\x16\x02", "garbage"),
        (b"\xff\xff", "garbage"),
        (b"\r\n", "garbage"),
    ],
)
def test_the_first_bytes_identify_the_protocol(first: bytes, kind: str | None) -> None:
    assert classify(first) == kind


@given(st.binary(max_size=PEEK_BYTES))
def test_more_bytes_never_change_a_verdict(data: bytes) -> None:
    verdicts = [classify(data[:n]) for n in range(len(data) + 1)]
    known = [v for v in verdicts if v is not None]
    assert verdicts == [None] * (len(verdicts) - len(known)) + known
    assert not known or known[0] == "http" or len(set(known)) == 1
    assert len(data) < PEEK_BYTES or known, "a full peek is always decided"


class Receiver:
    """Receives the sockets that the mux hands over."""

    def __init__(self) -> None:
        self.taken: list[tuple[str, socket.socket]] = []

    def taker(self, kind: str) -> Any:
        async def take(sock: socket.socket) -> None:
            self.taken.append((kind, sock))

        return take

    def close(self) -> None:
        for _kind, sock in self.taken:
            sock.close()


class Listener(socket.socket):
    """A listener whose next accept calls fail with the given errors."""

    failures: list[int] = []

    def accept(self) -> Any:
        if self.failures:
            code = self.failures.pop(0)
            raise OSError(code, errno.errorcode[code])
        return super().accept()


@contextlib.asynccontextmanager
async def mux(**options: Any) -> AsyncIterator[tuple[PortMux, Receiver, Log, Listener]]:
    listener, receiver, log = Listener(socket.AF_INET, socket.SOCK_STREAM), Receiver(), Log()
    listener.failures = []
    listener.bind(("127.0.0.1", 0))
    listener.listen(64)
    handoffs = {"http": receiver.taker("http"), "sunrpc": receiver.taker("sunrpc")}
    handoffs |= {kind: options.pop(kind) for kind in ("http", "tls") if kind in options}
    port = PortMux(listener, handoffs, log=log, **options)
    task = asyncio.create_task(port.run())
    try:
        yield port, receiver, log, listener
    finally:
        task.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await task
        receiver.close()


async def connect(listener: Listener) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    return await asyncio.open_connection(*listener.getsockname())


async def is_closed(reader: asyncio.StreamReader) -> bool:
    async with asyncio.timeout(20):
        try:
            return await reader.read() == b""
        except ConnectionError:
            return True


def test_sockets_are_handed_over_with_every_byte_unread() -> None:
    async def main() -> None:
        async with mux() as (_port, receiver, _log, listener):
            for first in (b"GET / HTTP/1.1\r\n", b"\x80\0\0\4abcd"):
                _reader, writer = await connect(listener)
                writer.write(first)
                await until(lambda: len(receiver.taken) > 0, "the hand-over")
                kind, sock = receiver.taken.pop()
                assert kind == ("http" if first[:1] == b"G" else "sunrpc")
                assert not sock.getblocking()
                assert await asyncio.get_running_loop().sock_recv(sock, 100) == first
                sock.close()
                writer.close()

    asyncio.run(main())


def test_a_request_that_arrives_byte_by_byte_is_recognised_without_spinning() -> None:
    looks: list[bytes] = []

    def counted(first: bytes) -> str | None:
        looks.append(first)
        return classify(first)

    async def main() -> None:
        async with mux(kind_of=counted) as (_port, receiver, _log, listener):
            whole, half = (await connect(listener))[1], (await connect(listener))[1]
            whole.write(b"DELET")
            half.write(b"PUT")
            half.write_eof()
            await until(
                lambda: looks.count(b"PUT") >= 4, "the half-closed connection to be checked again"
            )
            assert looks.count(b"PUT") < 100, "looked at without a pause"
            assert looks.count(b"DELET") <= 2, "bytes that were seen don't wake the mux again"
            for letter in (b"E", b" "):
                whole.write(letter)
            await until(lambda: bool(receiver.taken), "the hand-over")
            assert receiver.taken[0][0] == "http"
            whole.close()
            half.close()

    asyncio.run(main())


def test_a_flood_of_silent_connections_stays_within_the_cap() -> None:
    async def main() -> None:
        async with mux(undecided_max=4) as (port, _hands, _log, listener):
            # all in the backlog before the mux runs
            flood = [socket.create_connection(listener.getsockname()) for _ in range(50)]
            highest = 0
            for _ in range(500):
                await asyncio.sleep(0)
                highest = max(highest, port.undecided)
            assert highest == 4
            for sock in flood:
                sock.close()

    asyncio.run(main())


def test_garbage_and_unserved_tls_are_closed_with_a_log_line() -> None:
    async def main() -> None:
        async with mux() as (port, receiver, log, listener):
            for first in (b"\xff\xff", b"\x16\x03\x01\x02"):
                reader, writer = await connect(listener)
                writer.write(first)
                assert await is_closed(reader)
                writer.close()
            assert len(log.at("warning")) == 2
            assert (receiver.taken, port.undecided) == ([], 0)

    asyncio.run(main())


def test_tls_is_handed_over_when_it_is_served() -> None:
    async def main() -> None:
        receiver = Receiver()
        async with mux(tls=receiver.taker("tls")) as (_port, _hands, _log, listener):
            _reader, writer = await connect(listener)
            writer.write(b"\x16\x03\x01")
            await until(lambda: [k for k, _ in receiver.taken] == ["tls"], "the hand-over")
            receiver.close()
            writer.close()

    asyncio.run(main())


def test_a_silent_or_disconnected_client_is_closed() -> None:
    async def main() -> None:
        async with mux(decide_s=0.2) as (port, receiver, _log, listener):
            silent, half = await connect(listener), await connect(listener)
            half[1].write(b"GE")
            assert await is_closed(silent[0])
            assert await is_closed(half[0])
            _reader, writer = await connect(listener)
            writer.write_eof()
            await until(lambda: port.undecided == 0, "the disconnected client to be closed")
            assert receiver.taken == []
            for _r, w in (silent, half, (_reader, writer)):
                w.close()

    asyncio.run(main())


def test_silent_connections_do_not_block_others() -> None:
    async def main() -> None:
        async with mux(undecided_max=3) as (port, receiver, _log, listener):
            silent = [await connect(listener) for _ in range(10)]
            _reader, writer = await connect(listener)
            writer.write(b"\x80")
            await until(lambda: bool(receiver.taken), "the active client to be handed over")
            await until(lambda: port.undecided <= 3, "the oldest connection to be dropped")
            assert await is_closed(silent[0][0])
            for _r, w in (*silent, (_reader, writer)):
                w.close()

    asyncio.run(main())


@pytest.mark.parametrize("code", [errno.EMFILE, errno.ENFILE, errno.ECONNABORTED])
def test_the_mux_survives_a_failing_accept(code: int) -> None:
    async def main() -> None:
        async with mux() as (_port, receiver, log, listener):
            first = await connect(listener)
            first[1].write(b"\x80")
            await until(lambda: len(receiver.taken) == 1, "the first connection")
            listener.failures = [code, code]
            second = await connect(listener)
            second[1].write(b"\x80")
            await until(
                lambda: len(receiver.taken) == 2, "the second connection, after the failures"
            )
            assert not listener.failures
            assert len(log.at("warning")) == (0 if code == errno.ECONNABORTED else 2)
            for _r, w in (first, second):
                w.close()

    asyncio.run(main())


def test_a_failed_handover_loses_only_that_socket() -> None:
    async def main() -> None:
        async def fail(_sock: socket.socket) -> None:
            raise RuntimeError("broken on purpose")

        async with mux(http=fail) as (_port, receiver, log, listener):
            reader, writer = await connect(listener)
            writer.write(b"GET /")
            assert await is_closed(reader)
            assert len(log.at("error")) == 1
            _reader, other = await connect(listener)
            other.write(b"\x80")
            await until(lambda: bool(receiver.taken), "the other connection")
            writer.close()
            other.close()

    asyncio.run(main())
