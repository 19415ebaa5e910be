"""webhook add: send the pool's events to a URL."""

from __future__ import annotations

import re

from gd2raft.core import plan
from gd2raft.core.monitoring.webhooks import URL_CHARS_MAX, WEBHOOKS, Webhook
from gd2raft.core.plan import Command, Conflict, Ids, Plan, Refused, Request, Route, View

WEBHOOKS_MAX = 50
SECRET_CHARS_MAX = 4096


class WebhookAdd(Request, frozen=True, kw_only=True):
    """`token` is sent with each event as a bearer token.

    Alternatively, `secret` is used to sign a new token (HS256) for each event.
    """

    url: str = ""
    token: str = ""
    secret: str = ""

    def check_body(self) -> None:
        check_url(self.url)
        for value in (self.token, self.secret):
            if len(value) > SECRET_CHARS_MAX or not value.isprintable() or not value.isascii():
                raise Refused(
                    f"token and secret must each consist of at most {SECRET_CHARS_MAX} printable "
                    "ASCII characters",
                    code="bad-secret",
                )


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


def plan_add(view: View, request: WebhookAdd, ids: Ids) -> Plan:
    request.check_body()
    key = WEBHOOKS + request.url
    if view.reader.get(key) is not None:
        raise Conflict(
            f"webhook {request.url} already exists", hint="remove it first", code="webhook-exists"
        )
    if len(view.glance.reader.list(WEBHOOKS)) >= WEBHOOKS_MAX:
        raise Refused(
            f"the pool already has the maximum of {WEBHOOKS_MAX} webhooks", code="too-many"
        )
    webhook = Webhook(url=request.url, token=request.token, secret=request.secret)
    return Plan(changes=(plan.put(view, key, webhook),))


COMMAND = Command(
    name="webhook-add",
    request=WebhookAdd,
    role="admin",
    plan=plan_add,
    route=Route("POST", "/v1/events/webhook", 200, "none"),
    summary="Send the pool's events to a URL from now on.",
)
