"""webhook add: send the pool's events to a URL."""

import base64
import re
from typing import Annotated

from gd2raft.core import plan
from gd2raft.core.addresses import is_loopback
from gd2raft.core.guards.harms import Harm, Kind
from gd2raft.core.monitoring.events.webhooks import URL_CHARS_MAX, WEBHOOKS, Webhook
from gd2raft.core.plan import Command, Conflict, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.transactions.requests import ADDED

WEBHOOKS_MAX = 50
SECRET_CHARS_MAX = 4096
CA_CHARS_MAX = 16 * 1024


class WebhookAdd(Request, frozen=True, kw_only=True):
    """`token` is sent with each event as a bearer token.

    Alternatively, `secret` is used to sign a new token (HS256) for each event. `ca` holds the PEM
    certificates to trust for an HTTPS receiver instead of the system's.
    """

    url: str = ""
    token: str = ""
    secret: str = ""
    ca: Annotated[str, ADDED] = ""

    def webhook(self) -> Webhook:
        return Webhook(url=self.url, token=self.token, secret=self.secret, ca=self.ca)

    def check_body(self) -> None:
        check_url(self.url)
        if self.ca:
            check_ca(self.ca)
        for value in (self.token, self.secret):
            if len(value) > SECRET_CHARS_MAX or not value.isprintable() or not value.isascii():
                raise Refused(
                    f"token and secret must each consist of at most {SECRET_CHARS_MAX} printable "
                    "ASCII characters",
                    code="bad-secret",
                )


CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----([^-]*)-----END CERTIFICATE-----")
URL = re.compile(r"https?://(\[[0-9A-Fa-f:.]+\]|[^\s/?#@:\[\]]+)(:\d{1,5})?([/?]\S*)?")


def check_url(url: str) -> None:
    """Raise Refused unless the text is a valid HTTP or HTTPS URL without credentials."""
    if not URL.fullmatch(url) or len(url) > URL_CHARS_MAX or not url.isprintable():
        url = re.sub(r"(?<=//)[^/]*@", "USER:PASSWORD@", url[:URL_CHARS_MAX])
        raise Refused(
            f"{url[:200]!r} is not a URL that events can be sent to"
            if url
            else "no url was specified",
            hint="use a URL such as https://alerts.example.com/gluster",
            code="bad-url",
        )


def check_ca(text: str) -> None:
    """Raise Refused unless the text holds only a few PEM certificates."""
    hint = "give the certificate of the receiver or of its CA in PEM format, or omit ca"
    if len(text) > CA_CHARS_MAX or "PRIVATE KEY" in text:
        why = "contains a private key" if "PRIVATE KEY" in text else f"exceeds {CA_CHARS_MAX} bytes"
        raise Refused(f"the webhook's certificate file (ca) {why}", hint=hint, code="bad-ca")
    blocks = CERTIFICATE.findall(text)
    if not text.isascii() or not blocks or not all(map(_is_whole, blocks)):
        raise Refused(
            "the webhook's certificate file (ca) is not a complete PEM certificate",
            hint=hint,
            code="bad-ca",
        )


def _is_whole(block: str) -> bool:
    """Return whether the base64 text is one DER sequence of the length that it announces."""
    try:
        der = base64.b64decode(block)
    except ValueError:
        return False
    return der[:2] == b"\x30\x82" and int.from_bytes(der[2:4], "big") == len(der) - 4


def plan_add(view: View, request: WebhookAdd, ids: Ids) -> Plan:
    request.check_body()
    key = WEBHOOKS + request.url
    if view.reader.get(key) is not None:
        raise Conflict(
            f"webhook {request.url} already exists", hint="remove it first", code="webhook-exists"
        )
    if len(view.glance.reader.list(WEBHOOKS)) >= WEBHOOKS_MAX:
        raise Refused(
            f"the pool already has the maximum of {WEBHOOKS_MAX} webhooks; remove a webhook first",
            code="too-many",
        )
    return Plan(changes=(plan.put(view, key, request.webhook()),), concerns=_exposures(request))


def _exposures(request: WebhookAdd) -> tuple[Harm, ...]:
    url = URL.fullmatch(request.url)
    is_remote = url is not None and not is_loopback(url[1].strip("[]"))
    if not (request.token and is_remote and request.url.startswith("http://")):
        return ()
    text = "the token is sent unencrypted with each event"
    return (Harm(text, "use an https:// URL, or a secret instead of a token", Kind.EXPOSURE),)


COMMAND = Command(
    name="webhook-add",
    request=WebhookAdd,
    role="admin",
    plan=plan_add,
    route=Route("POST", "/v1/events/webhook", 200, "none"),
    summary="Send the pool's events to a URL from now on.",
)
