"""Asks a daemon for its id on its client port, in a small request or in one of the full size.

This needs neither the peer port nor TLS, whose handshake consists of large packets. Every release
names its peer and its pool in each HTTP reply, even if it refuses the request. Anyone can repeat
those ids, so without a proof (link_proof.py) a reply may only keep a peer from being given up.
"""

import asyncio
import re
import socket
from typing import NamedTuple

from gd2raft.core.security.link_proof import CHALLENGE, LINK_TEST_AGENT
from gd2raft.rpc import sockets, tcp_probes

CONNECT_S = 1.5
"""Connection timeout, long enough for one SYN retransmission."""
ANSWER_S, ANSWER_ROUND_TRIPS = 1.5, 3
"""The time for a reply allows for three retransmissions on a local network, and one elsewhere."""
REPLY_BYTES_MAX = 8192
IP_MTU, IPV6_MTU = 14, 24
_HEADER = re.compile(rb"\r\nx-gluster-(peer-id|cluster-id|proof): *([\x21-\x7e]+)", re.IGNORECASE)


class Reply(NamedTuple):
    """The ids are empty if no daemon has answered. `lost_mtu` is 0 unless the request was lost."""

    peer_id: str = ""
    pool_id: str = ""
    lost_mtu: int = 0
    proof: str = ""


async def ask(
    host: str, port: int, resolve: sockets.Resolve, *, full_size: bool, challenge: str = ""
) -> Reply:
    """Send one request on a new connection. Network errors are never raised."""
    try:
        async with asyncio.timeout(CONNECT_S):
            sock = await sockets.connect(host, port, resolve)
        with sock:
            return await _ask(sock, challenge, full_size=full_size)
    except OSError:
        return Reply()


async def _ask(sock: socket.socket, challenge: str, *, full_size: bool) -> Reply:
    padding = sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG) if full_size else 0
    head = f"GET /ping HTTP/1.0\r\nUser-Agent: {LINK_TEST_AGENT}\r\nContent-Length: {padding}\r\n"
    head += f"{CHALLENGE}: {challenge}\r\n\r\n" if challenge else "\r\n"
    try:
        async with asyncio.timeout(ANSWER_S + ANSWER_ROUND_TRIPS * tcp_probes.round_trip_s(sock)):
            await asyncio.get_running_loop().sock_sendall(sock, head.encode() + b" " * padding)
            headers = await _read_headers(sock)
    except TimeoutError:
        # The other kernel acknowledges the first packet however slow its daemon is.
        return Reply() if tcp_probes.has_delivered_data(sock) else Reply(lost_mtu=_mtu(sock))
    ids = {name.lower(): value.decode() for name, value in _HEADER.findall(headers)}
    return Reply(ids.get(b"peer-id", ""), ids.get(b"cluster-id", ""), proof=ids.get(b"proof", ""))


async def _read_headers(sock: socket.socket) -> bytes:
    data = b""
    while b"\r\n\r\n" not in data and len(data) < REPLY_BYTES_MAX:
        more = await asyncio.get_running_loop().sock_recv(sock, REPLY_BYTES_MAX)
        if not more:
            break
        data += more
    return data.partition(b"\r\n\r\n")[0]


def _mtu(sock: socket.socket) -> int:
    if sock.family == socket.AF_INET6:
        return sock.getsockopt(socket.IPPROTO_IPV6, IPV6_MTU)
    return sock.getsockopt(socket.IPPROTO_IP, IP_MTU)
