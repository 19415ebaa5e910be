"""Identifies the service on a port that does not speak gd2raft's peer RPC.

The result helps an administrator who mistyped a port or probed a glusterd. One HTTP request and one
GlusterFS RPC call are sent, each on its own connection. This module must not depend on what a probe
is for.
"""

import asyncio
import contextlib

from gd2raft.sunrpc.oncrpc import encode_call
from gd2raft.sunrpc.records import frame

ASK_S = 1.0
READ_BYTES_MAX = 4096
SHOWN_BYTES_MAX = 24
XID = 0x67643272
GF_DUMP, GF_DUMP_VERSION, GF_DUMP_ALL = 123451501, 1, 1
"""The RPC program that every GlusterFS server offers to list its other programs."""
PING = b"GET /ping HTTP/1.0\r\n\r\n"
OURS = b"x-gluster-peer-id:"
"""A header that every gd2raft reply contains."""
REST_OF_OURS = "the REST API of gd2raft (this is its client port; peers use its peer port)"


async def who_answers(host: str, port: int) -> str:
    """Describe the service in a few words, or return "" if the connection is not accepted.

    Network errors are never raised.
    """
    heard = await _ask(host, port, PING)
    if heard is None:
        return ""
    if heard.startswith(b"HTTP/"):
        if OURS in heard.lower():
            return REST_OF_OURS
        return "an HTTP server that is not gd2raft"
    call = frame(encode_call(XID, GF_DUMP, GF_DUMP_VERSION, GF_DUMP_ALL, bytes(8)))
    reply = await _ask(host, port, call) or b""
    if reply[4:8] == XID.to_bytes(4, "big"):
        return "glusterd or a brick (it speaks GlusterFS RPC), which cannot join a gd2raft pool"
    if greeting := heard or reply:
        return f"a service that is not gd2raft and replied {greeting[:SHOWN_BYTES_MAX]!r}"
    return (
        "a service that does not reply: a daemon that hangs, another program, or gd2raft 0.1.0, "
        "which must be upgraded first"
    )


async def _ask(host: str, port: int, question: bytes) -> bytes | None:
    """Return the start of the reply, b"" if there is none, or None if the connection fails."""
    writer = None
    try:
        async with asyncio.timeout(ASK_S):
            reader, writer = await asyncio.open_connection(host, port)
            writer.write(question)
            heard = await reader.read(READ_BYTES_MAX)
            while (
                heard.startswith(b"HTTP/")
                and OURS not in heard.lower()
                and len(heard) < READ_BYTES_MAX
                and (more := await reader.read(READ_BYTES_MAX))
            ):
                heard += more
            return heard
    except OSError, TimeoutError:
        return None if writer is None else b""
    finally:
        if writer is not None:
            writer.close()
            with contextlib.suppress(OSError, TimeoutError):
                async with asyncio.timeout(ASK_S):
                    await writer.wait_closed()
