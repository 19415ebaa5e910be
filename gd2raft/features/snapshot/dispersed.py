"""Prepares a dispersed volume for its first snapshot or clone.

By default, clients do not mark a rename, a new name or a change of attributes on the bricks while
it is in flight, so quiescing (gluster/brick_quiescing.py) would miss it. The option stays off afterwards.
"""

import uuid

from gd2raft.commands import disk_copies, volume_clone
from gd2raft.commands.disk_copies import OPTIMISTIC
from gd2raft.commands.volume_clone import VolumeClone
from gd2raft.core import model
from gd2raft.core.guards.effects import ContentsReplaced, ContentsSaved
from gd2raft.core.plan import Ids, Refused, View
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext
from gd2raft.features.snapshot.commands.create import SnapshotCreate, plan_create
from gd2raft.gluster import volume_quiescing

COMMAND_S = 60.0


async def mark_all_changes(
    context: FeatureContext, request: SnapshotCreate | VolumeClone, timeout_s: float = COMMAND_S
) -> list[str]:
    """Turn the option off if the request needs that, and return a notice for the user."""
    volume = _unprepared(context.view(), request)
    if volume is None or _is_refused(context, request):
        return []
    await volume_quiescing.mark_all_changes(context, volume, timeout_s)
    return [
        f"option {OPTIMISTIC} of volume {volume.name} is now off, because a safe copy of a "
        "dispersed volume needs that"
    ]


async def _announce(
    _: FeatureContext, effect: ContentsSaved | ContentsReplaced, caller: Caller
) -> list[str]:
    """Announce the change in a dry run. Before the real command, the option is already off."""
    volume = effect.volume if isinstance(effect, ContentsSaved) else effect.origin
    if not caller.is_preview or volume is None or not disk_copies.needs_quiescing(volume):
        return []
    if disk_copies.marks_all_changes(volume):
        return []
    return [f"the command first turns option {OPTIMISTIC} of volume {volume.name} off"]


def _unprepared(view: model.View, request: SnapshotCreate | VolumeClone) -> model.Volume | None:
    volume = view.volume(request.volname if isinstance(request, SnapshotCreate) else request.volume)
    if volume and disk_copies.needs_quiescing(volume) and not disk_copies.marks_all_changes(volume):
        return volume
    return None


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


SUMMARY = "A dry run names the option that the copy of a dispersed volume needs."
RULES = (
    Rule(effect=ContentsSaved, summary=SUMMARY, check=_announce),
    Rule(effect=ContentsReplaced, summary=SUMMARY, check=_announce),
)
