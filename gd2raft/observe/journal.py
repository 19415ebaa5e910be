"""Records the events that no command records, such as purges and expiries."""

from __future__ import annotations

import uuid

import structlog

from gd2raft.core import events, model
from gd2raft.core.events import Event as Event
from gd2raft.core.kv import Commit, Put
from gd2raft.feature_context import FeatureContext
from gd2raft.store.interface import StoreError

COMMIT_S = 3.0

log = structlog.get_logger("events")


def put(event: Event) -> Put:
    return Put(f"{model.EVENTS}journal.{uuid.uuid4().hex}", events.encoded(event))


async def record(context: FeatureContext, event: Event) -> dict[str, bool]:
    """Store an event if the pool can. Space must be freed even without a quorum or a state disk."""
    log.info(events.text_of(event), user=event.user)
    try:
        await context.store.commit(Commit((), (put(event),)), timeout_s=COMMIT_S)
    except StoreError:
        return {"stored": False}
    return {"stored": True}
