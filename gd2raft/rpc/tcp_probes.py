"""Lets the kernel probe the other machine of a TCP connection, whatever its program is doing."""

from __future__ import annotations

import socket
import struct

PROBE_EVERY_S = 1
GIVE_UP_S = 60
"""The kernel closes the connection after this much silence. A shorter network break keeps it."""
_LAST_ACK_MS = struct.Struct("56xI")
"""The field tcpi_last_ack_recv of struct tcp_info in <linux/tcp.h>."""


def start(sock: socket.socket) -> None:
    """Send a keepalive probe whenever the connection has been idle for PROBE_EVERY_S."""
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, PROBE_EVERY_S)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, PROBE_EVERY_S)
    # This limit replaces the number of probes, and also applies to unacknowledged data.
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, GIVE_UP_S * 1000)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)


def silent_s(sock: socket.socket) -> float:
    """Return how long ago the other machine last acknowledged anything. Raises OSError."""
    info = sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _LAST_ACK_MS.size)
    milliseconds: int = _LAST_ACK_MS.unpack(info)[0]
    return milliseconds / 1000
