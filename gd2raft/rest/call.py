"""One request on its way through the server: what was asked, by whom, and how fresh the answer must
be.

Handlers get a Call and give a Reply, which is labelled with the revision of the state that the
handler saw. It must not know aiohttp.
"""

from __future__ import annotations

import re
import uuid
from collections.abc import Mapping, Sequence
from urllib.parse import parse_qsl, urlencode

from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.core.users import EVERYTHING
from gd2raft.rest.backend import Api, Limits
from gd2raft.rest.body import Q, decode_object, to_request
from gd2raft.rest.reply import Late
from gd2raft.rest.routes import REVISION_MAX, Endpoint
from gd2raft.tasks import loop_time

_SANE_ID = re.compile(r"[A-Za-z0-9._:@/+=-]{1,128}")
_SECONDS = re.compile(r"([0-9]{1,6})s?")
QUERY_FIELDS_MAX = 32


class Call:
    """`target`: path and query, percent-encoded. Where it came from, and how its body is read, is
    for the subclasses: http_call.py and local.py."""

    shows_warnings = True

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
        """What the user may; nobody else reads it than rest/v1/accounts.py, and lists that leave out what isn't
        the user's."""
        self.claims: Mapping[str, object] = {}  # of its token
        self.token_key: object = None  # what verified the token
        self.new_secret = ""  # of a user, for the answer only
        self.refusal = ""  # why the user was not let in, for the log
        self.endpoint: Endpoint | None = None
        self.fields: dict[str, str] = {}
        self.query: dict[str, str] = {}
        self._revision: int | None = None
        self._resolved: Mapping[str, Sequence[str]] = {}

    # the state

    def view(self) -> model.View:
        """This peer's state; the reply is labelled with its revision."""
        self._revision = self.api.revision()
        view = self.api.view()
        view.resolved = self._resolved
        return view

    async def look_up(self, *hosts: str) -> None:
        """From now on the view finds peers by these names too, where only DNS knows them."""
        self._resolved = {**self._resolved, **await self.api.look_up(hosts)}

    @property
    def revision(self) -> int:
        return self.api.revision() if self._revision is None else self._revision

    async def catch_up(self) -> None:
        """What ?min-revision= and ?consistency= ask for; and a peer that was started just now
        doesn't tell what was true before. A host in the path or the query is looked up.
        """
        consistency = self.query.get("consistency", "local")
        if consistency not in ("local", "linearizable"):
            raise Refused(
                f"consistency {consistency[:40]!r} is not known",
                hint="local or linearizable",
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
        """Wait until this peer's state has the revision; raises Late."""
        if self.api.revision() >= revision:
            return
        try:
            await self.api.wait_revision(revision, self.limits.catch_up_s)
        except TimeoutError:
            raise Late(
                f"this peer has revision {self.api.revision()}, {revision} did not arrive within {self.limits.catch_up_s:g} s",
                hint="try again, or ask another peer",
                code="revision-not-reached",
            ) from None

    # the query

    def read_query(self, endpoint: Endpoint) -> None:
        """Raises Refused for parameters that the route doesn't have: a misspelt one must not be
        passed over.
        """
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
                hint=f"at most {QUERY_FIELDS_MAX} parameters, UTF-8, percent-encoded",
                code="bad-parameter",
            ) from None
        for name, value in pairs:
            if name not in known:
                hint = "possible here: " + ", ".join(known) if known else "none is possible here"
                raise Refused(
                    f"unknown query parameter {name[:100]!r}", hint=hint, code="unknown-parameter"
                )
            if name in self.query:
                raise Refused(f"query parameter {name!r} is given twice", code="bad-parameter")
            self.query[name] = value

    @staticmethod
    def number(name: str, text: str, least: int, most: int) -> int:
        if text.isascii() and text.isdigit() and len(text) <= 19 and least <= int(text) <= most:
            return int(text)
        raise Refused(
            f"{name} {text[:40]!r} is not a number from {least} to {most}", code="bad-parameter"
        )

    def truth(self, name: str) -> bool | None:
        """A parameter that is true or false; None when it isn't given."""
        if (text := self.query.get(name)) in (None, "true", "false"):
            return None if text is None else text == "true"
        raise Refused(f"{name} {text[:40]!r} is neither true nor false", code="bad-parameter")

    def timeout_s(self) -> float:
        """How long the client's answer may take."""
        return self._seconds("timeout", self.limits.command_s, 1, self.limits.command_s_max)

    def wait_s(self) -> float:
        """How long the client wants to wait for long work to end."""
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
    def private(self) -> bool:
        """Whether nobody on the network can read the answer."""
        return True

    @property
    def encrypted(self) -> bool:
        """Whether it came over TLS, or from within this daemon."""
        return True

    # the body

    def check(self) -> None:
        """Before anything else. Raises Refused for what isn't a request that can be answered."""

    async def body(self, *, any_type: bool = False) -> bytes:
        """`any_type`: whatever the client calls it. Raises WrongMediaType, TooBig, TooSlow."""
        raise NotImplementedError

    async def parsed(self, type_: type[Q]) -> Q:
        """The JSON body with the path's fields, as this type. Raises BadBody, and as `body`."""
        return to_request(type_, decode_object(await self.body()) | self.fields)

    # other headers

    def idempotency_key(self) -> str:
        key = self.headers.get("Idempotency-Key", "")
        if len(key) > 128 or not key.isascii() or not key.isprintable():
            raise Refused(
                "the Idempotency-Key is not 1 to 128 printable ASCII characters",
                hint="a UUID is a good one",
                code="bad-key",
            )
        return key


def base_headers(api: Api, request_id: str, revision: int) -> dict[str, str]:
    """On every reply, whatever it is."""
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
    """The client's own when it is sane (it goes into logs), else a new one."""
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
    """Headers that say where the next page starts."""
    query = {**call.query, "cursor": cursor}
    return {
        "X-Gluster-Next-Cursor": cursor,
        "Link": f'<{call.raw_path}?{urlencode(query)}>; rel="next"',
    }
