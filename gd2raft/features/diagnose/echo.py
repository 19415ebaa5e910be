"""Measures a link with ICMP echo requests, as `ping` does.

The other machine's kernel answers, and our kernel stamps each reply. The figures therefore do not
depend on how busy either machine is, and they exist for clients and for peers of any version. A
reply is as large as its request, so a fault in either direction shows. Missing replies are not
taken for loss, because firewalls limit ICMP.
"""

import asyncio
import contextlib
import os
import socket
import statistics
import struct
import time
from collections.abc import Sequence
from typing import NamedTuple

from gd2raft.features.diagnose.samples import LinkSample

BURST, BURST_BYTES = 256, 1200
"""A burst queues at the narrowest point, which then spaces its packets according to its rate."""
REPLIES_MIN = 9
QUIET_S, POLL_S = 0.1, 0.01
FILTERED = "few or no ICMP echo requests were answered"
_SO_SNDBUFFORCE, _SO_RCVBUFFORCE, _SO_TIMESTAMPNS = 32, 33, 35
_BUFFER_BYTES = 2 << 20
_PACKET = struct.Struct("!BxHHH8s")  # type, checksum, identifier, sequence number, our token
_TIMESPEC = struct.Struct("@ll")


class Trip(NamedTuple):
    arrived: float
    sent: float


def capacity_of(trips: Sequence[Trip]) -> tuple[float, bool]:
    """Return a burst's bytes per second, and whether the link limited them and not the sender.

    Only the last third applies, because a shaper lets the first packets through at once.
    """
    tail = sorted(trips)[-(len(trips) // 3) :]
    arriving_s = tail[-1].arrived - tail[0].arrived
    queued_s = tail[-1].arrived - tail[-1].sent - min(trip.arrived - trip.sent for trip in trips)
    return (len(tail) - 1) * BURST_BYTES / max(arriving_s, 1e-6), queued_s > arriving_s / 2


class Echo:
    """Call `ping` at intervals, then `settle` and then `burst`. The result is in `sample`."""

    def __init__(self, address: str, source: str, stack: contextlib.ExitStack) -> None:
        """Raises OSError, for example without CAP_NET_RAW."""
        self.sample = LinkSample()
        self._is_v6, self._token = ":" in address, os.urandom(8)
        self._sent: list[float] = []
        self._trips: dict[int, Trip] = {}
        family = socket.AF_INET6 if self._is_v6 else socket.AF_INET
        protocol = socket.IPPROTO_ICMPV6 if self._is_v6 else socket.IPPROTO_ICMP
        self._socket = stack.enter_context(socket.socket(family, socket.SOCK_RAW, protocol))
        self._socket.setblocking(False)
        self._socket.setsockopt(socket.SOL_SOCKET, _SO_TIMESTAMPNS, 1)
        for option in (socket.SO_SNDBUF, socket.SO_RCVBUF, _SO_SNDBUFFORCE, _SO_RCVBUFFORCE):
            with contextlib.suppress(PermissionError):
                self._socket.setsockopt(socket.SOL_SOCKET, option, _BUFFER_BYTES)
        if source:
            self._socket.bind((source, 0))
        self._socket.connect((address, 0))

    def ping(self, count: int, size: int = _PACKET.size) -> None:
        first = len(self._sent)
        for packet in [self._packet(first + n).ljust(size, b"\0") for n in range(count)]:
            self._sent.append(time.time())
            with contextlib.suppress(OSError):  # A packet that cannot be sent is lost.
                self._socket.send(packet)
        self._receive()

    def settle(self) -> None:
        """Derive the delay. Requests that may still be under way are left out."""
        now = time.time()
        self._receive()
        delays = [trip.arrived - trip.sent for trip in self._trips.values()]
        if len(delays) >= 3:
            self.sample.delay_s = max(0.0, statistics.median(delays))
        latest = now - QUIET_S - max(delays, default=0.0)
        due = [number for number, sent in enumerate(self._sent) if sent < latest]
        if 2 * sum(number in self._trips for number in due) <= len(due):
            self.sample.error = FILTERED

    async def burst(self, most_s: float) -> None:
        """Measure the capacity, and keep the best result so far."""
        first, patience_s = len(self._sent), QUIET_S + 2 * (self.sample.delay_s or 0.0)
        self.ping(BURST, BURST_BYTES)
        began = heard = time.monotonic()
        while first + BURST - 1 not in self._trips:
            await asyncio.sleep(POLL_S)
            if self._receive():
                heard = time.monotonic()
            if time.monotonic() > min(heard, began + most_s) + patience_s:
                break
        trips = [trip for number, trip in self._trips.items() if number >= first]
        if len(trips) >= REPLIES_MIN:
            bytes_s, limited = capacity_of(trips)
            if bytes_s > (self.sample.bytes_s or 0.0):
                self.sample.bytes_s, self.sample.limited = bytes_s, limited

    def _packet(self, number: int) -> bytes:
        kind, rest = (
            128 if self._is_v6 else 8,
            (int.from_bytes(self._token[:2]), number, self._token),
        )
        checksum = -int.from_bytes(_PACKET.pack(kind, 0, *rest)) % 0xFFFF
        return _PACKET.pack(kind, 0 if self._is_v6 else checksum, *rest)

    def _receive(self) -> bool:
        """Read the waiting replies, and return whether there were any."""
        known = len(self._trips)
        with contextlib.suppress(OSError):
            for _ in range(8 * BURST):
                data, stamps, _, _ = self._socket.recvmsg(128, socket.CMSG_SPACE(_TIMESPEC.size))
                start = 0 if self._is_v6 else 4 * (data[0] & 15)
                kind, _, _, number, token = _PACKET.unpack_from(data.ljust(128, b"\0"), start)
                if (
                    kind in (0, 129)
                    and token == self._token
                    and number < len(self._sent)
                    and stamps
                ):
                    seconds, nanoseconds = _TIMESPEC.unpack(stamps[0][2])
                    self._trips[number] = Trip(seconds + nanoseconds / 1e9, self._sent[number])
        return len(self._trips) > known
