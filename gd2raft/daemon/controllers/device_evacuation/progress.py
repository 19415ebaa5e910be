"""Stores how far the evacuation is: the holds of bricks and the notes of devices."""

import msgspec

from gd2raft.core import model
from gd2raft.core.kv import ABSENT, Expect
from gd2raft.core.plan import delete, make_commit, put
from gd2raft.core.storage import devices, drains
from gd2raft.core.storage.devices import Device, Hold, Space, State
from gd2raft.core.storage.drains import Cause, Order, Reason
from gd2raft.feature_context import FeatureContext

COMMIT_S = 10.0
WHY_CHARS_MAX = 1000


async def set_hold(
    context: FeatureContext, brick: model.Brick, cause: Cause, order: Order | None
) -> None:
    """Store why a brick stays, or that nothing holds it any more.

    Without an order, only open files make a hold. The device's note has all other reasons.
    """
    hold = None
    if cause.reason is not None and (order is not None or cause.reason is Reason.OPEN_FILES):
        hold = Hold(
            reason=cause.reason.value,
            why=cause.why[:WHY_CHARS_MAX],
            hint=cause.hint[:WHY_CHARS_MAX],
            ordered=order.ordered if order else 0.0,
        )
    key = devices.space_key(brick.device, brick.id) if brick.device else drains.HOLDS + brick.id
    item = context.store.get(key)
    if not brick.device:
        if hold != (model.load(key, item.value, Hold) if item else None):
            await update(context, key, item.modified if item else ABSENT, hold)
    elif item is not None and (stored := model.load(key, item.value, Space)).hold != hold:
        await update(context, key, item.modified, msgspec.structs.replace(stored, hold=hold))


async def drop_former_holds(context: FeatureContext) -> None:
    """Delete the holds of bricks in directories that have moved, or whose drain has ended."""
    if not (holds := context.store.list(drains.HOLDS)):
        return
    view = context.view()
    drained = {peer.id for peer in drains.drained_peers(view)}
    present = {drains.HOLDS + brick.id for _, brick in drains.bricks_on(view, drained)}
    for key, item in holds:
        if key not in present:
            await update(context, key, item.modified, None)


async def set_note(context: FeatureContext, device_id: str, note: str) -> None:
    key = devices.device_key(device_id)
    if (item := context.store.get(key)) is None:
        return
    device = model.load(key, item.value, Device)
    if device.state is State.FAILED and device.note != note:
        await update(context, key, item.modified, msgspec.structs.replace(device, note=note))


async def update(
    context: FeatureContext, key: str, revision: int, record: model.Record | None
) -> None:
    """Store or delete a record unless it has changed since `revision`. The next poll handles a conflict."""
    view = context.view()
    change = delete(key) if record is None else put(view, key, record)
    commit = make_commit(view.reader, (Expect(key, revision),), (change,))
    await context.store.commit(commit, timeout_s=COMMIT_S)
