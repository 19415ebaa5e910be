"""Requests volfiles as GlusterFS's processes do, with GETSPEC of the handshake program."""

import asyncio

from bench.rig.rest import CLIENT_PORT
from gd2raft.sunrpc.client import call
from gd2raft.sunrpc.dict_codec import encode_dict
from gd2raft.sunrpc.xdr import Writer

from .peer import Peer

HANDSHAKE = 14398633
ASK_S = 20


def volfile_ask(key: str, op_version: int = 100000) -> tuple[int, int, int, bytes]:
    """Return the program, version, procedure and arguments of the request."""
    xdata = encode_dict({"max-op-version": str(op_version)})
    return HANDSHAKE, 2, 2, bytes(Writer().u32(0).string(key).opaque(xdata))


def volfile(peer: Peer, key: str) -> bytes:
    """Return the volfile that the peer serves for this key. A mount uses the volume's name."""
    answer = volfile_answer(peer, key)
    return answer[: answer.rindex(b"end-volume")]


def volfile_answer(peer: Peer, key: str) -> bytes:
    """Return the whole reply, including the other servers that it lists."""

    async def asked() -> bytes:
        streams = await asyncio.open_connection(sock=peer.machine.connect(CLIENT_PORT))
        return await asyncio.wait_for(call(streams, *volfile_ask(key)), ASK_S)

    answer = asyncio.run(asked())
    assert b"end-volume" in answer, f"{peer} gives no volfile for {key}: {answer!r}"
    return answer
