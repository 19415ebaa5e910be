"""A minimal client of a brick, which can only lock inodes.

There is no unlock. The brick releases all locks and cancels all waiting requests when the
connection is closed.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import uuid
from collections.abc import Mapping

from gd2raft.sunrpc import oncrpc
from gd2raft.sunrpc.dict_codec import decode_text_dict, encode_dict
from gd2raft.sunrpc.records import REQUEST_BYTES_MAX, RecordAssembler, RecordError, frame
from gd2raft.sunrpc.xdr import Reader, Writer, XdrError

FOP_PROGRAM = 1298437
SETVOLUME = (14398633, 2, 1)
INODELK = (FOP_PROGRAM, 400, 29)
"""The program, version and procedure of each call."""
WAIT_FOR_LOCK, WRITE_LOCK = 2, 1
OWNER = b"gd2raft\0"
INTERNAL_PID = -1
"""A brick delays the removal of a locked file, unless the lock's holder has a negative pid."""

_CREDENTIAL = bytes(Writer().i32(INTERNAL_PID).raw(bytes(28)).opaque(OWNER))


class InodeLocks:
    """Uses an open connection to a brick. Calls raise ConnectionError once it is closed."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._writer = writer
        self._xids = itertools.count(1)
        self._waiting: dict[int, asyncio.Future[bytes | None]] = {}
        self._reading = asyncio.create_task(self._read(reader))

    async def log_in(self, values: Mapping[str, str]) -> None:
        """Select the brick with `remote-subvolume`, and authenticate with the other values."""
        own = {
            "process-uuid": f"gd2raft-{uuid.uuid4()}",
            "fops-version": str(FOP_PROGRAM),
            "mgmt-version": "0",
        }
        reply = await self._call(SETVOLUME, Writer().opaque(encode_dict({**own, **values})))
        result, _errno = reply.i32(), reply.i32()
        if result < 0:
            why = decode_text_dict(reply.opaque(REQUEST_BYTES_MAX)).get("ERROR", "see its log")
            raise ConnectionRefusedError(f"the brick refused the connection: {why}")

    async def lock(self, gfid: str, domain: str) -> bool:
        """Wait for an exclusive lock on a whole inode. Return False if the brick refuses it."""
        request = Writer().raw(uuid.UUID(gfid).bytes).u32(WAIT_FOR_LOCK).u32(WRITE_LOCK)
        request.u32(WRITE_LOCK).u32(0).u64(0).u64(0).u32(0).opaque(OWNER)
        request.string(domain).u32(0).i32(-1).u32(0)  # The last three words mean "no xdata".
        return (await self._call(INODELK, request)).i32() >= 0

    async def close(self) -> None:
        self._writer.transport.abort()
        await self._reading

    async def _call(self, procedure: tuple[int, int, int], arguments: Writer) -> Reader:
        results = None
        if not (self._reading.done() or self._writer.is_closing()):
            xid = next(self._xids)
            self._waiting[xid] = reply = asyncio.get_running_loop().create_future()
            call = oncrpc.encode_call(
                xid, *procedure, bytes(arguments), credential=True, caller=_CREDENTIAL
            )
            self._writer.write(frame(call))
            results = await reply
        if not results:
            raise ConnectionError("the brick closed the connection or rejected the request")
        return Reader(results)

    async def _read(self, reader: asyncio.StreamReader) -> None:
        assembler = RecordAssembler()
        with contextlib.suppress(OSError, RecordError, XdrError):
            while data := await reader.read(65536):
                assembler.feed(data)
                while (record := assembler.pop()) is not None:
                    # The brick also sends calls, to report that clients are waiting for a lock.
                    if oncrpc.message_type(record) == oncrpc.REPLY:
                        reply = oncrpc.decode_reply(record)
                        self._answer(reply.xid, reply.results)
        for xid in list(self._waiting):
            self._answer(xid, None)

    def _answer(self, xid: int, results: bytes | None) -> None:
        if (waiting := self._waiting.pop(xid, None)) is not None and not waiting.done():
            waiting.set_result(results)
