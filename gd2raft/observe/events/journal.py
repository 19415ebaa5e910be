"""Records the events that no command records, such as purges and expiries."""

import asyncio
import contextlib
import time
import uuid

import structlog

from gd2raft.core import events, model
from gd2raft.core.events import Event as Event
from gd2raft.core.kv import Commit, Put
from gd2raft.feature_context import FeatureContext
from gd2raft.store.interface import StoreError
from gd2raft.tasks import Tasks

COMMIT_S = 3.0
BACKGROUND_ATTEMPTS = 10
"""An event about a dead leader must outlast the election of the next one."""
RETRY_S = 1.0

log = structlog.get_logger("events")
_recording = Tasks()


def put(event: Event) -> Put:
    return Put(f"{model.EVENTS}journal.{uuid.uuid4().hex}", events.encoded(event))


async def record(context: FeatureContext, event: Event, attempts: int = 1) -> dict[str, bool]:
    """Store an event if the pool can. Space must be freed even without a quorum or a state disk."""
    log.info(events.text_of(event), user=event.user)
    change = put(event)  # All attempts use one key, so the event cannot appear twice.
    for attempt in range(attempts):
        if attempt:
            await asyncio.sleep(RETRY_S)
        with contextlib.suppress(StoreError):
            await context.store.commit(Commit((), (change,)), timeout_s=COMMIT_S)
            return {"stored": True}
    return {"stored": False}


def record_soon(context: FeatureContext, name: str, volume: str, **data: str) -> None:
    """Record an event of this peer in the background, for a caller that clients are waiting for."""
    data |= {"volume": volume, "peer": context.view().host(context.peer_id)}
    event = Event(name=name, at=time.time(), peer_id=context.peer_id, volume=volume, data=data)
    _recording.spawn(record(context, event, BACKGROUND_ATTEMPTS))
