"""Sends requests to a peer over HTTPS."""

import json
import sys

from bench.rig.rest import CLIENT_PORT
from kit.peer import Peer

ASK = """
import asyncio, json, os, struct, sys
from gd2raft.sunrpc.client import call
from gd2raft.sunrpc.xdr import Writer
address, port, uid, asks = sys.argv[1], int(sys.argv[2]), int(sys.argv[3]), json.loads(sys.argv[4])
os.setuid(uid)
async def one(program, version, procedure, args):
    streams = await asyncio.open_connection(address, port)
    return await asyncio.wait_for(call(streams, program, version, procedure, bytes.fromhex(args)), 20)
for ask in asks:
    print(asyncio.run(one(*ask)).hex())
"""


def asked(by: Peer, of: Peer, asks: list[tuple[int, int, int, bytes]], uid: int = 0) -> list[bytes]:
    """Return the replies of a peer's GlusterFS port to a process on another peer's machine."""
    words = json.dumps([(*ask[:3], ask[3].hex()) for ask in asks])
    done = by.machine.run(
        [sys.executable, "-c", ASK, of.address, str(CLIENT_PORT), str(uid), words]
    )
    assert done.returncode == 0, done.stderr
    return [bytes.fromhex(line) for line in done.stdout.split()]
