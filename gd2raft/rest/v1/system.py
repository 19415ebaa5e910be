"""Routes about the server itself: version, ping, route list, state dump, metrics and OpenAPI."""

from collections import Counter
from collections.abc import Callable
from typing import Any

import msgspec

from gd2raft.beside_loop import beside_loop
from gd2raft.core import model
from gd2raft.core.monitoring.exposition import TEXT_TYPE
from gd2raft.rest import schemas
from gd2raft.rest.call import Call
from gd2raft.rest.metrics import Metrics
from gd2raft.rest.openapi import openapi
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Endpoint, Routes
from gd2raft.rest.v1.watch import Watches
from gd2raft.tasks import loop_time

KINDS = (
    model.CLUSTER,
    model.PEERS,
    model.VOLUMES,
    model.BRICKS,
    "options/",
    model.LOCKS,
    model.TRANSACTIONS,
    model.RESULTS,
    model.EVENTS,
    model.FEATURES,
)
ROUTES = Routes()


class System:
    """The system routes. `endpoints` returns all routes of the server and is called on demand."""

    def __init__(
        self,
        endpoints: Callable[[], tuple[Endpoint, ...]],
        metrics: Metrics,
        watches: Watches,
    ) -> None:
        self._endpoints = endpoints
        self._metrics = metrics
        self._watches = watches
        self._openapi: bytes = b""
        self._started = loop_time()

    @ROUTES.read("GET /version", "version", schemas.VersionInfo, scope="any")
    async def version(self, call: Call) -> Reply:
        """Show the versions of the daemon and the API."""
        return Reply(body=schemas.VersionInfo(glusterd_version=call.api.version))

    @ROUTES.read("GET /ping", "ping", schemas.Pong, public=True)
    async def ping(self, call: Call) -> Reply:
        """Check that the daemon responds."""
        return Reply(body=schemas.Pong())

    @ROUTES.read("GET /endpoints", "endpoints", list[schemas.EndpointInfo], public=True)
    async def list_endpoints(self, call: Call) -> Reply:
        """List all routes."""
        return Reply(
            body=[
                schemas.EndpointInfo(
                    name=e.name,
                    methods=[e.method],
                    path=e.path,
                    request_type=type_name(e.request),
                    response_type=type_name(e.reply),
                )
                for e in self._endpoints()
            ]
        )

    @ROUTES.read("GET /statedump", "statedump", schemas.Statedump)
    async def statedump(self, call: Call) -> Reply:
        """Show a summary of this daemon's state."""
        counts = await beside_loop(_count_keys, call.frozen_view().reader)
        return Reply(
            body=schemas.Statedump(
                peer_id=call.api.peer_id,
                cluster_id=call.api.cluster_id(),
                version=call.api.version,
                revision=call.revision,
                uptime_s=int(loop_time() - self._started),
                connections=self._metrics.connections(),
                watches=self._watches.open,
                keys=dict(counts),
                cluster=dict(call.api.cluster_status()),
            )
        )

    @ROUTES.read("GET /metrics", "metrics", public=True, media=TEXT_TYPE)
    async def metrics(self, call: Call) -> Reply:
        """Get the metrics in Prometheus's format."""
        return Reply(body=await self._metrics.text(), content_type=TEXT_TYPE)

    @ROUTES.read("GET /openapi.json", "openapi", dict[str, Any], scope="any")
    async def openapi(self, call: Call) -> Reply:
        """Get the OpenAPI description of this API."""
        if not self._openapi:
            # Generating the document takes a third of a second, which is too long for a voter.
            document = await beside_loop(openapi, self._endpoints(), call.api.version)
            self._openapi = msgspec.json.encode(document)
        return Reply(body=self._openapi)


def _count_keys(reader: model.Reader) -> Counter[str]:
    counts = Counter({prefix.rstrip("/"): len(reader.list(prefix)) for prefix in KINDS})
    counts["other"] = len(reader.list("")) - counts.total()
    return counts


def type_name(type_: Any) -> str:
    """
    >>> type_name(list[schemas.PeerInfo]), type_name(None)
    ('[PeerInfo]', '')
    """
    if type_ is None:
        return ""
    if getattr(type_, "__origin__", None) is list:
        return f"[{type_name(type_.__args__[0])}]"
    return str(getattr(type_, "__name__", type_))
