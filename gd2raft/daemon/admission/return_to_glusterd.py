"""Holds back the answer to `takeover undo` until the mounts have glusterd's graph.

The daemon is stopped next. A new graph could not reach this peer's bricks then, and the mounts
would lose the files that they have open there.
"""

import asyncio

from gd2raft.commands.takeover_back import TakeoverBack
from gd2raft.core import model
from gd2raft.core.glusterd import takeover
from gd2raft.extension.admission import Admission
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster import volfile_delivery


def changed_volumes(view: model.View) -> list[str]:
    """Return the started volumes that the last `takeover-back` has given another graph."""
    if (frozen := view.reader.get(takeover.KEY)) is None:
        return []
    names = []
    for volume in view.volumes():
        item = view.reader.get(model.volume_key(volume.name))
        is_changed = item is not None and item.modified == frozen.modified
        if is_changed and volume.state is model.VolumeState.STARTED:
            names.append(volume.name)
    return names


async def _await_mounts(context: FeatureContext, _: TakeoverBack) -> None:
    names = changed_volumes(context.view())[: volfile_delivery.VOLUMES_MAX]
    await asyncio.gather(*(volfile_delivery.await_mounts(context, name) for name in names))


ENTRY = Admission(requests=(TakeoverBack,), finish=_await_mounts)
