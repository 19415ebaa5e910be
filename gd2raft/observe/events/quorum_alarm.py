"""Notifies webhooks directly when the quorum is lost.

Without a quorum, no event can be stored and there is no leader to deliver it. Each voter that
cannot reach the others therefore sends the alarm itself, outside the order of the stored events.
"""

import asyncio
import uuid
from typing import Any

from gd2raft.core import model
from gd2raft.core.events import Event, Listed, Place
from gd2raft.core.monitoring.events import webhooks
from gd2raft.membership import Membership
from gd2raft.observe.events.delivery import RETRY_S, back_off
from gd2raft.webhook_sender import NotTaken, Sender

NAME = "PEER_NO_QUORUM"
WITH_ETCD = 3
"""Number of peers that send the alarm in a pool that uses etcd and so has no voters."""


async def raise_alarm(pool: Membership, since: float, after_s: float) -> None:
    """Send the alarm until every webhook accepts it. Cancel this when the quorum returns."""
    await asyncio.sleep(after_s)
    status, view, me = pool.store.status(), pool.view(), pool.peer_id
    first = [key for key, _ in pool.store.list(model.PEERS, limit=WITH_ETCD)]
    if status.quorum or (me not in status.voters and model.PEERS + me not in first):
        return
    event = Event(name=NAME, at=since, peer_id=me, data={"host": view.host(me), "uuid": me})
    # Use a random id. With the pool's id, this would look like a duplicate of the event at this
    # revision.
    body = webhooks.body_of(uuid.uuid4().hex, Listed(Place(status.revision), event))
    await asyncio.gather(*(_send(hook.webhook, body) for hook in webhooks.hooks(view)))


async def _send(webhook: webhooks.Webhook, body: dict[str, Any]) -> None:
    pause_s = RETRY_S
    async with Sender(webhook) as sender:
        while True:
            try:
                return await sender.send(body)
            except NotTaken as error:
                pause_s = await back_off(webhook, error, pause_s)
