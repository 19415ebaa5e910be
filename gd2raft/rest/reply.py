"""Handler replies and the format of errors. This module must not depend on sockets or aiohttp."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any, Protocol

import msgspec

from gd2raft.core.plan import CommandError, Failed, Refused
from gd2raft.rest.schemas import ErrorBody, ErrorItem

JSON_TYPE = "application/json; charset=UTF-8"
RETRY_AFTER_S = 2


class Sink(Protocol):
    """The destination of a streamed reply.

    The first write sends the headers. `gone` is set when the client disconnects.
    """

    @property
    def gone(self) -> asyncio.Event: ...

    async def write(self, data: bytes) -> None: ...


class Reply(msgspec.Struct, frozen=True, kw_only=True):
    """A handler's response.

    `body` is any value that msgspec can encode as JSON, None for no body, or bytes that are sent
    unchanged as `content_type`. If `stream` is set, it writes the body incrementally.
    """

    status: int = 200
    body: Any = None
    headers: Mapping[str, str] = {}
    content_type: str = JSON_TYPE
    warnings: Sequence[str] = ()
    stream: Callable[[Sink], Awaitable[None]] | None = None
    close: bool = False

    def encoded(self) -> bytes:
        if self.body is None:
            return b""
        return self.body if isinstance(self.body, bytes) else msgspec.json.encode(self.body)


class NotAllowed(Refused):
    http = 405
    code = "method-not-allowed"


class TooBig(Refused):
    """The request is too large. The server closes the connection without reading the rest."""

    http = 413
    code = "too-large"


class TooOld(Refused):
    code = "bad-http"


class TooSlow(Refused):
    http = 408
    code = "too-slow"


class TooOften(Refused):
    http = 429
    code = "too-often"
    retry_after_s = RETRY_AFTER_S


class WrongMediaType(Refused):
    http = 415
    code = "wrong-media-type"


class Late(CommandError):
    """A read timed out. Nothing was changed."""

    http = 504
    code = "too-late"


class Internal(CommandError):
    """A bug in gd2raft. The log has the traceback under the request id."""

    http = 500
    code = "internal"


def error_reply(error: CommandError, request_id: str) -> Reply:
    headers: dict[str, str] = {}
    if error.http in (429, 503):
        headers["Retry-After"] = str(getattr(error, "retry_after_s", RETRY_AFTER_S))
    if isinstance(error, NotAllowed):
        headers["Allow"] = str(error.fields.get("allow", ""))
    return Reply(
        status=error.http,
        body=error_body(error, request_id),
        headers=headers,
        close=isinstance(error, TooBig | TooOld | TooSlow),
    )


def error_body(error: CommandError, request_id: str) -> ErrorBody:
    fields = {"code": error.code, "hint": error.hint, **error.fields, "request-id": request_id}
    step_failed = isinstance(error, Failed) and "step" in error.fields
    texts = {
        name: clean(value) if isinstance(value, str) else msgspec.json.encode(value).decode()
        for name, value in fields.items()
    }
    return ErrorBody(
        errors=[
            ErrorItem(
                code=2 if step_failed else 1,
                message=clean(error.message),
                fields={k: v for k, v in texts.items() if v},
            )
        ]
    )


def clean(text: str) -> str:
    """Replace the lone surrogates that text quoted from a client's headers may contain."""
    return text.encode("utf-8", "replace").decode()
