"""Send requests to the pool, trying endpoints in turn and retrying where that is safe.

Every attempt of a write carries the same Idempotency-Key, so the pool executes it only once. After
an attempt is lost, only a real response can reveal its outcome. A "connection refused" from the
next endpoint does not. A hung daemon is skipped within seconds, while a daemon that is busy with a
long request is waited for. This module must not depend on commands or tables.
"""

import json
import time
import uuid
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple
lazy from urllib.parse import quote

from gd2cli.problems import (
    NO_QUORUM,
    OUTCOME_UNKNOWN,
    NoPeerAnswered,
    OutcomeUnknown,
    Problem,
    of_answer,
)
from gd2cli.settings import Settings
from gd2cli.transport import to_https
from gd2cli.transport.messages import RawAnswer, Request
from gd2cli.transport.wire import (
    CLOSED,
    HANGS,
    RESET,
    UNIX,
    Endpoint,
    Lost,
    NeedsCacert,
    NoAnswer,
    NotSent,
    Untrusted,
    exchange,
    look_alive,
)
lazy from gd2cli.transport import token
lazy from gd2cli.transport.tls_problems import OLD_AUTHORITY, WHICH_CA

PREFIX = "/v1"
UNRESERVED = frozenset("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~")
NOBODY = "no peer answered"
ACCEPTED = "the command was accepted, but the peers then stopped answering"
IN_CLEAR = "sent without TLS"
EXPOSED = "request not sent, because a secret would cross the network unencrypted"
READ_S, WRITE_S = 38.0, 130.0
"""Default timeouts. They exceed the server's own, because its error says more than a timeout."""
SERVER_LIMIT_S = 600
AGAIN_AFTER_S = 0.3
PROGRESS = "X-Gluster-Progress"
PATIENCE_S = 60.0
"""How long a command that is under way tolerates a silent daemon or brick, as during a restart."""
RESTART_S = 600.0
"""How long the daemons may be silent while a command walks a brick, which survives their restart."""
OTHERS_S, ALONE_S = 2.0, 20.0
"""How long a liveness check may go unanswered.

OTHERS_S applies when another endpoint is available, and ALONE_S when none is. Giving up then
fails the command, and a daemon on an overloaded machine needs several seconds for each connection.
"""


class Response(NamedTuple):
    """A successful response. `data` is `text` parsed as JSON, or None if there is no body.

    `stale` means that the responding peer has no quorum or has only just started.
    """

    status: int
    text: str
    data: Any
    warnings: tuple[str, ...]
    stale: bool = False
    next_cursor: str = ""


class Previewed(BaseException):
    """Ends a command under --dry-run with the answer to its first write. Commands never catch it."""

    def __init__(self, answer: Response) -> None:
        self.answer = answer


class Client:
    """A REST client. All its requests share one `request_id`, which links the daemons' logs."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.request_id = str(uuid.uuid4())
        self.writing = self.has_written = self.has_heard = False
        self.ways = to_https.Ways(settings)
        self.silent: set[Endpoint] = set()
        self.walking = ""  # The id of the transaction for whose walks a write is waiting.
        self.accepted: set[str] = set()
        """The harms that writes may cause, by name or by the tokens of a question."""
        self.will_ask = False
        """A person can be asked about harms, so a dry run lists them instead of being refused."""

    def endpoints(self) -> list[Endpoint]:
        """Return the endpoints to try, with those that timed out earlier in this run last."""
        if self.settings.socket:
            return [Endpoint(UNIX, self.settings.socket, 0)]
        first = (endpoint for endpoint in self.settings.endpoints if not endpoint.fallback)
        return sorted(first, key=lambda endpoint: endpoint in self.silent)

    def get(
        self, *path: str, query: Mapping[str, str] | None = None, brief: bool = False
    ) -> Response:
        """Send a GET request, or raise Problem. `path` holds unencoded path segments.

        `brief` lets the daemon omit what a text for people would not show.
        """
        deadline = time.monotonic() + min(PATIENCE_S, self.settings.timeout_s or PATIENCE_S)
        while True:
            try:
                return _Attempt(self, "GET", path, None, query, brief=brief).run()
            except NoPeerAnswered as problem:
                if not self.has_heard or problem.untrusted or time.monotonic() >= deadline:
                    raise
            time.sleep(AGAIN_AFTER_S)

    def raw(
        self, *path: str, query: Mapping[str, str] | None = None, prefix: str = PREFIX
    ) -> tuple[bytes, tuple[str, ...]]:
        """Send a GET request, and return the unparsed response body and the warnings."""
        attempt = _Attempt(self, "GET", path, None, query, prefix)
        endpoint, raw = attempt.heard()
        return raw.body, attempt.warnings(endpoint, raw)

    def inquire(self, *path: str, body: Any) -> Response:
        """Send a POST request that changes nothing, even under --dry-run."""
        return _Attempt(self, "POST", path, body, changes=False).run()

    def preview(
        self, method: str, *path: str, body: Any = None, query: Mapping[str, str] | None = None
    ) -> Response:
        """Send a change as a dry run."""
        query = {**(query or {}), "dry-run": "true"}
        return _Attempt(self, method, path, body, query, changes=False).run()

    def write(
        self,
        method: str,
        *path: str,
        body: Any = None,
        query: Mapping[str, str] | None = None,
        if_match: str = "",
        on_progress: Callable[[str], None] = lambda text: None,
    ) -> Response:
        if self.settings.dry_run:
            raise Previewed(self.preview(method, *path, body=body, query=query))
        self.writing = True
        attempt = _Attempt(self, method, path, body, query, if_match=if_match)
        answer = attempt.run()
        if attempt.is_walking:
            answer = self._follow(attempt, answer, on_progress)
        self.writing, self.has_written, self.walking = False, True, ""
        return answer

    def _follow(self, attempt: _Attempt, answer: Response, show: Callable[[str], None]) -> Response:
        """Repeat a request until its command has walked its bricks. Only --timeout limits that."""
        heard_at = time.monotonic()
        deadline = attempt.deadline if self.settings.timeout_s else float("inf")
        while attempt.is_walking:
            self.walking, progress = answer.data["transaction"], answer.data["progress"]
            if time.monotonic() >= min(deadline, heard_at + RESTART_S):
                message = f"the command has not finished yet: {progress}"
                raise Problem(message, exit_code=OUTCOME_UNKNOWN, hint=self.walking_hint())
            show(progress)
            try:
                answer, heard_at = attempt.repeat(deadline), time.monotonic()
            except Problem as problem:
                is_silent = isinstance(problem, NoPeerAnswered)
                if not (is_silent or problem.exit_code in (NO_QUORUM, OUTCOME_UNKNOWN)):
                    raise
                time.sleep(AGAIN_AFTER_S)
        return answer

    def walking_hint(self) -> str:
        return self.walking and (
            f"the command is still running; follow it with `gd2 transaction show {self.walking}`, "
            f"or give it up with `gd2 transaction abort {self.walking}`"
        )


class _Attempt:
    """One request and its attempts on the endpoints."""

    def __init__(
        self,
        client: Client,
        method: str,
        path: tuple[str, ...],
        body: Any,
        query: Mapping[str, str] | None = None,
        prefix: str = PREFIX,
        if_match: str = "",
        brief: bool = False,
        changes: bool = True,
    ) -> None:
        self.if_match = if_match
        self.brief = brief
        self.query = dict(query or {})
        self.client = client
        self.settings = client.settings
        self.method = method
        self.path = prefix + "".join(f"/{_quoted(segment)}" for segment in path)
        self.body = None if body is None else json.dumps(body).encode()
        self.protected_as = to_https.protected_as(self.path, body)
        self.has_secret = to_https.has_secret(self.protected_as, body)
        self.write = method != "GET"
        self.changes = self.write and changes  # A dry run is sent like a write.
        self.timeout_s = self.settings.timeout_s or (WRITE_S if self.write else READ_S)
        self.deadline = time.monotonic() + self.timeout_s
        self.key = str(uuid.uuid4())
        self.failures: dict[str, NoAnswer] = {}  # The last one of each endpoint, by its URL.
        self.maybe_done = self.is_walking = False
        # Endpoints tried without TLS, each with the certificate error that caused it.
        self.in_clear: dict[Endpoint, str] = {}
        self.waiting = client.endpoints()

    def repeat(self, deadline: float) -> Response:
        self.deadline = min(deadline, time.monotonic() + self.timeout_s)
        self.waiting, self.failures = self.client.endpoints(), {}
        return self.run()

    def heard(self) -> tuple[Endpoint, RawAnswer]:
        """Return the first successful response, or raise Problem if there is none."""
        waiting = self.waiting
        again: list[Endpoint] = []
        unavailable: tuple[Endpoint, RawAnswer] | None = None
        while waiting or again:
            if not waiting:
                waiting[:], again = again, []
                time.sleep(min(AGAIN_AFTER_S, max(0.0, self.deadline - time.monotonic())))
            endpoint = waiting.pop(0)
            first_time = endpoint.url not in self.failures
            raw = self._ask(
                endpoint, self._share(len(waiting)), again if first_time else [], alone=not waiting
            )
            if raw is None:
                continue
            if 200 <= raw.status < 300:
                self.client.has_heard = True
                return endpoint, raw
            if raw.status != 503:
                raise self._refused(endpoint, raw)
            self.failures[endpoint.url] = NoAnswer("HTTP 503")
            unavailable = unavailable or (endpoint, raw)
        raise self._no_answer(unavailable)

    def _share(self, others: int) -> float:
        """Return the deadline for the next endpoint.

        A read divides the remaining time among the endpoints. A write gets all of it, because it
        cannot be taken back once it is sent.
        """
        if self.write:
            return self.deadline
        now = time.monotonic()
        return now + max(0.0, self.deadline - now) / (others + 1)

    def _ask(
        self, endpoint: Endpoint, deadline: float, again: list[Endpoint], *, alone: bool
    ) -> RawAnswer | None:
        patience_s = ALONE_S if alone else OTHERS_S
        try:
            if self.write:  # A hung daemon would execute the write when it recovers, however late.
                alive_by = min(deadline, time.monotonic() + patience_s)
                if unreachable := look_alive(endpoint, self.settings.tls, alive_by):
                    raise NotSent(unreachable)
            patience_left_s = min(patience_s, deadline - time.monotonic())
            way = self.client.ways.to(endpoint, self.protected_as, patience_left_s)
            if self._would_expose_secret(endpoint, way):
                raise NeedsCacert(EXPOSED)
            https = endpoint._replace(scheme="https").url
            why = self.failures.get(https)
            if way.endpoint.scheme == "http" and isinstance(why, Untrusted):
                self.in_clear[endpoint] = f"{https}: {why}"
            answer = exchange(way.endpoint, self._request(way), way.tls, deadline, patience_s)
            if answer.gateway_error:  # The proxy may have forwarded the request.
                raise Lost(answer.gateway_error)
            return answer
        except to_https.CredentialsRefused as refused:
            return refused.answer
        except NotSent as error:
            self._note(endpoint, error)
            plain = endpoint._replace(scheme="http", fallback=True)
            if plain != endpoint and plain in self.settings.endpoints and not error.timed_out:
                self.waiting.append(plain)
        except Lost as error:
            self._note(endpoint, error)
            self.maybe_done = self.maybe_done or self.changes
            if not error.timed_out:
                again.append(endpoint)
        return None

    def _would_expose_secret(self, endpoint: Endpoint, way: to_https.Way) -> bool:
        if not way.may_be_overheard or not to_https.readable_by_others(endpoint):
            return False
        guarded = (endpoint.fallback and self.write) or (self.has_secret and not endpoint.typed)
        return bool(self.settings.api_token) or (
            guarded and to_https.exposes(self.protected_as, endpoint)
        )

    def _note(self, endpoint: Endpoint, error: NoAnswer) -> None:
        self.client.ways.forget(endpoint)
        self.failures[endpoint.url] = error
        if error.timed_out:
            self.client.silent.add(endpoint)

    def _credentials(self, way: to_https.Way) -> str:
        """Return the bearer token. On its socket, the daemon asks the kernel who we are."""
        if way.endpoint.scheme == UNIX or not self.settings.secret:
            return ""
        return self.settings.api_token or token.bearer(
            self.settings.user,
            self.settings.secret_now(),
            self.method,
            self.path,
            int(time.time()),
            rsh=token.request_hash(
                self._query()[1:], self.key if self.write else "", self.body or b""
            ),
            plain=way.may_be_overheard,
        )

    def _request(self, way: to_https.Way) -> Request:
        headers = {"Accept": "application/json", "X-Request-Id": self.client.request_id}
        if credentials := self._credentials(way):
            headers["Authorization"] = f"Bearer {credentials}"
        if self.body is not None:
            headers["Content-Type"] = "application/json"
        if self.brief:
            headers["X-Gluster-Brief"] = "true"
        if self.if_match:
            headers["If-Match"] = self.if_match
        if self.write:
            headers["Idempotency-Key"] = self.key
            headers[PROGRESS] = "true"
        if self.write and self.client.accepted:
            headers["X-Gluster-Accept"] = ",".join(sorted(self.client.accepted))
        if self.write and self.client.will_ask:
            headers["X-Gluster-Open-Files"] = "ask"
        return Request(self.method, self.path + self._query(), headers, self.body)

    def _query(self) -> str:
        """Build the query string, with a timeout that makes the server give up just before us."""
        query = dict(self.query)
        if self.write and self.settings.timeout_s:
            query["timeout"] = f"{max(1, min(SERVER_LIMIT_S, int(self.settings.timeout_s - 0.5)))}s"
        pairs = "&".join(f"{name}={_quoted(str(value))}" for name, value in query.items())
        return pairs and f"?{pairs}"

    def run(self) -> Response:
        endpoint, raw = self.heard()
        self.is_walking = raw.status == 202 and bool(raw.header(PROGRESS))
        warnings, stale = self.warnings(endpoint, raw), bool(raw.header("X-Gluster-Stale"))
        if stale:
            revision = raw.header("X-Gluster-Revision")
            at = f" at revision {revision}" if revision else ""
            warnings += (
                f"this is the state of {endpoint.url}{at} and may be out of date, because that "
                "peer has no quorum, cannot reach the leader or has only just started",
            )
        if not raw.body.strip():
            return Response(raw.status, "", None, warnings, stale)
        text, data, problem = read_json(raw.body)
        if problem:
            raise Problem(
                f"{endpoint.url} answered, but {problem}",
                hint="check that the endpoint is a gd2raft daemon",
                trail=[("request id", self.client.request_id)],
            )
        cursor = raw.header("X-Gluster-Next-Cursor")
        return Response(raw.status, text, data, warnings, stale, cursor)

    def warnings(self, endpoint: Endpoint, raw: RawAnswer) -> tuple[str, ...]:
        """Return the daemon's warnings and any warnings about the connection's security."""
        received_warnings = tuple(raw.headers("X-Gluster-Warning"))
        if endpoint in self.in_clear:
            return (*received_warnings, f"{IN_CLEAR}: {self.in_clear[endpoint]}")
        return (*received_warnings, OLD_AUTHORITY) if raw.old_authority else received_warnings

    def _refused(self, endpoint: Endpoint, raw: RawAnswer) -> Problem:
        if 300 <= raw.status < 400:
            return Problem(
                f"{endpoint.url} answered with a redirect (HTTP {raw.status})",
                hint="check that the endpoint is a gd2raft daemon",
            )
        _, data, _ = read_json(raw.body)
        request_id = raw.header("X-Request-Id") or self.client.request_id
        source = self.settings.secret_source
        problem = of_answer(
            raw.status,
            data,
            where=endpoint.url,
            request_id=request_id,
            secret_source=source,
            write=self.changes,
        )
        if endpoint in self.in_clear:
            problem.lines += ((IN_CLEAR, self.in_clear[endpoint]),)
        return problem

    def _no_answer(self, unavailable: tuple[Endpoint, RawAnswer] | None) -> Problem:
        lines = [(url, str(failure)) for url, failure in self.failures.items()]
        trail = [("request id", self.client.request_id)]
        if self.maybe_done:
            return OutcomeUnknown(
                "no answer was received, so the command may or may not have been executed",
                lines=lines,
                trail=trail,
            )
        if unavailable is not None:
            return self._refused(*unavailable)
        hint = (
            "check that gd2raft is running there, or name other peers with --endpoints (or "
            "GD2_ENDPOINTS)"
        )
        if any(text in (RESET, CLOSED) for _, text in lines):
            hint += (
                "; if glusterd is using that port, run `gd2 takeover check` on that machine to "
                "see how to move its volumes"
            )
        if any(text == HANGS for _, text in lines):
            hint = (
                "the daemon hangs; check whether its process is suspended or its disk is stuck, "
                "or name other peers with --endpoints (or GD2_ENDPOINTS)"
            )
        untrusted = [isinstance(failure, Untrusted) for failure in self.failures.values()]
        if untrusted and all(untrusted):
            hint = "nothing was sent; bricks and clients are not affected"
        if any(isinstance(failure, NeedsCacert) for failure in self.failures.values()):
            hint = f"give --cacert {WHICH_CA}"
        message = NOBODY
        if self.client.has_written and not self.write:
            message, hint = ACCEPTED, f"look at the result before you repeat the command; {hint}"
        problem = NoPeerAnswered(message, hint=hint, lines=lines, trail=trail)
        problem.untrusted = any(untrusted)
        return problem


def _quoted(text: str) -> str:
    """Percent-encode text. Most needs no change, which saves the import of urllib.

    >>> _quoted("cache-size"), _quoted("a/b c")
    ('cache-size', 'a%2Fb%20c')
    """
    return text if UNRESERVED.issuperset(text) else quote(text, safe="")


def read_json(body: bytes) -> tuple[str, Any, str]:
    """Parse a response body, and return its text, its value and any error message."""
    try:
        text = body.decode()
        return text, json.loads(text), ""
    except ValueError, RecursionError:
        return "", None, "not with JSON"
