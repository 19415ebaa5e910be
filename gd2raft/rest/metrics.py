"""The body of GET /metrics: the REST server's counters and the metrics of the other components.

The server's counters are labelled by route, never by volume or peer name. Scrapes are not counted.
Prometheus counts and times them itself, and they would hide the latency of all other requests.
"""

import asyncio
from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from itertools import accumulate
from typing import Protocol

from gd2raft.beside_loop import beside_loop, frozen
from gd2raft.core import model
from gd2raft.core.monitoring.exposition import gauge, head, sample
from gd2raft.rest.backend import Api
from gd2raft.rest.heketi.metrics import figures

BUCKETS_S = (0.001, 0.005, 0.02, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 120.0)


class OfDaemon(Protocol):
    """The metrics of the daemon's other components."""

    def state(self) -> object:
        """Return a value that changes when the gauges, pool, revision or staleness change."""

    async def gauges(self, view: model.View) -> str:
        """Render the metrics that follow from the state. `view` is frozen."""

    async def counters(self) -> str:
        """Render the metrics that change even while the daemon is idle."""

    async def close(self) -> None: ...


class Metrics:
    """Counts requests and renders the metrics. `connections` returns the number of open ones."""

    def __init__(self, api: Api, connections: Callable[[], int], daemon: OfDaemon | None) -> None:
        self.refused = 0
        self._api = api
        self.connections = connections
        self._daemon = daemon
        self._requests: Counter[tuple[str, str, int]] = Counter()
        self._buckets: dict[str, list[int]] = defaultdict(lambda: [0] * (len(BUCKETS_S) + 1))
        self._seconds: dict[str, float] = defaultdict(float)
        self._rendering = asyncio.Lock()  # Simultaneous scrapes share one rendering.
        self._rendered_state = object()
        self._gauges = b""

    def answered(self, method: str, route: str, status: int, seconds: float) -> None:
        self._requests[method, route, status] += 1
        self._buckets[route][bisect_left(BUCKETS_S, seconds)] += 1
        self._seconds[route] += seconds

    async def text(self) -> bytes:
        """Render all metrics. The gauges that derive from the state are cached until it changes."""
        daemon = self._daemon
        async with self._rendering:
            state = daemon.state() if daemon else self._api.revision()
            if state != self._rendered_state:
                self._gauges = (await self._of_state()).encode()
                self._rendered_state = state
            of_state = self._gauges
        counters = await daemon.counters() if daemon else ""
        return "".join(self._of_server()).encode() + of_state + counters.encode()

    async def _of_state(self) -> str:
        api = self._api
        revision = gauge(
            "gd2raft_revision",
            "Revision of this peer's copy of the pool's configuration.",
            api.revision(),
        )
        view = frozen(api.view(), api.revision())
        cluster_id, peer_id = api.cluster_id(), api.peer_id
        of_daemon = await self._daemon.gauges(view) if self._daemon else ""
        of_heketi = await beside_loop(lambda: "".join(figures(view, cluster_id, peer_id)))
        return revision + of_heketi + of_daemon

    def _of_server(self) -> Iterator[str]:
        name = "gd2raft_rest_requests_total"
        yield head(name, "counter", "Number of requests answered, excluding scrapes.")
        for (method, route, status), count in self._requests.items():
            yield sample(name, count, method=method, route=route, status=str(status))
        name = "gd2raft_rest_seconds"
        yield head(name, "histogram", "Time taken to answer a request, in seconds.")
        for route, buckets in self._buckets.items():
            for limit, count in zip((*BUCKETS_S, "+Inf"), accumulate(buckets), strict=True):
                yield sample(f"{name}_bucket", count, le=str(limit), route=route)
            yield sample(f"{name}_count", sum(buckets), route=route)
            yield sample(f"{name}_sum", self._seconds[route], route=route)
        yield gauge("gd2raft_rest_connections", "Open REST connections.", self.connections())
        name = "gd2raft_rest_connections_refused_total"
        yield head(name, "counter", "REST connections refused because too many were open.")
        yield sample(name, self.refused)
