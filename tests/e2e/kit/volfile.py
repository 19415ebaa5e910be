"""Volfiles as GlusterFS's processes ask a daemon for them: GETSPEC of its handshake program."""

from __future__ import annotations

import asyncio

from gd2raft.sunrpc.client import call
from gd2raft.sunrpc.dict_codec import encode_dict
from gd2raft.sunrpc.xdr import Writer

from .peer import REST_PORT, Peer

HANDSHAKE = 14398633
ASK_S = 20


def volfile_ask(key: str, op_version: int = 100000) -> tuple[int, int, int, bytes]:
    """Program, version, procedure and arguments."""
    xdata = encode_dict({"max-op-version": str(op_version)})
    return HANDSHAKE, 2, 2, bytes(Writer().u32(0).string(key).opaque(xdata))


def volfile(peer: Peer, key: str) -> bytes:
    """What the peer gives a client for this key: a volume's name, for one that mounts it."""
    answer = volfile_answer(peer, key)
    return answer[: answer.rindex(b"end-volume")]


def volfile_answer(peer: Peer, key: str) -> bytes:
    """The whole answer, with the further servers that it names."""

    async def asked() -> bytes:
        streams = await asyncio.open_connection(sock=peer.machine.connect(REST_PORT))
        return await asyncio.wait_for(call(streams, *volfile_ask(key)), ASK_S)

    answer = asyncio.run(asked())
    assert b"end-volume" in answer, f"{peer} gives no volfile for {key}: {answer!r}"
    return answer
