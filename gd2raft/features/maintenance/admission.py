"""Surveys the bricks before maintenance begins, and warns about commands that take a brick away."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import msgspec

from gd2raft.commands import brick_change, lookup, shrink
from gd2raft.commands.remove_brick_commit import RemoveBrickCommit
from gd2raft.commands.volume_replace_brick import VolumeReplaceBrick
from gd2raft.commands.volume_reset_brick_commit import VolumeResetBrickCommit
from gd2raft.commands.volume_reset_brick_refill import VolumeResetBrickRefill
from gd2raft.commands.volume_reset_brick_start import VolumeResetBrickStart
from gd2raft.commands.volume_start import VolumeStart
from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.monitoring import redundancy
from gd2raft.core.plan import Refused, Request
from gd2raft.core.volumes import known_damage
from gd2raft.extension.admission import Admission
from gd2raft.feature_context import FeatureContext
from gd2raft.features.maintenance.commands import PeerMaintenanceEnter
from gd2raft.features.maintenance.guard import judge_bricks
from gd2raft.gluster.survey import Surveyor
from gd2raft.store.interface import StoreError

CATCH_UP_S = 2.0

Taken = Callable[[model.View, model.Volume, Any], tuple[Sequence[model.Brick], int]]
"""Returns the bricks that a request takes away, and the new replica count or 0."""


async def _with_survey(
    context: FeatureContext, request: PeerMaintenanceEnter
) -> PeerMaintenanceEnter:
    with contextlib.suppress(StoreError):  # Without a quorum, the command itself is refused.
        await context.store.linearizable(timeout_s=CATCH_UP_S)
    # A name that only DNS can resolve matches no peer here, and its bricks then count as unknown.
    peers = (
        set() if request.keep_bricks else {p.id for p in context.view().find_peers(request.peer)}
    )
    survey = await Surveyor.of_daemon(context).around_peers(peers)
    return msgspec.structs.replace(request, survey=survey)


def _guard(requests: tuple[type[Request], ...], taken: Taken) -> Admission:
    async def warn(context: FeatureContext, request: Any, timeout_s: float) -> list[str]:
        view = context.view()
        try:
            volume = lookup.volume(view, request.volume)
            bricks, replica = taken(view, volume, request)
            verdict = await judge_bricks(Surveyor.of_daemon(context), volume, bricks, replica)
        except Refused:
            return []  # The plan refuses the request with the proper message.
        warnings = [f"clients may lose access: {obstacle.what}" for obstacle in verdict.obstacles]
        return warnings if replica else [*warnings, *_spreading_damage(view, volume, bricks)]

    return Admission(requests=requests, wait=warn)


def _spreading_damage(
    view: model.View, volume: model.Volume, filled: Sequence[model.Brick]
) -> Iterator[str]:
    """Warn of the wrong data that self-heal may copy to the bricks that are about to be filled."""
    damage = known_damage.of_volume(view, volume)
    sets = (subvol for subvol in volume.subvols if any(b in filled for b in subvol.bricks))
    for brick in (b for subvol in sets for b in subvol.bricks if b not in filled):
        if (found := damage.get(brick.id)) and found.spreads:
            yield (
                f"brick {brick_name(view, brick)} {found.why}. Self-heal may copy its wrong data, "
                "which would then be in the majority. Save the good copies of those files from "
                "the other bricks before the next repair"
            )


def _reset(view: model.View, volume: model.Volume, request: Any) -> tuple[list[model.Brick], int]:
    return [brick_change.find(view, volume, request.peerid, request.path).brick], 0


def _replaced(
    view: model.View, volume: model.Volume, request: VolumeReplaceBrick
) -> tuple[list[model.Brick], int]:
    return [brick_change.find(view, volume, request.src_peerid, request.src_brickpath).brick], 0


def _removed(
    view: model.View, volume: model.Volume, request: RemoveBrickCommit
) -> tuple[list[model.Brick], int]:
    if not shrink.reduces(volume, request.replica):
        return [], 0  # Removing whole sets leaves the other sets as they are.
    return shrink.chosen(view, volume, request.bricks), request.replica


async def _after_start(context: FeatureContext, request: VolumeStart) -> list[str]:
    view = context.view()
    volume = lookup.volume(view, request.volume)
    peers = filter(None, map(view.peer, volume.peer_ids()))
    return [f"{found.what}. {found.do}" for found in redundancy.stale_bricks(view, volume)] + [
        f"the bricks on {peer.name} stay stopped until `gd2 peer maintenance {peer.name} exit`"
        for peer in peers
        if peer.bricks_suspended
    ]


ENTRIES = (
    Admission(requests=(PeerMaintenanceEnter,), prepare=_with_survey),
    _guard((VolumeResetBrickStart, VolumeResetBrickCommit, VolumeResetBrickRefill), _reset),
    _guard((VolumeReplaceBrick,), _replaced),
    _guard((RemoveBrickCommit,), _removed),
    Admission(requests=(VolumeStart,), warnings=_after_start),
)
