"""Follows the kernel's statistics of this machine's TCP connections during a measurement."""

import asyncio
import time
from collections.abc import Iterable

from gd2raft import connections
from gd2raft.connections import Connection, Counts
from gd2raft.features.diagnose.samples import LinkSample, Traffic

SEGMENTS_MIN = 20
"""After fewer segments, the kernel's round-trip time still describes the past."""
LOST_MIN = 3
"""One or two lost segments are an accident."""
DELAYED_ACK_S = 0.06
"""The smoothed round-trip time includes up to this much of the receiver's own delay."""


class Connections:
    """`latest` is keyed by inode, and keeps the connections that have closed in the meantime."""

    def __init__(self) -> None:
        self.latest: dict[int, Connection] = {}
        self.error = ""
        self._first: dict[int, Counts] | None = None
        self._began = self._ended = 0.0

    async def look(self) -> None:
        try:
            self.latest |= await asyncio.to_thread(connections.established)
        except OSError as error:
            self.error = f"the kernel does not report its TCP connections ({error})"
        self._ended = time.monotonic()
        if self._first is None:
            self._first = {inode: each.counts for inode, each in self.latest.items()}
            self._began = self._ended

    def _counts(self, connection: Connection) -> Counts:
        first = (self._first or {}).get(connection.inode, Counts())
        return Counts(*(max(0, b - a) for a, b in zip(first, connection.counts, strict=True)))

    def traffic(self, connection: Connection) -> Traffic:
        """Estimate the requests from the segments, as either a request or its reply is small."""
        counts, seconds = self._counts(connection), max(self._ended - self._began, 0.1)
        requests = min(counts.segments_in, counts.segments_out)
        return Traffic(counts.received / seconds, counts.sent / seconds, requests / seconds)

    def complete(self, link: LinkSample, over_it: Iterable[Connection]) -> None:
        """Add what TCP has seen of a link, because a network may treat ICMP differently."""
        used = [each for each in over_it if self._counts(each).segments_out >= SEGMENTS_MIN]
        if not used:
            return
        total = Counts(*map(sum, zip(*map(self._counts, used), strict=True)))
        delay_s = min(max(each.least_rtt_s, each.rtt_s - DELAYED_ACK_S) for each in used)
        link.delay_s = max(link.delay_s or 0.0, delay_s)
        lost = total.resent - total.resent_needlessly
        link.loss = min(1.0, lost / total.segments_out) if lost >= LOST_MIN else 0.0
