"""Makes a single ONC RPC call on a dedicated connection, for any program."""

import asyncio

from gd2raft.sunrpc.messages import BRICK_OUTPUT_BYTES_MAX
from gd2raft.sunrpc.oncrpc import AcceptStat, decode_reply, encode_call
from gd2raft.sunrpc.records import RecordAssembler, frame
from gd2raft.sunrpc.xdr import XdrError

_XID = 1


async def call(
    streams: tuple[asyncio.StreamReader, asyncio.StreamWriter],
    program: int,
    version: int,
    procedure: int,
    args: bytes,
) -> bytes:
    """Make the call, close the connection and return the undecoded results.

    The caller sets the deadline. Raises OSError, RecordError or XdrError.
    """
    reader, writer = streams
    try:
        writer.write(frame(encode_call(_XID, program, version, procedure, args, credential=True)))
        record = await _one_record(reader)
    finally:
        writer.transport.abort()
    reply = decode_reply(record)
    if reply.xid != _XID or reply.stat != AcceptStat.SUCCESS:
        raise XdrError(
            f"the request was refused by the RPC layer of the GlusterFS process (xid {reply.xid}, "
            f"status {reply.stat}); see its log"
        )
    return reply.results


async def _one_record(reader: asyncio.StreamReader) -> bytes:
    assembler = RecordAssembler(BRICK_OUTPUT_BYTES_MAX)
    while (record := assembler.pop()) is None:
        if not (data := await reader.read(65536)):
            raise XdrError("the process closed the connection without an answer; see its log")
        assembler.feed(data)
    return record
