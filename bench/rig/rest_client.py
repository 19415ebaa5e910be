"""A REST client for many daemons, with one connection to each. It is not thread-safe.

Each connection is made in its daemon's network. This file must not know the requests or faults.
"""

import http.client
import json
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from bench.rig.ours import LAB_BRICKS, Inside, Peer, token

ANSWER_S = 4.0


class RestResponse(NamedTuple):
    status: int
    headers: Mapping[str, str]
    body: Any

    @property
    def etag(self) -> int:
        return int(self.headers.get("ETag", "0").strip('"'))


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
        secret = (peer.state / "auth").read_text().strip()
        sent = {
            "Authorization": f"Bearer {token(secret, method, path.partition('?')[0])}",
            **LAB_BRICKS,
            **(headers or {}),
        }
        if body is not None:
            sent["Content-Type"] = "application/json"
        connection = self._connections[peer]
        try:
            connection.request(method, path, None if body is None else json.dumps(body), sent)
            reply = connection.getresponse()
            data = reply.read()
            return RestResponse(
                reply.status, dict(reply.headers), json.loads(data) if data else None
            )
        except ValueError as error:
            connection.close()
            raise http.client.HTTPException(f"a broken answer: {error}") from error
        except OSError, http.client.HTTPException:
            connection.close()
            raise

    def close(self) -> None:
        for connection in self._connections.values():
            connection.close()
