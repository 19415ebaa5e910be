"""Stores what the controllers observe, without overwriting the work of a command."""

import time
import uuid
from collections.abc import Callable, Iterable

from msgspec.structs import replace

from gd2raft.core import events, model, plan
from gd2raft.core.plan import Change, View
from gd2raft.feature_context import FeatureContext
from gd2raft.features.georep.records import Secondary, Session, SiteCheck

COMMIT_S = 10.0


async def commit(
    context: FeatureContext, volume: str, decide: Callable[[View], Iterable[Change]]
) -> bool:
    """Commit the changes unless there are none, the volume is locked, or what was read changed."""
    view = View(context.view().reader)
    if view.lock(f"volume/{volume}") is not None or not (changes := tuple(decide(view))):
        return False
    proposed = plan.make_commit(context.view().reader, view.expectations, changes)
    return (await context.store.commit(proposed, timeout_s=COMMIT_S)).outcome == "done"


async def update(
    context: FeatureContext, old: Session | Secondary | SiteCheck, *more: Change, **fields: object
) -> bool:
    """Change fields of a record, if the store still holds exactly `old`."""

    def decide(view: View) -> Iterable[Change]:
        new = replace(old, **fields)
        if new != old and model.read(view.reader, old.store_key, type(old)) == old:
            yield from (plan.put(view, old.store_key, new), *more)

    return await commit(context, old.volume, decide)


def event(context: FeatureContext, name: str, volume: str, **data: str) -> Change:
    """Return the change that records an event."""
    record = events.Event(
        name=name, at=time.time(), peer_id=context.peer_id, volume=volume, data=data
    )
    return plan.put(context.view(), f"{model.EVENTS}{uuid.uuid4()}", record)
