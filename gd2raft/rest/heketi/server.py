"""The server for heketi's clients: its paths, authentication and the rules for every request."""

import contextlib
import functools
import re
import time
from collections.abc import Sequence
from typing import Any

import msgspec
from structlog.typing import FilteringBoundLogger as Log

from gd2raft.core.plan import CommandError, NotFound
from gd2raft.core.storage import heketi
from gd2raft.rest.auth import ANYBODY
from gd2raft.rest.backend import Api
from gd2raft.rest.call import Call
from gd2raft.rest.heketi import clusters, maintenance, read_routes, replies, tokens, write_routes
from gd2raft.rest.heketi.openapi import document
from gd2raft.rest.heketi.operations import KINDS
from gd2raft.rest.heketi.queue import Queue
from gd2raft.rest.heketi.tokens import Keys
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import Endpoint, Router
from gd2raft.rest.v1.exports import Exports

ROOTS = frozenset(
    (
        "hello",
        "clusters",
        "nodes",
        "devices",
        "volumes",
        "blockvolumes",
        "bricks",
        "queue",
        "operations",
        "db",
        "backup",
        "internal",
        "admin",
    )
)
DOCUMENT = "/openapi-heketi.json"
_SLASHES = re.compile(r"/+")
"""A client whose server URL ends in a slash sends paths that begin with two slashes."""
_ID = re.compile(r"[A-Fa-f0-9]+")


class HeketiServer:
    """Answers the requests for heketi's paths. Start `queue` before calling answer().

    If `keys` is None, every client has full access.
    """

    def __init__(self, api: Api, log: Log, exports: Exports, keys: Keys | None) -> None:
        self._api = api
        self._keys = keys
        self.queue = Queue(api, log, KINDS)
        self._document: bytes = b""
        self._exports = exports

    @functools.cached_property
    def _router(self) -> Router:
        """The router, built on first use because most peers never receive a heketi request."""
        asked = Endpoint(
            method="GET",
            path="/queue/{id}",
            name="queue",
            handler=self.queue.answer,
            summary="Poll an operation. The response is 200 with X-Pending: true while it runs, "
            "303 (with a Location) or 204 when it has succeeded, and 500 when it has "
            "failed.",
            statuses=(204, 303),
            errors=(404, 500, 503),
        )
        return Router(
            [
                asked,
                *read_routes.ROUTES,
                *clusters.ROUTES,
                *write_routes.ROUTES.of(write_routes.Writes(self.queue)),
                *maintenance.ROUTES,
                *maintenance.backup_route(self._exports),
            ]
        )

    @property
    def endpoints(self) -> Sequence[Endpoint]:
        return self._router.endpoints

    @staticmethod
    def owns(raw_path: str) -> bool:
        return raw_path.lstrip("/").partition("/")[0] in ROOTS

    async def answer(self, call: Call) -> Reply:
        """Answer a request. The caller passes a raised CommandError to replies.error_reply."""
        call.user = self._authenticated(call)
        call.note_user()
        path = _SLASHES.sub("/", call.raw_path).rstrip("/")
        try:
            endpoint, call.fields = self._router.find(call.method, path)
        except NotFound:
            raise NotFound(replies.INVALID_PATH) from None
        call.endpoint = endpoint
        if path != call.raw_path:
            return Reply(
                status=301 if call.method in ("GET", "HEAD") else 308, headers={"Location": path}
            )
        if "id" in call.fields and not _ID.fullmatch(call.fields["id"]):
            raise NotFound(replies.INVALID_PATH)
        if call.method not in ("GET", "HEAD") and endpoint.path != "/admin":
            self._check_mode(call)
        await self._api.settled()
        return await endpoint.handler(call)

    def _authenticated(self, call: Call) -> str:
        if self._keys is None or call.raw_path == "/hello":
            return ANYBODY
        for secret in self._api.other_secrets():
            with contextlib.suppress(CommandError):
                return self._signed_with(secret, self._keys, call)
        return self._signed_with(self._api.secret(), self._keys, call)

    def _signed_with(self, secret: bytes, keys: tokens.Keys, call: Call) -> str:
        header = call.headers.get("Authorization")
        return tokens.authenticate(header, keys, secret, call.method, call.raw_path, time.time())

    def _check_mode(self, call: Call) -> None:
        if heketi.settings(call.view()).mode is heketi.Mode.READ_ONLY:
            raise replies.ReadOnly(
                "heketi's endpoints are read-only", hint='POST {"state": "normal"} to /admin'
            )

    # The OpenAPI document

    async def describe(self, call: Call) -> Reply:
        self._document = self._document or msgspec.json.encode(
            document(self.endpoints, self._api.version)
        )
        return Reply(body=self._document)

    def described(self) -> Endpoint:
        return Endpoint(
            method="GET",
            path=DOCUMENT,
            name="openapi-heketi",
            handler=self.describe,
            summary="Get the OpenAPI description of the heketi API.",
            reply=dict[str, Any],
            changes=False,
        )
