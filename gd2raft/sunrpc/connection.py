"""One connection, which reads and writes whole records within size limits and deadlines.

It also tracks which volfiles the client holds. It knows nothing about programs or the backend.
"""

import asyncio
from collections.abc import Callable

from gd2raft.core.security.buffer_budget import BufferBudget
from gd2raft.sunrpc.backend import ConnectionInfo, GetspecRequest, Limits
from gd2raft.sunrpc.records import RecordAssembler, frame
from gd2raft.tasks import loop_time

_CHUNK_BYTES = 64 * 1024
_CLOSE_S = 5.0


class ConnectionClosedError(Exception):
    """The connection must be closed. The message gives the reason for the log."""


class Watch:
    """A volfile that a connection has requested, and the versions that it knows about.

    `answered` is False while the first reply is being built, so that a change during that time is
    still noticed. `given` is the hash of the volfile that was sent. `announced` is the hash for which
    the last FETCHSPEC was sent, so that each change is announced only once.
    """

    __slots__ = ("announced", "answered", "given", "group", "request")

    def __init__(self, request: GetspecRequest) -> None:
        self.request = request
        self.group = request.key
        self.answered = False
        self.given = ""
        self.announced = ""


class Connection:
    """A client's connection.

    `answering` is held while a request is answered, so that a callback never overtakes the reply
    that it should follow.
    """

    def __init__(
        self,
        info: ConnectionInfo,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        limits: Limits,
        connected_at: float,
        budget: BufferBudget,
        of_root: bool,
    ) -> None:
        self.info = info
        peer = "unix socket" if info.is_unix else f"{info.peer_host}:{info.peer_port}"
        self.log_fields = {"connection": info.id, "peer": peer}
        self.connected_at = connected_at
        self.answering = asyncio.Lock()
        self.watches: dict[str, Watch] = {}
        """The volfiles by key. Only a local process that serves several members has several."""
        self.dropped: set[str] = set()
        """The volfiles of detached members. Sending one would attach its member again."""
        self.unconfirmed = False  # Notified of a change, and not yet known to have applied it.
        self.is_dismissed = False  # It ends after the present reply.
        self.of_root = of_root
        """Whether the client runs on this machine, as root or as this daemon's user."""
        self._reader = reader
        self._writer = writer
        self._limits = limits
        self._assembler = RecordAssembler(limits.record_bytes_max)
        self.budget = budget
        self._callbacks = 0

    async def receive(self) -> bytes | None:
        """Return the next record, or None if the stream ended between records.

        Idle time is unlimited, but a started record must be complete within `record_s`. Raises
        RecordError, ConnectionClosedError or OSError.
        """
        deadline: float | None = None
        while (record := self._assembler.pop()) is None:
            if deadline is None and self._assembler.partial:
                deadline = loop_time() + self._limits.record_s
            data = await self._read(deadline)
            if not data:
                self._check_whole()
                return None
            self._assembler.feed(data)
            self.budget.hold(self, self._assembler.buffered)
        self.budget.hold(self, self._assembler.buffered)
        return record

    async def _read(self, deadline: float | None) -> bytes:
        if deadline is None:
            return await self._reader.read(_CHUNK_BYTES)
        try:
            async with asyncio.timeout_at(deadline):
                return await self._reader.read(_CHUNK_BYTES)
        except TimeoutError as error:
            raise ConnectionClosedError(
                "the other end began a message, but it was not complete after "
                f"{self._limits.record_s:g} s"
            ) from error

    def _check_whole(self) -> None:
        if self._assembler.partial:
            raise ConnectionClosedError(
                "the other end closed the connection in the middle of a message"
            )

    def send(self, record: bytes) -> None:
        """Queue a record for sending.

        Raises ConnectionClosedError if the client is stuck and too much data is already unsent.
        """
        if self._writer.is_closing():
            raise ConnectionClosedError("closed by the other end")
        pending = self._writer.transport.get_write_buffer_size()
        if pending > self._limits.pending_bytes_max:
            raise ConnectionClosedError(
                f"the other end is not reading its replies: {pending} bytes are unread, and the "
                f"limit is {self._limits.pending_bytes_max}"
            )
        self._writer.write(frame(record))

    def call_back(self, encode: Callable[[int], bytes]) -> None:
        """Send a callback that `encode` builds from its xid. GlusterFS never replies to one."""
        self._callbacks = (self._callbacks + 1) & 0xFFFFFFFF
        self.send(encode(self._callbacks))

    async def drain(self) -> None:
        """Wait until the client reads its replies. This throttles pipelined requests."""
        if not self._writer.transport.get_write_buffer_size():
            return
        try:
            async with asyncio.timeout(self._limits.drain_s):
                await self._writer.drain()
        except TimeoutError as error:
            raise ConnectionClosedError(
                f"the other end has left its replies unread for {self._limits.drain_s:g} s"
            ) from error

    def gone(self) -> bool:
        """Return whether the client has closed the connection and no longer waits for a reply."""
        return self._reader.at_eof() or self._writer.is_closing()

    def abort(self) -> None:
        """Drop the connection immediately, discarding unsent data."""
        self._writer.transport.abort()

    async def close(self) -> None:
        """Close the connection, waiting a limited time for the last replies to be sent."""
        self._writer.close()
        try:
            async with asyncio.timeout(_CLOSE_S):
                await self._writer.wait_closed()
        except OSError, TimeoutError:
            self.abort()
