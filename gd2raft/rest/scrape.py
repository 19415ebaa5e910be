"""The short way of a scrape.

Prometheus keeps its connection and sends the same bytes every time. The first request goes through
all checks of the server. What they decide depends only on those bytes, the connection and the pool's
state, so while the state stays the same the next ones are answered straight from the socket's
callback: no parser, no task, no router. A daemon at rest wakes up with cold caches, where every
function call costs microseconds: this path has as few as it can.
"""

from __future__ import annotations

from time import monotonic

from gd2raft.core.monitoring.exposition import TEXT_TYPE
from gd2raft.rest.call import Call, base_headers
from gd2raft.rest.metrics import Metrics
from gd2raft.rest.reply import Reply


def is_scrape(call: Call, reply: Reply) -> bool:
    """Who gives an id to a request wants to find it in the log."""
    asked = (call.method, call.raw_path, reply.status)
    return asked == ("GET", "/metrics", 200) and "X-Request-Id" not in call.headers


class Scrape:
    """One that was answered. Those that repeat it have its request id, with a number."""

    def __init__(self, call: Call, metrics: Metrics) -> None:
        self._metrics = metrics
        self._state, self._validity = metrics.state(), metrics.validity()
        self._seen = self._confirmed = -1  # changes of that validity
        self._connections, self._counters = metrics.connections, metrics.counters
        self._steady = b""
        self._served = self._open = -1  # when that was made
        self._repeats = 0
        headers = base_headers(call.api, f"{call.request_id}.%d", call.revision)
        headers |= {"Connection": "keep-alive", "Content-Type": TEXT_TYPE, "Content-Length": "%d"}
        lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        self._template = f"HTTP/1.1 200 OK\r\n{lines}\r\n%b%b".encode()

    def again(self) -> bytes | None:
        """The whole HTTP reply; None when the request has to be checked anew."""
        validity, now = self._validity, monotonic()
        if validity.changes != self._confirmed or now > validity.until:
            if self._metrics.state() != self._state:
                return None
            # only at the second look: what follows from a change may take a moment
            settled = validity.changes == self._seen and now <= validity.until
            self._confirmed, self._seen = validity.changes if settled else -1, validity.changes
        self._repeats += 1
        served, connections = self._metrics.requests + self._metrics.refused, self._connections()
        if served != self._served or connections != self._open:
            self._steady, self._served, self._open = self._metrics.steady(), served, connections
        counters = self._counters()
        length = len(self._steady) + len(counters)
        return self._template % (self._repeats, length, self._steady, counters)
