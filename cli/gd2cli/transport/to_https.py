"""Upgrade a request to HTTPS if it or its response contains a secret, even without --cacert.

The daemon presents the pool's CA certificate and authenticates it with the pool's secret.
"""

import hmac
import json
import time

from gd2cli.settings import Settings
from gd2cli.transport import token
from gd2cli.transport.wire import Endpoint, NoAnswer, NotSent, Request, Tls, connect, exchange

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


def way_for(path: str, endpoint: Endpoint, settings: Settings) -> tuple[Endpoint, Tls]:
    """Return the endpoint and TLS settings to use for a request.

    The given endpoint is kept if it cannot be upgraded, as with a proxy or a
    user's personal secret. Raises NotSent if the daemon does not respond in time.
    """
    if exposes(path, endpoint) and (proved := proved_authority(endpoint, settings)):
        return endpoint._replace(scheme="https"), Tls(proved_ca=proved)
    return endpoint, settings.tls


def proved_authority(endpoint: Endpoint, settings: Settings) -> str:
    """Fetch the pool's CA certificate from a peer, and verify it with the pool's secret.

    Returns "" if that is not possible. Raises NotSent if the daemon does not respond in time.
    """
    if not settings.secret or settings.api_token:
        return ""
    secret, deadline = settings.secret_now(), time.monotonic() + ASK_S
    signed = token.bearer(settings.user, secret, "GET", PATH, int(time.time()), plain=True)
    headers = {"Authorization": f"Bearer {signed}", "User-Agent": "gd2", "Connection": "close"}
    try:
        answer = exchange(endpoint, Request("GET", PATH, headers, None), settings.tls, deadline)
        shown = json.loads(answer.body)
        proved = f"gd2raft authority\n{headers['Authorization']}\n{shown['certificate']}"
        if hmac.digest(secret, proved.encode(), "sha256").hex() not in shown["proofs"]:
            return ""
        tls = Tls(proved_ca=shown["certificate"])
        connect(endpoint._replace(scheme="https"), tls, deadline).close()
    except NoAnswer as error:
        if error.timed_out:
            raise NotSent(str(error), timed_out=True) from None
        return ""
    except ValueError, KeyError, TypeError, RecursionError:
        return ""
    return tls.proved_ca
