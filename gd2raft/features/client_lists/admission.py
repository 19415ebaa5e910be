"""Holds back the answer until the bricks have the new list, because a mount usually follows."""

import asyncio

from gd2raft.core.security import client_lists
from gd2raft.extension.admission import Admission
from gd2raft.feature_context import FeatureContext
from gd2raft.features.client_lists.commands import (
    ClientAllow,
    ClientRemove,
    VolumeClientAllow,
    VolumeClientRemove,
)
from gd2raft.gluster import volfile_delivery


async def _await_pool(context: FeatureContext, _: ClientAllow | ClientRemove) -> list[str]:
    names = [v.name for v in context.view().volumes() if client_lists.follows_pool(v)]
    awaited = names[: volfile_delivery.VOLUMES_MAX]
    waits = (volfile_delivery.await_bricks(context, name) for name in awaited)
    return [warning for warnings in await asyncio.gather(*waits) for warning in warnings]


async def _await_volume(
    context: FeatureContext, request: VolumeClientAllow | VolumeClientRemove
) -> list[str]:
    return await volfile_delivery.await_bricks(context, request.volume)


ENTRIES = (
    Admission(requests=(ClientAllow, ClientRemove), finish=_await_pool),
    Admission(requests=(VolumeClientAllow, VolumeClientRemove), finish=_await_volume),
)
