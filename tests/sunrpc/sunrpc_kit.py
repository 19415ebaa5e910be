"""Shared helpers of the sunrpc tests: a fake backend, a raw ONC RPC client and a recording log."""

import asyncio
import contextlib
import struct
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from typing import Any

from gd2raft.sunrpc.backend import ConnectionInfo, GetspecReply, GetspecRequest, Limits
from gd2raft.sunrpc.oncrpc import encode_call
from gd2raft.sunrpc.records import RecordAssembler, frame
from gd2raft.sunrpc.server import SunRpcServer

DUMP, PORTMAP, HANDSHAKE = 123451501, 34123456, 14398633
WAIT_S = 20.0


class Backend:
    """Holds volfiles by key and ports by brick.

    `getspec_hook` runs inside getspec, and `broken` makes every call raise.
    """

    def __init__(self) -> None:
        self.specs: dict[str, str] = {}
        self.groups: dict[str, str] = {}
        self.xdata: dict[str, str] = {}
        self.ports: dict[str, int] = {}
        self.pids: dict[str, int] = {}
        self.refuse_sign_in = False
        self.broken = False
        self.requests: list[GetspecRequest] = []
        self.calls: list[tuple[Any, ...]] = []
        self.getspec_hook: Callable[[], Awaitable[None]] | None = None

    def _check(self) -> None:
        if self.broken:
            raise RuntimeError("backend is broken on purpose")

    async def await_port(self, brick: str, connection: ConnectionInfo) -> None:
        pass

    async def await_bricks(self, key: str, connection: ConnectionInfo) -> None:
        pass

    async def getspec(self, request: GetspecRequest) -> GetspecReply | None:
        self._check()
        self.requests.append(request)
        spec = self.specs.get(request.key)
        if self.getspec_hook:
            await self.getspec_hook()
        return (
            None
            if spec is None
            else GetspecReply(spec, dict(self.xdata), self.groups.get(request.key, ""))
        )

    def port_of_brick(self, brick: str, local_address: str) -> int:
        self._check()
        self.calls.append(("port", brick, local_address))
        return self.ports.get(brick, 0)

    def sign_in(self, connection: ConnectionInfo, brick: str, port: int, pid: int) -> bool:
        self._check()
        self.calls.append(("sign_in", brick, port, pid))
        if self.refuse_sign_in:
            return False
        self.ports[brick], self.pids[brick] = port, pid
        return True

    def sign_out(self, connection: ConnectionInfo, brick: str) -> None:
        self._check()
        self.calls.append(("sign_out", brick))
        self.ports.pop(brick, None)

    def volume_id(self, volume: str, connection: ConnectionInfo) -> str | None:
        self._check()
        return {"v1": "0f2f6ac2-7d3c-4f0e-9b57-8f9d4d6f6c11"}.get(volume)

    def event_notify(self, op: int, info: Mapping[str, str]) -> None:
        self._check()
        self.calls.append(("event", op, dict(info)))


class Log:
    def __init__(self) -> None:
        self.lines: list[tuple[str, str, dict[str, Any]]] = []

    def _add(self, level: str, event: str, fields: dict[str, Any]) -> None:
        self.lines.append((level, event, fields))

    def debug(self, event: str, /, **fields: Any) -> None:
        self._add("debug", event, fields)

    def info(self, event: str, /, **fields: Any) -> None:
        self._add("info", event, fields)

    def warning(self, event: str, /, **fields: Any) -> None:
        self._add("warning", event, fields)

    def error(self, event: str, /, **fields: Any) -> None:
        self._add("error", event, fields)

    def at(self, *levels: str) -> list[tuple[str, str, dict[str, Any]]]:
        return [line for line in self.lines if line[0] in levels]


class RunningServer:
    """A running server on its own port."""

    def __init__(self, backend: Backend, server: SunRpcServer, log: Log, port: int) -> None:
        self.backend = backend
        self.server = server
        self.log = log
        self.port = port

    async def client(self) -> Client:
        return Client(*await asyncio.open_connection("127.0.0.1", self.port))


class Client:
    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.reader = reader
        self.writer = writer
        self._assembler = RecordAssembler(64 << 20)
        self._xid = 100

    def send(self, data: bytes) -> None:
        self.writer.write(data)

    async def record(self) -> bytes:
        """Return the next record from the server.

        Raises EOFError if the server closed the connection.
        """
        async with asyncio.timeout(WAIT_S):
            while (record := self._assembler.pop()) is None:
                data = await self.reader.read(65536)
                if not data:
                    raise EOFError
                self._assembler.feed(data)
            return record

    async def closed_by_server(self) -> bool:
        try:
            await self.record()
        except EOFError, ConnectionError:
            return True
        return False

    async def call(
        self, program: int, version: int, procedure: int, args: bytes = b""
    ) -> tuple[int, bytes]:
        """Make one call and return (accept status, results)."""
        self._xid += 1
        self.send(frame(encode_call(self._xid, program, version, procedure, args, credential=True)))
        record = await self.record()
        xid, kind, denied, _flavor, _length, status = struct.unpack_from(">6I", record)
        assert (xid, kind, denied) == (self._xid, 1, 0)
        return status, record[24:]

    async def getspec(self, key: str) -> tuple[int, bytes]:
        """Call GETSPEC and return (op_ret, volfile)."""
        status, results = await self.call(HANDSHAKE, 2, 2, getspec_args(key))
        assert status == 0
        op_ret, _errno, size = struct.unpack_from(">iiI", results)
        return op_ret, results[12 : 12 + size]

    async def alive(self) -> bool:
        return await self.call(HANDSHAKE, 2, 3) == (0, bytes(12))

    def close(self) -> None:
        self.writer.transport.abort()


def opaque(data: bytes) -> bytes:
    return struct.pack(">I", len(data)) + data + b"\0" * (-len(data) % 4)


def getspec_args(key: str) -> bytes:
    return struct.pack(">I", 0) + opaque(key.encode()) + opaque(b"")


@contextlib.asynccontextmanager
async def running(
    limits: Limits | None = None, *, is_local: Callable[[str], bool] | None = None
) -> AsyncIterator[RunningServer]:
    backend, log = Backend(), Log()
    extra = {} if is_local is None else {"is_local": is_local}
    server = SunRpcServer(backend, limits=limits, log=log, **extra)  # type: ignore[arg-type]
    listener = await asyncio.start_server(server.serve, "127.0.0.1", 0)
    try:
        yield RunningServer(backend, server, log, listener.sockets[0].getsockname()[1])
    finally:
        listener.close()
        await server.close()
