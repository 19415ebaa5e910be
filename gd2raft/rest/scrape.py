"""The fast path for Prometheus scrapes.

Prometheus keeps its connection open and sends the same bytes every time. The first request passes
through all of the server's checks. Their outcome depends only on those bytes, the connection and
the pool's state. While the state is unchanged, later requests are therefore answered directly from
the socket callback, without a parser, a task or the router.

An idle daemon wakes up with cold CPU caches, so every function call costs microseconds. This path
makes as few calls as possible.
"""

from __future__ import annotations

from time import monotonic

from gd2raft.core.monitoring.exposition import TEXT_TYPE
from gd2raft.rest.call import Call, base_headers
from gd2raft.rest.metrics import Metrics
from gd2raft.rest.reply import Reply


def is_scrape(call: Call, reply: Reply) -> bool:
    """Return whether the request is a scrape that may use the fast path.

    A request with its own id does not qualify, because its sender expects to find it in the log.
    """
    asked = (call.method, call.raw_path, reply.status)
    return asked == ("GET", "/metrics", 200) and "X-Request-Id" not in call.headers


class Scrape:
    """Answers the repeats of a scrape. Each gets the first request's id with a counter appended."""

    def __init__(self, call: Call, metrics: Metrics) -> None:
        self._metrics = metrics
        self._state, self._validity = metrics.state(), metrics.validity()
        self._seen = self._confirmed = -1  # Values of validity.changes.
        self._connections, self._counters = metrics.connections, metrics.counters
        self._steady = b""
        self._served = self._open = -1  # The counts at the time `_steady` was rendered.
        self._repeats = 0
        headers = base_headers(call.api, f"{call.request_id}.%d", call.revision)
        headers |= {"Connection": "keep-alive", "Content-Type": TEXT_TYPE, "Content-Length": "%d"}
        lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        self._template = f"HTTP/1.1 200 OK\r\n{lines}\r\n%b%b".encode()

    def again(self) -> bytes | None:
        """Return the complete HTTP reply, or None if the request must be checked again."""
        validity, now = self._validity, monotonic()
        if validity.changes != self._confirmed or now > validity.until:
            if self._metrics.state() != self._state:
                return None
            # Confirm only on the second check, because the effects of a change can lag behind.
            settled = validity.changes == self._seen and now <= validity.until
            self._confirmed, self._seen = validity.changes if settled else -1, validity.changes
        self._repeats += 1
        served, connections = self._metrics.requests + self._metrics.refused, self._connections()
        if served != self._served or connections != self._open:
            self._steady, self._served, self._open = self._metrics.steady(), served, connections
        counters = self._counters()
        length = len(self._steady) + len(counters)
        return self._template % (self._repeats, length, self._steady, counters)
