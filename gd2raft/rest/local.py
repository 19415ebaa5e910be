"""Requests that another part of this daemon makes on behalf of a client of another protocol.

They use the same routes, checks and log lines as HTTP requests, but need no socket or token.
"""

from collections.abc import Mapping
from typing import Any
from urllib.parse import quote, urlencode

import msgspec

from gd2raft.core.guards import consent
from gd2raft.rest.backend import Api, Limits
from gd2raft.rest.call import Call


class LocalRequest(msgspec.Struct, frozen=True, kw_only=True):
    """A request from within the daemon.

    `path` is the route's path template and `fields` holds the values of its fields. `user` is
    recorded in the log. The caller is responsible for authorizing that user. `accepts` holds the
    tokens of its consent.
    """

    method: str
    path: str
    user: str
    fields: Mapping[str, str] = {}
    query: Mapping[str, str] = {}
    body: Mapping[str, Any] | None = None
    idempotency_key: str = ""
    shows_warnings: bool = False
    force_is_consent: bool = True
    accepts: tuple[str, ...] = ()


class LocalCall(Call):
    def __init__(self, request: LocalRequest, api: Api, limits: Limits) -> None:
        values = {name: quote(value, safe="") for name, value in request.fields.items()}
        path = request.path.format(**values)
        query = f"?{urlencode(request.query)}" if request.query else ""
        key = request.idempotency_key
        headers = {"Idempotency-Key": key, consent.HEADER: ",".join(request.accepts)}
        super().__init__(
            api,
            limits,
            method=request.method,
            target=path + query,
            headers={name: value for name, value in headers.items() if value},
        )
        self.user = request.user
        self.shows_warnings = request.shows_warnings
        self.force_is_consent = request.force_is_consent
        self._body = request.body

    async def body(self, *, any_type: bool = False) -> bytes:
        return b"" if self._body is None else msgspec.json.encode(self._body)
