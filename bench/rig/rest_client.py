"""A REST client for many daemons, with one connection to each. It is not thread-safe.

Each connection is made in its daemon's network. This file must not know the requests or faults.
"""

import http.client
from collections.abc import Mapping, Sequence
from typing import Any

from bench.rig.ours import Peer
from bench.rig.rest import LAB_BRICKS, Inside, RestResponse, decoded, exchange, read_secret

ANSWER_S = 4.0


class RestClient:
    """`answer_s`: how long an answer may take."""

    def __init__(self, peers: Sequence[Peer], answer_s: float = ANSWER_S) -> None:
        self._connections = {peer: Inside(peer.host, answer_s) for peer in peers}

    def ask(
        self,
        peer: Peer,
        method: str,
        path: str,
        body: Any = None,
        headers: Mapping[str, str] | None = None,
    ) -> RestResponse:
        """Send a request. After an OSError or HTTPException, its outcome is unknown."""
        connection = self._connections[peer]
        secret = read_secret(peer.seen_state)
        sent = {**LAB_BRICKS, **(headers or {})}
        try:
            reply, data = exchange(connection, secret, method, path, body, sent)
            return RestResponse(reply.status, reply.headers, decoded(data))
        except ValueError as error:
            connection.close()
            raise http.client.HTTPException(f"a broken answer: {error}") from error

    def close(self) -> None:
        for connection in self._connections.values():
            connection.close()
