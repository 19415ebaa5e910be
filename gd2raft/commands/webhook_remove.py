"""webhook remove: stop sending events to a URL."""

from gd2raft.commands.webhook_add import check_url
from gd2raft.core import plan
from gd2raft.core.monitoring.events.webhooks import REACHED, WEBHOOKS
from gd2raft.core.plan import Command, Conflict, Ids, Plan, Request, Route, View


class WebhookRemove(Request, frozen=True, kw_only=True):
    url: str = ""


def plan_remove(view: View, request: WebhookRemove, ids: Ids) -> Plan:
    check_url(request.url)
    if view.reader.get(WEBHOOKS + request.url) is None:
        raise Conflict(
            f"there is no webhook {request.url}",
            hint="`gd2 webhook list` shows the webhooks",
            code="no-such-webhook",
        )
    return Plan(changes=(plan.delete(WEBHOOKS + request.url), plan.delete(REACHED + request.url)))


COMMAND = Command(
    name="webhook-remove",
    request=WebhookRemove,
    role="admin",
    plan=plan_remove,
    route=Route("DELETE", "/v1/events/webhook", 204, "none"),
    summary="Stop sending events to a URL.",
)
