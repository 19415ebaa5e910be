"""Prepares a dispersed volume for its first snapshot or clone.

By default, clients do not mark a rename, a new name or a change of attributes on the bricks while
it is in flight, so a drain (gluster/brick_drain.py) would miss it. The option stays off afterwards.
"""

from __future__ import annotations

import uuid

from gd2raft.commands import disk_copies, volume_clone
from gd2raft.commands.disk_copies import OPTIMISTIC
from gd2raft.commands.volume_clone import VolumeClone
from gd2raft.core.plan import Ids, Refused, View
from gd2raft.feature_context import FeatureContext
from gd2raft.features.snapshot.commands.create import SnapshotCreate, plan_create
from gd2raft.gluster import volume_drain

COMMAND_S = 60.0


async def mark_all_changes(
    context: FeatureContext, request: SnapshotCreate | VolumeClone, timeout_s: float = COMMAND_S
) -> list[str]:
    """Turn the option off if the request needs that, and return a notice for the user."""
    name = request.volname if isinstance(request, SnapshotCreate) else request.volume
    volume = context.view().volume(name)
    if volume is None or not disk_copies.needs_drain(volume):
        return []
    if disk_copies.marks_all_changes(volume) or _is_refused(context, request):
        return []
    await volume_drain.mark_all_changes(context, volume, timeout_s)
    return [
        f"option {OPTIMISTIC} of volume {volume.name} is now off, because a safe copy of a "
        "dispersed volume needs that"
    ]


def _is_refused(context: FeatureContext, request: SnapshotCreate | VolumeClone) -> bool:
    view = View(context.view().reader, online=context.online())
    ids = Ids(lambda: str(uuid.uuid4()), 0.0)
    try:
        if isinstance(request, SnapshotCreate):
            plan_create(view, request, ids)
        else:
            volume_clone.plan_clone(view, request, ids)
    except Refused:
        return True
    return False
