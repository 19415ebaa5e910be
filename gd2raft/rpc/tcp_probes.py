"""Lets the kernel probe the other machine of a TCP connection, whatever its program is doing.

Only the dialer of a connection may probe. The listener's probes would look like answers.
"""

import socket
import struct
import time
from typing import NamedTuple

ROUND_TRIP_MAX_S = 1.0
"""No deadline is extended for a longer round trip than this."""
PROBE_EVERY_S = 1
GIVE_UP_S = 60
"""The kernel closes the connection after this much silence. A shorter network break keeps it."""
_TCP_INFO = struct.Struct("=56xI8xI48xQ12xI8xI")
"""The fields of `_Counters` in struct tcp_info of <linux/tcp.h>, which has them since Linux 4.6."""


class _Counters(NamedTuple):
    last_ack_recv_ms: int
    rtt_us: int
    bytes_acked: int
    segs_in: int
    data_segs_in: int

    @property
    def answers(self) -> tuple[int, int]:
        """Return two counters that change only if the other machine has received a segment.

        A machine that receives nothing still retransmits its data, and each copy refreshes
        `last_ack_recv_ms`. But it acknowledges no new byte, and sends no segment without data.
        """
        return self.bytes_acked, self.segs_in - self.data_segs_in


def _counters(sock: socket.socket) -> _Counters:
    info = sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _TCP_INFO.size)
    return _Counters(*_TCP_INFO.unpack(info))


def round_trip_s(sock: socket.socket) -> float:
    """Return the round trip that the kernel has measured, up to ROUND_TRIP_MAX_S. Raises OSError."""
    return min(_counters(sock).rtt_us / 1_000_000, ROUND_TRIP_MAX_S)


def has_delivered_data(sock: socket.socket) -> bool:
    """Return False if the other machine has acknowledged only the SYN. Raises OSError."""
    return _counters(sock).bytes_acked > 1


class TcpProbes:
    """Sends a keepalive probe whenever the connection has been idle for PROBE_EVERY_S."""

    def __init__(self, sock: socket.socket) -> None:
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, PROBE_EVERY_S)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, PROBE_EVERY_S)
        # This limit replaces the number of probes, and also applies to unacknowledged data.
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, GIVE_UP_S * 1000)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        self._socket = sock
        self._answers: tuple[int, int] | None = None
        self._answered_at = 0.0

    def unanswered_s(self) -> float:
        """Return how long ago a round trip to the other machine completed. Raises OSError.

        The result can be too small by the time since the previous call, so call this regularly.
        """
        counters = _counters(self._socket)
        now = time.monotonic()
        if counters.answers != self._answers:
            self._answers = counters.answers
            self._answered_at = now - counters.last_ack_recv_ms / 1000
        return now - self._answered_at
