"""`Call`: one request, with its user, its parameters and the consistency that it requires.

A handler receives a Call and returns a Reply. The server labels the reply with the revision of the
state that the handler read. This module must not depend on aiohttp.
"""

import re
import uuid
from collections.abc import Mapping, Sequence
from typing import Any, Protocol
from urllib.parse import parse_qsl, urlencode

from gd2raft.beside_loop import frozen
from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.core.users import EVERYTHING
from gd2raft.rest.backend import Api, ApiSender, Limits
from gd2raft.rest.body import decode_object, to_request
from gd2raft.rest.reply import Late
from gd2raft.tasks import loop_time

_SANE_ID = re.compile(r"[A-Za-z0-9._:@/+=-]{1,128}")
_SECONDS = re.compile(r"([0-9]{1,6})s?")
REVISION_MAX = (1 << 63) - 1
QUERY_FIELDS_MAX = 32
ADDRESS_CHARS_MAX = 100


class MatchedRoute(Protocol):
    """The part of `routes.Endpoint` that a call uses."""

    @property
    def path(self) -> str: ...

    @property
    def parameters(self) -> Sequence[Any]: ...


class Call(ApiSender):
    """A request in progress. `target` is the percent-encoded path and query string.

    The subclasses in http_call.py and local.py supply the request's origin and read its body.
    """

    shows_warnings = True
    force_is_consent = True

    def __init__(
        self,
        api: Api,
        limits: Limits,
        *,
        method: str,
        target: str,
        headers: Mapping[str, str],
        remote: str | None = None,
    ) -> None:
        self.api = api
        self.limits = limits
        self.method = method
        self.headers = headers
        self.remote = remote
        self.raw_path, _, self.raw_query = origin_form(target).partition("?")
        self.request_id = request_id(headers.get("X-Request-Id"))
        self.received = loop_time()
        self.user = ""
        self.access = EVERYTHING
        """The user's permissions. Only rest/v1/accounts.py and lists filtered by user read them."""
        self.claims: Mapping[str, object] = {}  # The claims of the request's token.
        self.token_key: object = None  # The key that verified the token.
        self.new_secret = ""  # A user's new secret, kept only for the response.
        self.refusal = ""  # Why access was denied, for the log.
        self.endpoint: MatchedRoute | None = None
        self.fields: dict[str, str] = {}
        self.query: dict[str, str] = {}
        self._revision: int | None = None
        self._resolved: Mapping[str, Sequence[str]] = {}

    # Reading the state

    def view(self) -> model.View:
        """Return this peer's state and record its revision for the reply."""
        self._revision = self.api.revision()
        view = self.api.view()
        view.resolved = self._resolved
        return view

    def frozen_view(self) -> model.View:
        """Return a view like `view` that cannot change, for work that runs `beside_loop`."""
        return frozen(self.view(), self.api.revision())

    async def look_up(self, *hosts: str) -> None:
        """Resolve host names in DNS, so that later views also find peers by these names."""
        self._resolved = {**self._resolved, **await self.api.look_up(hosts)}

    @property
    def revision(self) -> int:
        return self.api.revision() if self._revision is None else self._revision

    async def catch_up(self) -> None:
        """Wait until this peer's state is as recent as the request requires.

        This applies ?min-revision= and ?consistency=, and lets a peer that has just started catch
        up. It also resolves a host name that appears in the path or the query string.
        """
        consistency = self.query.get("consistency", "local")
        if consistency not in ("local", "linearizable"):
            raise Refused(
                f"unknown consistency level {consistency[:40]!r}",
                hint="use local or linearizable",
                code="bad-parameter",
            )
        await self.api.settled()
        if (text := self.query.get("min-revision")) is not None:
            await self.reach(self.number("min-revision", text, 0, REVISION_MAX))
        if consistency == "linearizable":
            await self.api.linearizable(self.limits.catch_up_s)
        if host := self.fields.get("peer") or self.query.get("brick", "").partition(":/")[0]:
            await self.look_up(host)

    async def reach(self, revision: int) -> None:
        """Wait until this peer's state reaches the revision. Raises Late."""
        if self.api.revision() >= revision:
            return
        try:
            await self.api.wait_revision(revision, self.limits.catch_up_s)
        except TimeoutError:
            raise Late(
                f"this peer is at revision {self.api.revision()} and did not reach revision "
                f"{revision} within {self.limits.catch_up_s:g} s",
                hint="try again, or send the request to another peer",
                code="revision-not-reached",
            ) from None

    # The query string

    def read_query(self, endpoint: MatchedRoute) -> None:
        """Parse the query string. Refuse unknown parameters so that a typo is not silently ignored."""
        known = [p.name for p in endpoint.parameters]
        try:
            pairs = parse_qsl(
                self.raw_query,
                keep_blank_values=True,
                max_num_fields=QUERY_FIELDS_MAX,
                errors="strict",
            )
        except ValueError:
            raise Refused(
                "unable to parse the query",
                hint=f"send at most {QUERY_FIELDS_MAX} parameters, as percent-encoded UTF-8",
                code="bad-parameter",
            ) from None
        for name, value in pairs:
            if name not in known:
                hint = "valid parameters: " + ", ".join(known) if known else "this route takes none"
                raise Refused(
                    f"unknown query parameter {name[:100]!r}", hint=hint, code="unknown-parameter"
                )
            if name in self.query:
                raise Refused(
                    f"query parameter {name!r} is given twice; send it only once",
                    code="bad-parameter",
                )
            self.query[name] = value

    @staticmethod
    def number(name: str, text: str, least: int, most: int) -> int:
        if text.isascii() and text.isdigit() and len(text) <= 19 and least <= int(text) <= most:
            return int(text)
        raise Refused(
            f"{name} {text[:40]!r} is not a number from {least} to {most}", code="bad-parameter"
        )

    def truth(self, name: str) -> bool | None:
        """Return the value of a boolean parameter, or None if it is absent."""
        if (text := self.query.get(name)) in (None, "true", "false"):
            return None if text is None else text == "true"
        raise Refused(f"{name} {text[:40]!r} is neither true nor false", code="bad-parameter")

    def timeout_s(self) -> float:
        """Return how long the client waits for the response."""
        return self._seconds("timeout", self.limits.command_s, 1, self.limits.command_s_max)

    def wait_s(self) -> float:
        """Return how long the client wants to wait for a job to finish."""
        return self._seconds("wait", 0.0, 0, self.limits.wait_s_max)

    def _seconds(self, name: str, default: float, least: int, most: float) -> float:
        if (text := self.query.get(name)) is None:
            return default
        match = _SECONDS.fullmatch(text)
        if match is None or not least <= int(match[1]) <= most:
            raise Refused(
                f"{name} {text[:40]!r} is not a time from {least}s to {most:g}s",
                code="bad-parameter",
            )
        return float(match[1])

    @property
    def address(self) -> str:
        """The client's address for the audit trail, or "" for the daemon itself or a Unix socket."""
        return (self.remote or "")[:ADDRESS_CHARS_MAX]

    @property
    def private(self) -> bool:
        """Whether the response is safe from eavesdropping on the network."""
        return True

    @property
    def encrypted(self) -> bool:
        """Whether the request arrived over TLS or came from within this daemon."""
        return True

    @property
    def is_abandoned(self) -> bool:
        """Whether the client has closed its side of the connection, or the connection is lost."""
        return False

    @property
    def forwarded(self) -> bool:
        """Whether the request came through a reverse proxy."""
        return False

    # The body

    def note_user(self) -> None:
        """React to the result of the authentication, which is in `user`."""

    def check(self) -> None:
        """Raise Refused if the request is malformed. The server calls this first."""

    async def body(self, *, any_type: bool = False) -> bytes:
        """Read the body, ignoring its Content-Type if `any_type` is set.

        Raises WrongMediaType, TooBig or TooSlow.
        """
        raise NotImplementedError

    async def parsed[Q](self, type_: type[Q]) -> Q:
        """Convert the JSON body and the fields of the path to `type_`.

        Raises BadBody and the errors of `body`.
        """
        return to_request(type_, decode_object(await self.body()) | self.fields)

    # Other headers

    def idempotency_key(self) -> str:
        key = self.headers.get("Idempotency-Key", "")
        if len(key) > 128 or not key.isascii() or not key.isprintable():
            raise Refused(
                "the Idempotency-Key must consist of 1 to 128 printable ASCII characters",
                hint="use a UUID, for example",
                code="bad-key",
            )
        return key


def base_headers(api: Api, request_id: str, revision: int) -> dict[str, str]:
    """Return the headers that every reply carries."""
    return {
        "X-Request-Id": request_id,
        "X-Gluster-Peer-Id": api.peer_id,
        "X-Gluster-Cluster-Id": api.cluster_id(),
        "X-Gluster-Revision": str(revision),
        "Server": "gd2raft",
        "Cache-Control": "no-store",
        **({"X-Gluster-Stale": "true"} if api.stale() else {}),
    }


def request_id(given: str | None) -> str:
    """Return the client's request id if it is safe to log, or else a new id."""
    return given if given is not None and _SANE_ID.fullmatch(given) else str(uuid.uuid4())


def origin_form(target: str) -> str:
    """
    >>> origin_form("http://node1:24007/v1/peers?limit=1"), origin_form("/v1")
    ('/v1/peers?limit=1', '/v1')
    """
    match = re.match(r"https?://[^/?#]*", target, re.IGNORECASE)
    rest = target[match.end() :] if match else target
    return (rest if rest.startswith("/") else "/" + rest).partition("#")[0]


def link_next(call: Call, cursor: str) -> dict[str, str]:
    """Return the headers that point to the next page."""
    query = {**call.query, "cursor": cursor}
    return {
        "X-Gluster-Next-Cursor": cursor,
        "Link": f'<{call.raw_path}?{urlencode(query)}>; rel="next"',
    }
