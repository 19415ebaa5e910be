"""Upgrade a request to HTTPS even without --cacert.

That happens if the request or its response contains a secret, or if the pool refuses plain HTTP
from this machine. The daemon presents the pool's CA certificate and proves that it belongs to the
pool, with the pool's secret or with the user's public key. A detached peer still knows the public
keys, so only the pool's secret proves enough for requests that carry secrets.
"""

import json
import time
from typing import NamedTuple
lazy import hmac

from gd2cli.settings import Settings
from gd2cli.transport.messages import RawAnswer, Request
from gd2cli.transport.wire import (
    HANGS,
    PING,
    Endpoint,
    NoAnswer,
    NotSent,
    Tls,
    connect,
    exchange,
)
lazy from gd2cli.transport import token

PATH = "/v1/cluster/authority"
ALERTS, WEBHOOKS, SHARE_USERS = "/v1/alerts", "/v1/events/webhook", "/v1/smb/users"
SECTIONS = {"alerts": ALERTS, "heartbeat": ALERTS, "webhooks": WEBHOOKS, "smb": SHARE_USERS}
WITH_SECRETS = (
    *("/v1/cluster/export", "/v1/cluster/invitations", "/v1/cluster/join"),
    *("/v1/users", "/v1/tokens", "/v1/clients/certificate", WEBHOOKS, ALERTS, SHARE_USERS),
)
OWN_MACHINE = ("localhost", "127.0.0.1", "::1")
ASK_S = 5.0


def readable_by_others(endpoint: Endpoint) -> bool:
    return endpoint.scheme == "http" and endpoint.host not in OWN_MACHINE


def exposes(path: str, endpoint: Endpoint) -> bool:
    return readable_by_others(endpoint) and path.startswith(WITH_SECRETS)


def protected_as(path: str, body: object) -> str:
    """Return the route whose rules apply. A pool file gets those of its sections with secrets.

    >>> protected_as("/v1/pool-file/plan", {"file": {"webhooks": ["https://a"]}})
    '/v1/events/webhook'
    """
    file = body.get("file") if isinstance(body, dict) else None
    sections = file if isinstance(file, dict) else {}
    return next((route for key, route in SECTIONS.items() if key in sections), path)


def has_secret(route: str, body: object) -> bool:
    """Return whether a body has a secret at any depth. The URL of an alert is one.

    >>> has_secret(SHARE_USERS, {"file": {"smb": {"users": {"ann": {"password": "hush"}}}}})
    True
    """
    if not isinstance(body, dict):
        return False
    if route.startswith(ALERTS) and not body.keys().isdisjoint(("url", "file")):
        return True
    names = ("token", "secret", *(["password"] if route.startswith(SHARE_USERS) else []))
    return any(
        (key in names and isinstance(value, str)) or has_secret(route, value)
        for key, value in body.items()
    )


class Way(NamedTuple):
    """How to send a request. `may_be_overheard` means that it must not carry or fetch a secret."""

    endpoint: Endpoint
    tls: Tls
    may_be_overheard: bool


class CredentialsRefused(Exception):
    """The daemon proved no CA, because it refused the credentials with `answer`."""

    def __init__(self, answer: RawAnswer) -> None:
        self.answer = answer


class Ways:
    """Chooses the way to each endpoint, and remembers what it has learned for later requests."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._refuses_plain: dict[Endpoint, bool] = {}
        self._authorities: dict[Endpoint, str] = {}

    def to(self, endpoint: Endpoint, path: str, patience_s: float) -> Way:
        """Return the way for a request. The endpoint is kept if it cannot be upgraded, as a proxy.

        Raises NotSent if the daemon does not respond in time, or CredentialsRefused.
        """
        settings = self._settings
        unchanged = Way(endpoint, settings.tls, may_be_overheard=endpoint.scheme == "http")
        if not readable_by_others(endpoint) or not settings.secret or settings.api_token:
            return unchanged
        is_user_key = token.USER_KEY.fullmatch(settings.secret_now()) is not None
        protects_secret = exposes(path, endpoint) and not is_user_key
        if not protects_secret and not self._needs_https(endpoint, patience_s):
            return unchanged
        if not self._authorities.get(endpoint):
            self._authorities[endpoint] = proved_authority(endpoint, settings)
        if not (proved := self._authorities[endpoint]):
            return unchanged
        return Way(endpoint._replace(scheme="https"), Tls(proved_ca=proved), is_user_key)

    def forget(self, endpoint: Endpoint) -> None:
        """Forget an endpoint that has failed, because its daemon may come back changed."""
        self._refuses_plain.pop(endpoint, None)
        self._authorities.pop(endpoint, None)

    def _needs_https(self, endpoint: Endpoint, patience_s: float) -> bool:
        """Return whether the daemon refuses plain HTTP from here.

        The question carries no token, because an eavesdropper could replay one over HTTPS.
        """
        if endpoint.host.startswith("127."):  # The daemon counts all of these as its own machine.
            return False
        if endpoint not in self._refuses_plain:
            try:
                answer = exchange(endpoint, PING, self._settings.tls, time.monotonic() + patience_s)
            except NoAnswer as error:
                raise NotSent(HANGS if error.timed_out else str(error), error.timed_out) from None
            self._refuses_plain[endpoint] = answer.status == 403
        return self._refuses_plain[endpoint]


def proved_authority(endpoint: Endpoint, settings: Settings) -> str:
    """Fetch the pool's CA certificate from a peer, and verify it with the secret of `settings`.

    Returns "" if that is not possible. Raises NotSent if the daemon does not respond in time, or
    CredentialsRefused.
    """
    if not settings.secret or settings.api_token:
        return ""
    endpoint = endpoint._replace(scheme="https")
    secret, deadline = settings.secret_now(), time.monotonic() + ASK_S
    signed = token.bearer(settings.user, secret, "GET", PATH, int(time.time()), plain=True)
    headers = {"Authorization": f"Bearer {signed}"}
    try:
        # The certificate cannot be verified yet. The token is good for this request only.
        request = Request("GET", PATH, headers, None)
        answer = exchange(endpoint, request, Tls(insecure=True), deadline)
        if answer.status == 401:
            raise CredentialsRefused(answer)
        shown = json.loads(answer.body)
        proved = f"gd2raft authority\n{headers['Authorization']}\n{shown['certificate']}"
        proof = hmac.digest(token.known_to_pool(secret), proved.encode(), "sha256")
        if proof.hex() not in shown["proofs"]:
            return ""
        tls = Tls(proved_ca=shown["certificate"])
        connect(endpoint, tls, deadline).close()
    except NoAnswer as error:
        if error.timed_out:
            raise NotSent(str(error), timed_out=True) from None
        return ""
    except ValueError, KeyError, TypeError, RecursionError:
        return ""
    return tls.proved_ca
