"""A minimal client of a brick, which takes GlusterFS's own locks and changes pending marks.

Clients of a replicated or dispersed volume lock a file on its bricks for every change. While we
hold that lock, no change is half done and none begins. The brick releases all locks and cancels all
waiting requests when the connection closes. All calls raise OSError.
"""

import asyncio
import collections
import contextlib
import errno
import itertools
import os
import socket
import ssl
import struct
import uuid
from collections.abc import Mapping, Sequence
from typing import Self

from gd2raft.sunrpc import oncrpc
from gd2raft.sunrpc.brick_access import ALL_NAMES, Lock, Login, ProgramLocks, Times
from gd2raft.sunrpc.dict_codec import decode_text_dict, encode_dict
from gd2raft.sunrpc.records import REQUEST_BYTES_MAX, RecordAssembler, RecordError, frame
from gd2raft.sunrpc.xdr import Reader, Writer, XdrError

HANDSHAKE, SETVOLUME = (14398633, 2), 1
FOPS, LOOKUP, INODELK, ENTRYLK, XATTROP = (1298437, 400), 27, 29, 31, 33
SETXATTR = 17
GETACTIVELK = 51
POSIX_LOCKS = "glusterfs.posixlk-count"
"""In a lookup, the number of the locks that programs hold or wait for."""
SETLK, SETLKW, WRITE_LOCK, UNLOCK = 1, 2, 1, 2
WAIT, RELEASE, TRY = range(3)
"""The commands for a lock on a name."""
NUMBER_VALUE, BYTES_VALUE, TIMES_VALUE = 2, 6, 9
_VALUE_BYTES = {2: 8, 3: 8, 4: 8, 7: 16, 8: 148, 9: 36}
"""By type, the size of the values in a dictionary that have no length of their own."""
CONTENTION, NOTICES_MAX = (10, 11), 256
"""The calls with which a brick reports a client that waits for one of our locks."""
OWNER = b"gd2raft\0"
NO_DICT = struct.pack(">IiI", 0, -1, 0)
PRIVILEGED_PORTS = range(1023, 511, -1)
CLOSED = "the brick closed the connection or rejected the request"
Call = tuple[int, Writer]
"""A procedure and its arguments."""


class Rejected(OSError):
    """The brick has answered a request with an error."""


class BrickLocks:
    """A connection to a brick. Calls can overlap, and raise ConnectionError once it is closed."""

    internal_pid, process_name = -1, "gd2raft"

    def __init__(
        self,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        login: Login,
        *,
        delay_removal: bool,
    ) -> None:
        self._writer, self.login = writer, login
        # A brick delays the removal of a locked file, unless the lock's holder has a negative pid.
        pid = 0 if delay_removal else self.internal_pid
        self._caller = bytes(Writer().i32(pid).raw(bytes(28)).opaque(OWNER))
        self.notices = collections.deque[bytes](maxlen=NOTICES_MAX)
        """The latest CONTENTION calls. Each contains the gfid and the domain of a lock."""
        self._xids = itertools.count(1)
        self._waiting: dict[int, asyncio.Future[bytes | None]] = {}
        self._reading = asyncio.create_task(self._read(reader))

    @classmethod
    async def log_in(cls, connection: socket.socket, login: Login, *, delay_removal: bool) -> Self:
        """Log in through a duplicate of a connected socket."""
        tls = await asyncio.to_thread(_tls_context, *login.tls) if login.tls else None
        streams = await asyncio.open_connection(
            sock=connection.dup(), ssl=tls, server_hostname="" if tls else None
        )
        async with contextlib.AsyncExitStack() as unless_accepted:
            locks = cls(*streams, login, delay_removal=delay_removal)
            unless_accepted.push_async_callback(locks.close)
            await locks._greet(login)
            unless_accepted.pop_all()
        return locks

    async def close(self) -> None:
        self._writer.transport.abort()
        await self._reading

    async def lock(self, lock: Lock) -> None:
        """Wait for a lock. After a cancellation, only `close` withdraws the request."""
        await self._operate(_locking(lock, WAIT))

    async def try_locks(self, locks: Sequence[Lock]) -> list[int]:
        """Take locks without waiting. Return the error number of each, or 0 if it was granted."""
        return await self._errors([_locking(lock, TRY) for lock in locks])

    async def unlock(self, *locks: Lock) -> None:
        await self._operate(*(_locking(lock, RELEASE) for lock in locks))

    async def look_up(self, gfid: str, name: bytes = b"") -> None:
        """Make the brick read a file, or a name in the directory `gfid`, and update its caches."""
        await self._operate((LOOKUP, lookup_of(gfid, name)))

    async def program_locks(self, gfids: Sequence[str]) -> dict[str, ProgramLocks]:
        """Describe the `fcntl` and `flock` locks of those files that have any."""
        before = await self._lock_counts(gfids)
        locked = list(before)
        calls = [(GETACTIVELK, Writer().raw(uuid.UUID(g).bytes).raw(NO_DICT)) for g in locked]
        replies = await self._call(calls)
        # A lock that is released in between must not look like one that is awaited.
        after = await self._lock_counts(locked)
        found = {}
        for gfid, (held, _, rest) in zip(locked, replies, strict=True):
            if held >= 0:
                is_awaited = min(before[gfid], after.get(gfid, 0)) > held
                found[gfid] = ProgramLocks(_lock_starts(rest), is_awaited)
        return found

    async def _lock_counts(self, gfids: Sequence[str]) -> dict[str, int]:
        asked = encode_values({POSIX_LOCKS: 1})
        replies = await self._call([(LOOKUP, lookup_of(gfid, b"").raw(asked)) for gfid in gfids])
        counts = {}
        for gfid, (result, _, rest) in zip(gfids, replies, strict=True):
            if result >= 0 and (count := int.from_bytes(decode_values(rest).get(POSIX_LOCKS, b""))):
                counts[gfid] = count
        return counts

    async def add_to_counters(
        self, gfid: str, deltas: Mapping[str, Sequence[int]], *, wide: bool
    ) -> None:
        """Add to the 32-bit or `wide` counters in extended attributes, and update the heal index."""
        request = Writer().raw(uuid.UUID(gfid).bytes).u32(int(wide))
        values = {
            name: struct.pack(f">{len(numbers)}{'q' if wide else 'i'}", *numbers)
            for name, numbers in deltas.items()
        }
        await self._operate((XATTROP, request.raw(encode_values(values))))

    async def raise_times(self, gfid: str, times: Times) -> None:
        """Set each of a file's recorded times, unless the brick has a later one."""
        request = Writer().raw(uuid.UUID(gfid).bytes).u32(0)
        await self._operate((SETXATTR, request.raw(encode_values({"set-ctime-mdata": times}))))

    async def _greet(self, login: Login) -> None:
        values = {
            "remote-subvolume": login.brick,
            "process-uuid": f"CTX_ID:{uuid.uuid4()}-GRAPH_ID:0-PID:{os.getpid()}-HOST:gd2raft"
            "-PC_NAME:locks-RECON_NO:-0",
            "process-name": self.process_name,
            "username": login.username,
            "password": login.password,
            "fops-version": str(FOPS[0]),
            "mgmt-version": "0",
            "opversion": str(login.op_version),
        }
        greeting = SETVOLUME, Writer().opaque(encode_dict(values))
        ((result, _, rest),) = await self._call([greeting], HANDSHAKE)
        if result < 0:
            why = "see its log"
            with contextlib.suppress(XdrError):
                why = decode_text_dict(rest.opaque(REQUEST_BYTES_MAX)).get("ERROR", why)
            raise ConnectionRefusedError(f"the brick refused the connection: {why}")

    async def _operate(self, *calls: Call) -> None:
        for number in filter(None, await self._errors(calls)):
            raise Rejected(number, os.strerror(number))

    async def _errors(self, calls: Sequence[Call]) -> list[int]:
        replies = await self._call([(number, rest.raw(NO_DICT)) for number, rest in calls])
        return [(number or errno.EIO) if result < 0 else 0 for result, number, _ in replies]

    async def _call(
        self, calls: Sequence[Call], program: tuple[int, int] = FOPS
    ) -> list[tuple[int, int, Reader]]:
        """Send calls at once. Return the result of each, its error number and the rest of its reply."""
        if self._reading.done() or self._writer.is_closing():
            raise ConnectionError(CLOSED)
        replies, frames, loop = [], [], asyncio.get_running_loop()
        for procedure, arguments in calls:
            xid = next(self._xids)
            replies.append(self._waiting.setdefault(xid, loop.create_future()))
            call = oncrpc.encode_call(
                xid, *program, procedure, bytes(arguments), credential=True, caller=self._caller
            )
            frames.append(frame(call))
        # A brick does not notice a second call in the same TLS record.
        for data in frames if self.login.tls else [b"".join(frames)]:
            self._writer.write(data)
        return [_outcome(await reply) for reply in replies]

    async def _read(self, reader: asyncio.StreamReader) -> None:
        assembler = RecordAssembler()
        with contextlib.suppress(OSError, RecordError, XdrError):
            while data := await reader.read(65536):
                assembler.feed(data)
                while (record := assembler.pop()) is not None:
                    if oncrpc.message_type(record) == oncrpc.REPLY:
                        reply = oncrpc.decode_reply(record)
                        self._answer(reply.xid, reply.results)
                    elif int.from_bytes(record[20:24]) in CONTENTION:
                        self.notices.append(record)
        for xid in list(self._waiting):
            self._answer(xid, None)

    def _answer(self, xid: int, results: bytes | None) -> None:
        if (waiting := self._waiting.pop(xid, None)) is not None and not waiting.done():
            waiting.set_result(results)


def lookup_of(gfid: str, name: bytes) -> Writer:
    own, nothing = uuid.UUID(gfid).bytes, bytes(16)
    return Writer().raw(nothing + own if name else own + nothing).u32(0).opaque(name)


def encode_values(values: Mapping[str, bytes | int | Times]) -> bytes:
    """Encode the dictionary of a file operation, which differs from that of the handshake."""
    writer = Writer().u32(0).i32(len(values)).u32(len(values))
    for key, value in values.items():
        writer.opaque(os.fsencode(key) + b"\0")
        if isinstance(value, int):
            writer.u32(NUMBER_VALUE).u64(value)
        elif isinstance(value, Times):
            seconds, nanoseconds = zip(value.accessed, value.modified, value.changed, strict=True)
            writer.u32(TIMES_VALUE).raw(struct.pack(">3q3I", *seconds, *nanoseconds))
        else:
            writer.u32(BYTES_VALUE).opaque(value)
    return bytes(writer)


def decode_values(reader: Reader) -> dict[str, bytes]:
    reader.take(8)
    values = {}
    for _ in range(reader.u32()):
        key = os.fsdecode(reader.opaque(REQUEST_BYTES_MAX).rstrip(b"\0"))
        size = _VALUE_BYTES.get(reader.u32())
        values[key] = reader.take(size) if size else reader.opaque(REQUEST_BYTES_MAX)
    return values


def _lock_starts(reader: Reader) -> tuple[int, ...]:
    """Read the first byte of each lock from the reply to GETACTIVELK."""
    decode_values(reader)
    starts = []
    while reader.u32():
        (start,) = struct.unpack(">8xQ12x", reader.take(28))
        starts.append(start)
        reader.opaque(REQUEST_BYTES_MAX)  # The owner.
        reader.opaque(REQUEST_BYTES_MAX)  # The client.
        reader.u32()  # The flags.
    return tuple(starts)


def _locking(lock: Lock, command: int) -> Call:
    request = Writer().raw(uuid.UUID(lock.gfid).bytes)
    if lock.name:
        request.u32(command).u32(WRITE_LOCK).u64(int(lock.name != ALL_NAMES)).opaque(lock.name)
    else:
        kind = UNLOCK if command == RELEASE else WRITE_LOCK
        request.u32(SETLKW if command == WAIT else SETLK).u32(kind)
        request.u32(kind).u32(0).u64(0).u64(0).u32(0).opaque(OWNER)
    return ENTRYLK if lock.name else INODELK, request.string(lock.domain)


def _outcome(results: bytes | None) -> tuple[int, int, Reader]:
    if not results or len(results) < 8:
        raise ConnectionError(CLOSED)
    reader = Reader(results)
    return reader.i32(), reader.i32(), reader


async def connect(login: Login) -> socket.socket:
    loop, failure = asyncio.get_running_loop(), OSError(f"{login.host} has no address")
    addresses = await loop.getaddrinfo(login.host, login.port, type=socket.SOCK_STREAM)
    for family, kind, protocol, _, address in addresses:
        with contextlib.ExitStack() as unless_connected:
            connection = unless_connected.enter_context(socket.socket(family, kind, protocol))
            connection.setblocking(False)
            if login.privileged:
                _bind_privileged(connection)
            try:
                await loop.sock_connect(connection, address)
            except OSError as error:
                failure = error
                continue
            unless_connected.pop_all()
            return connection
    raise failure


def _bind_privileged(connection: socket.socket) -> None:
    for port in PRIVILEGED_PORTS:
        with contextlib.suppress(OSError):
            connection.bind(("", port))
            return
    raise OSError("server.allow-insecure is off, and no privileged port is free")


def _tls_context(certificate: str, key: str, authority: str) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False  # GlusterFS checks only who signed a certificate.
    context.load_cert_chain(certificate, key, password="")
    context.load_verify_locations(authority)
    return context
