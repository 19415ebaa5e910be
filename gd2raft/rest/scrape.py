"""The short way of a scrape.

Prometheus keeps its connection and sends the same bytes every time. The first request goes through
all checks of the server. What they decide depends only on those bytes, the connection and the pool's
state, so while the state stays the same the next ones are answered straight from the socket's
callback: no parser, no task, no router. A daemon at rest wakes up with cold caches, where every
function call costs microseconds: this path has as few as it can.
"""

from __future__ import annotations

from gd2raft.core.exposition import TEXT_TYPE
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
        self._state = metrics.state()
        self._repeats = 0
        headers = base_headers(call.api, f"{call.request_id}.%d", call.revision)
        headers |= {"Connection": "keep-alive", "Content-Type": TEXT_TYPE, "Content-Length": "%d"}
        lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        self._template = f"HTTP/1.1 200 OK\r\n{lines}\r\n%b%b".encode()

    def again(self) -> bytes | None:
        """The whole HTTP reply; None when the request has to be checked anew."""
        if self._metrics.state() != self._state:
            return None
        self._repeats += 1
        steady, counters = self._metrics.text(self._state)
        return self._template % (self._repeats, len(steady) + len(counters), steady, counters)
