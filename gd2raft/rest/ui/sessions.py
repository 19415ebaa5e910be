"""Dashboard sessions, kept in a cookie that scripts cannot read and other sites cannot use.

The cookie is a JWT signed with the user's secret. Any peer can verify it, no daemon has to store
it, and it expires when the secret changes or the user logs out (core/security/logouts.py). It is not
valid as a bearer token, because it lacks the `qsh` claim that auth.py requires.

A request that changes anything must come from one of our own pages (see `check_same_origin`),
because a browser also sends the cookie from pages served on other ports of the same host.
"""

import contextlib
import math
import secrets
import time
from collections.abc import Mapping
from typing import NamedTuple

import jwt
import msgspec

from gd2raft.core.plan import CommandError, Moved
from gd2raft.core.pool import feature_levels
from gd2raft.core.security import logouts
from gd2raft.core.security.login_limit import LoginLimit
from gd2raft.core.users import NOTHING, Access
from gd2raft.rest import auth
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply, TooOften
from gd2raft.rest.routes import Routes
from gd2raft.rest.schemas import Shape
from gd2raft.rest.v1 import accounts
from gd2raft.tasks import loop_time

COOKIE = "gd2raft"
COOKIES_MAX = 8
"""Only this many cookies with our name are verified, which bounds the cost of a request."""
AUDIENCE = "dashboard"
SESSION_S = 12 * 3600
LOGOUT_ATTEMPTS = 3
HINT = "log in at /ui"
ROUTES = Routes()


class LogIn(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Login credentials.

    The secret of user `gd2` is the pool's secret, which is in the file `auth` in each peer's state
    directory.
    """

    secret: str
    user: str = "gd2"


class SessionInfo(Shape, frozen=True, kw_only=True):
    """A dashboard session.

    `peer` and `pool` are ids. `needed` is false if authentication is disabled. `volume` is set if
    the user may see only that volume.
    """

    user: str
    peer: str
    pool: str
    version: str
    needed: bool = True
    role: str = ""
    volume: str = ""


class Session(NamedTuple):
    """A valid session. `expires` is in epoch seconds, and a cookie from release 1.4 has no `id`."""

    user: str
    access: Access
    expires: int
    id: str


class Sessions:
    def __init__(self, auth_required: bool) -> None:
        self._needed = auth_required
        self._limit = LoginLimit()

    @ROUTES.read("GET /ui/session", "session", SessionInfo, public=True)
    async def who(self, call: Call) -> Reply:
        """Show who is logged in to the dashboard. `user` is empty if nobody is."""
        if self._needed:
            with contextlib.suppress(auth.Unauthorized):
                authenticate(call)
        else:
            call.user = auth.ANYBODY
        return Reply(body=self._info(call))

    @ROUTES.read(
        "POST /ui/session",
        "log-in",
        SessionInfo,
        request=LogIn,
        errors=(401, 403, 429),
        public=True,
    )
    async def log_in(self, call: Call) -> Reply:
        """Log in to the dashboard. The response sets a session cookie."""
        check_same_origin(call.headers)
        wish = await call.parsed(LogIn)
        self._check_rate(call)
        account = accounts.account_of(call.api, wish.user)
        if account is None or not account.has_secret(wish.secret.strip()):
            self._limit.failed(call.remote or "", loop_time())
            raise auth.Unauthorized(
                "wrong user or secret",
                hint="the secret of user `gd2` is in the file `auth` in the state directory "
                "(localstatedir; by default: cat /var/lib/gd2raft/auth). Another user's "
                "secret was shown when it was created, and `gd2 user renew NAME` creates a "
                "new one",
                fields={"reason": "wrong user or secret"},
            )
        call.user, call.access = wish.user, account.access
        cookie = _cookie(wish.user, account.secret) + ("; Secure" if call.encrypted else "")
        return Reply(body=self._info(call), headers={"Set-Cookie": cookie})

    @ROUTES.read("DELETE /ui/session", "log-out", status=204, role="viewer", scope="any")
    async def log_out(self, call: Call) -> Reply:
        """Log out of the dashboard. A warning says if some peer may still accept the cookie."""
        warnings = [await _end_everywhere(call, session) for session in _sessions(call)]
        gone = f"{COOKIE}=; Path=/; Max-Age=0; HttpOnly; SameSite=Strict"
        return Reply(
            status=204, headers={"Set-Cookie": gone}, warnings=tuple(filter(None, warnings))
        )

    def _check_rate(self, call: Call) -> None:
        if wait_s := math.ceil(self._limit.wait_s(call.remote or "", loop_time())):
            error = TooOften(
                "too many failed logins from this address", hint=f"try again in {wait_s} s"
            )
            error.retry_after_s = wait_s
            raise error

    def _info(self, call: Call) -> SessionInfo:
        access = call.access if call.user else NOTHING
        return SessionInfo(
            user=call.user,
            peer=call.api.peer_id,
            pool=call.api.cluster_id(),
            version=call.api.version,
            needed=self._needed,
            role=access.role or "",
            volume=accounts.volume_name(call.api.view(), access.volume),
        )


def authenticate(call: Call) -> bool:
    """Authenticate a request by its session cookie.

    Returns False if the request has no such cookie or has a bearer token. Other credentials,
    such as Basic, are meant for a reverse proxy. Raises Unauthorized if the session is not valid or
    if another site's page requests a change.
    """
    headers = call.headers
    bearer = headers.get("Authorization", "").lower().startswith("bearer")
    if bearer or not _tokens(headers.get("Cookie", "")):
        return False
    if not (sessions := _sessions(call)):
        raise auth.Unauthorized(
            "the session is over, because it has expired, the user has logged out or the user's "
            "secret has changed",
            hint=HINT,
            fields={"reason": "the session is over"},
        )
    if call.method not in ("GET", "HEAD"):
        check_same_origin(headers)
    call.user, call.access = sessions[0].user, sessions[0].access
    return True


def _sessions(call: Call) -> list[Session]:
    """Return the valid sessions among the request's cookies."""
    tokens = _tokens(call.headers.get("Cookie", ""))[:COOKIES_MAX]
    return [session for token in tokens if (session := _session(call, token))]


def _session(call: Call, token: str) -> Session | None:
    """Return the token's session, or None if it is not valid."""
    name = auth.claimed_user(token)
    if (account := accounts.account_of(call.api, name)) is None:
        return None
    try:
        key = jwt.Key.from_secret(account.secret)
        claims = jwt.decode(token, key, audience=AUDIENCE, issuer=name)
        session = Session(name, account.access, int(claims["exp"]), str(claims.get("jti", "")))
    except Exception:  # PyJWT raises many kinds of error on malformed input, as in auth.py.
        return None
    has_ended = logouts.of_user(call.api.view(), name).has_ended(session.expires, session.id)
    return None if has_ended else session


async def _end_everywhere(call: Call, session: Session) -> str:
    """Store a logout. Return a warning if some peer may still accept the session's cookie.

    A failure is no error, because the browser must forget the cookie even without a quorum.
    """
    try:
        await _store_logout(call, session)
    except CommandError as error:
        why = f"the pool could not store the logout ({error.message})"
    else:
        if feature_levels.enabled(call.api.view(), logouts.FEATURE):
            return ""
        why = "the pool's upgrade is not finished, and peers with release 1.4 ignore a logout"
    hours = math.ceil((session.expires - time.time()) / 3600)
    return (
        f"this browser is logged out, but a copy of its cookie stays valid for up to {hours} h, "
        f"because {why}"
    )


async def _store_logout(call: Call, session: Session) -> None:
    key = logouts.key_of(session.user)
    for attempts_left in reversed(range(LOGOUT_ATTEMPTS)):
        await call.api.linearizable(call.limits.catch_up_s)
        view = call.api.view()
        old = view.reader.get(key)
        ended = logouts.of_user(view, session.user)
        ended = ended.including(session.expires, session.id, time.time())
        try:
            await call.api.keep(key, ended, old.modified if old else 0)
            return
        except Moved:  # The user has logged out of another session at the same time.
            if not attempts_left:
                raise


def check_same_origin(headers: Mapping[str, str]) -> None:
    """Raise Unauthorized (403) if the browser reports that another site sent the request.

    Sec-Fetch-Site decides if the browser sends it, because a reverse proxy may replace Host.
    """
    if (site := headers.get("Sec-Fetch-Site")) is not None:
        ours = site in ("same-origin", "none")
    else:
        origin, hosts = (
            headers.get("Origin"),
            (headers.get("Host"), headers.get("X-Forwarded-Host")),
        )
        ours = origin is None or origin.partition("://")[2] in filter(None, hosts)
    if not ours:
        raise auth.Unauthorized(
            "this request came from another site's page, and only the dashboard itself may use "
            "its login",
            hint=HINT,
            code="other-site",
            http=403,
        )


def _tokens(cookies: str) -> list[str]:
    """Find our cookies among those of other applications, which may have any syntax.

    A browser sends several with the same name if they were set for different paths or domains.

    >>> _tokens('prefs={"a": 1}; flag; gd2raft=x.y.z; gd2raft=old')
    ['x.y.z', 'old']
    """
    pairs = (cookie.strip().partition("=") for cookie in cookies.split(";"))
    return [value.strip('"') for name, equals, value in pairs if equals and name == COOKIE]


def _cookie(user: str, secret: bytes) -> str:
    expires = int(time.time()) + SESSION_S
    claims = {"iss": user, "aud": AUDIENCE, "exp": expires, "jti": secrets.token_urlsafe(12)}
    token = jwt.encode(claims, jwt.Key.from_secret(secret))
    return f"{COOKIE}={token}; Path=/; Max-Age={SESSION_S}; HttpOnly; SameSite=Strict"
