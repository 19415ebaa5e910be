"""Routes that list and test webhooks.

Webhooks are added and removed by commands.
"""

import time
import uuid

import msgspec

from gd2raft.commands.webhook_add import WebhookAdd
from gd2raft.core import model
from gd2raft.core.events import Event, Listed, Place
from gd2raft.core.monitoring.events import webhooks
from gd2raft.core.monitoring.events.webhooks import Webhook, body_of
from gd2raft.core.monitoring.operations.checks import of_webhooks
from gd2raft.core.plan import Failed
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import READ, Routes
from gd2raft.webhook_sender import NotTaken, Sender, Untrusted

TEST = "TEST"
"""The name of the test event, which is the same as in gluster-eventsapi."""
ROUTES = Routes()


@ROUTES.read("GET /v1/events/webhook", "webhook-list", list[str], role="admin", parameters=READ)
async def list_webhooks(call: Call) -> Reply:
    """List the URLs that events are sent to."""
    return Reply(
        body=[hook.webhook.url for hook in webhooks.hooks(call.view())],
        warnings=[found.what for found in of_webhooks(call.view())],
    )


@ROUTES.change(
    "POST /v1/events/webhook/test",
    "webhook-test",
    role="admin",
    request=WebhookAdd,
    errors=(400, 500),
)
async def test_webhook(call: Call) -> Reply:
    """Send a test event to a URL from this peer.

    If the URL is a webhook of the pool, its stored CA and credentials apply unless the request
    gives others. Real events are sent by the leader.
    """
    request = await call.parsed(WebhookAdd)
    request.check_body()
    event = Event(name=TEST, at=time.time(), peer_id=call.api.peer_id)
    # With the pool's id, a receiver would drop this revision's real event as a duplicate.
    message = body_of(uuid.uuid4().hex, Listed(Place(call.api.revision()), event))
    async with Sender(_completed(request.webhook(), call.view())) as sender:
        try:
            await sender.send(message)
        except NotTaken as error:
            hint = (
                "FILE is the PEM certificate of the receiver or of its CA; the receiver's "
                "certificate must also be unexpired and match the host in the URL"
                if isinstance(error, Untrusted)
                else "check that this peer can reach the URL and that the receiver answers a "
                "POST with status 200"
            )
            raise Failed(
                f"{request.url} did not accept the test event: {error}",
                hint=hint,
                code="not-taken",
            ) from None
    return Reply()


def _completed(given: Webhook, view: model.View) -> Webhook:
    """Take the settings that a test omits from the stored webhook with the same URL."""
    stored = model.read(view.reader, webhooks.WEBHOOKS + given.url, Webhook) or given
    credentials = given if given.token or given.secret else stored
    return msgspec.structs.replace(credentials, ca=given.ca or stored.ca)
