"""Notices new and emptied bricks in the state, and lets a command wait for their directories."""

import asyncio
from collections import defaultdict
from dataclasses import dataclass, field
from typing import get_args

import structlog

from gd2raft.commands.volume_expand import VolumeExpand
from gd2raft.commands.volume_replace_brick import VolumeReplaceBrick
from gd2raft.commands.volume_reset_brick_commit import VolumeResetBrickCommit
from gd2raft.commands.volume_reset_brick_refill import VolumeResetBrickRefill
from gd2raft.core import model
from gd2raft.core.wording import listed
from gd2raft.extension.admission import Admission
from gd2raft.extension.controller import Key, KeyedController
from gd2raft.feature_context import FeatureContext
from gd2raft.features.subdirectories import lookups
from gd2raft.gluster.descriptors import printable
from gd2raft.gluster.diagnostics.query import VolumeAction
from gd2raft.gluster.volfile_delivery import CATCH_UP_S, DeliveryQuery

PEERS_MAX = 3
"""Every brick knows all mounts, so only the first few peers of a volume do this."""
KNOWS_MOUNTS = "knows-mounts"

Change = VolumeExpand | VolumeReplaceBrick | VolumeResetBrickCommit | VolumeResetBrickRefill

log = structlog.get_logger("subdirectories")


@dataclass
class _Seen:
    """`epochs` is keyed by the ids of the bricks. `warning` is about their latest change."""

    epochs: dict[str, int] = field(default_factory=dict)
    warning: str = ""
    knows_mounts: bool = False
    turn: asyncio.Lock = field(default_factory=asyncio.Lock)


class NewBricks:
    def __init__(self, context: FeatureContext) -> None:
        self._context = context
        self.seen: dict[str, _Seen] = defaultdict(_Seen)

    async def reconcile(self, name: str) -> None:
        async with (seen := self.seen[name]).turn:
            if (volume := self._context.view().volume(name)) is None:
                return
            bricks = [brick for brick in volume.bricks() if not brick.reset]
            if seen.epochs and (new := [b for b in bricks if seen.epochs.get(b.id) != b.epoch]):
                seen.warning = await self._prepare(volume, new)
            seen.epochs = {brick.id: brick.epoch for brick in bricks}

    def forget(self, name: str) -> None:
        self.seen.pop(name, None)

    async def _prepare(self, volume: model.Volume, new: list[model.Brick]) -> str:
        try:
            self.seen[volume.name].knows_mounts = False
            paths = await lookups.mounted(self._context, volume)
            self.seen[volume.name].knows_mounts = paths is not None
            if not paths or not (paths := await lookups.create(self._context, volume, new, paths)):
                return ""
            which = listed(list(map(printable, paths)), 5)
        except OSError as error:
            log.info("cannot prepare the mounted subdirectories", why=repr(error))
            which = "any subdirectories"
        warning = (
            f"mounts of {which} of volume {volume.name} may not reach its new bricks yet; run "
            "`stat` on those directories through a mount of the whole volume"
        )
        log.warning(warning)
        return warning


def _peers(volume: model.Volume | None) -> list[str]:
    is_started = volume and volume.state is model.VolumeState.STARTED
    return list(volume.peer_ids())[:PEERS_MAX] if volume and is_started else []


async def _answer(
    context: FeatureContext, volume: model.Volume, wanted: DeliveryQuery
) -> dict[str, str]:
    await context.store.wait_revision(wanted.revision, timeout_s=CATCH_UP_S)
    await context.instance(NewBricks).reconcile(volume.name)
    seen = context.instance(NewBricks).seen[volume.name]
    return {"warning": seen.warning, KNOWS_MOUNTS: "yes" if seen.knows_mounts else ""}


async def _finish(context: FeatureContext, request: Change) -> set[str]:
    volume, wanted = context.view().volume(request.volume), DeliveryQuery(context.store.revision)
    if volume is None or not (peers := [p for p in _peers(volume) if p in context.online()]):
        return set()
    replies = await QUERY.send(context, volume, wanted, peers=peers, timeout_s=lookups.CREATE_S + 5)
    # Every brick knows all mounts, so it does not matter if another peer could not find them.
    informed = [reply for reply in replies.values.values() if reply.get(KNOWS_MOUNTS)]
    return {reply["warning"] for reply in informed or replies.values.values()} - {""}


def _keys(context: FeatureContext, name: str) -> list[Key]:
    return [Key(name)] if context.peer_id in _peers(context.view().volume(name)) else []


QUERY = VolumeAction("await-subdirectories", _answer, DeliveryQuery)
ADMISSION = Admission(requests=get_args(Change), finish=_finish)
CONTROLLER = KeyedController(
    name="mounted subdirectories on new bricks",
    keys=_keys,
    reconcile=lambda context, key: context.instance(NewBricks).reconcile(key.subject),
    forget=lambda context, key: context.instance(NewBricks).forget(key.subject),
    watches_own_volumes=True,
)
