"""GETSPEC as bricks and clients send it to port 24007: the volfile that glusterd, or gd2raft in its
place, gives out.
"""

import socket
import struct

from bench.rig.glusterd_rpc import LAST_FRAGMENT, REPLY_HEADER_BYTES, pack_dict
from bench.rig.namespaces import Host

PROGRAM, VERSION, GETSPEC = 14398633, 2, 2
CREDENTIAL = struct.pack(">7I", 390039, 24, 0, 0, 0, 0, 4) + bytes(4)
NO_VERIFIER = bytes(8)


def getspec(host: Host, key: str) -> str:
    """Request a volfile on the machine itself. Return "" if there is none for that key."""
    ask = pack_dict({"min-op-version": "1", "max-op-version": "110000"})
    body = (
        struct.pack(">6I", 1, 0, 2, PROGRAM, VERSION, GETSPEC)
        + CREDENTIAL
        + NO_VERIFIER
        + struct.pack(">I", 0)
        + _opaque(key.encode())
        + _opaque(ask)
    )
    with host.network():
        connection = socket.create_connection((host.address, 24007), timeout=30.0)
    with connection:
        connection.sendall(struct.pack(">I", LAST_FRAGMENT | len(body)) + body)
        size = struct.unpack(">I", _exactly(connection, 4))[0] & ~LAST_FRAGMENT
        reply = _exactly(connection, size)[REPLY_HEADER_BYTES:]
    result, _, length = struct.unpack_from(">iiI", reply)
    return reply[12 : 12 + length].decode() if result > 0 else ""


def _opaque(data: bytes) -> bytes:
    return struct.pack(">I", len(data)) + data + bytes(-len(data) % 4)


def _exactly(connection: socket.socket, size: int) -> bytes:
    data = bytearray()
    while len(data) < size:
        part = connection.recv(size - len(data))
        if not part:
            raise OSError("the connection was closed before the answer was whole")
        data += part
    return bytes(data)
