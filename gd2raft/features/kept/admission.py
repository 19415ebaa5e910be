"""Looks up the item of a restore, and warns when a brick leaves with the last copies of files."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from gd2raft.commands.remove_brick_commit import RemoveBrickCommit
from gd2raft.commands.volume_replace_brick import VolumeReplaceBrick
from gd2raft.commands.volume_reset_brick_refill import VolumeResetBrickRefill
from gd2raft.commands.volume_reset_brick_start import VolumeResetBrickStart
from gd2raft.core import model
from gd2raft.core.plan import Refused, View
from gd2raft.core.volumes.brick_layout import KEPT, SET_ASIDE_DIRECTORY
from gd2raft.core.wording import counted, listed
from gd2raft.extension.admission import Admission
from gd2raft.feature_context import FeatureContext
from gd2raft.features.kept import catalog, commands, items, records
from gd2raft.features.kept.commands import KeptRestore

Removal = RemoveBrickCommit | VolumeReplaceBrick | VolumeResetBrickStart


async def _find_item(context: FeatureContext, request: KeptRestore) -> KeptRestore:
    view = View(context.view().reader)
    volume = commands.restorable_volume(view, request)
    source = commands.source_brick(view, volume, request.source)
    found = await catalog.gather(context, volume)
    item = found.find(view, volume, request.id)
    why = items.obstacle(volume, item.pieces)
    if source is not None and all(piece.brick != source.id for piece in item.pieces):
        why = f"brick {request.source} has not kept it"
    if item.pieces[0].run == records.running_repair(view, volume.name):
        why = "the repair that kept it is still running"
    if why:
        gaps = listed(found.gaps(view, volume), 3, "; ")
        message = f"{item.path[:200]} cannot be restored: {why}"
        raise Refused(
            f"{message} ({gaps})" if gaps else message,
            hint=f"`gd2 volume kept {volume.name} list` shows what was kept",
            code="not-restorable",
        )
    largest = max(
        item.pieces, key=lambda piece: (bool(source and piece.brick == source.id), piece.size)
    )
    holder = next(brick.peer_id for brick in volume.bricks() if brick.id == largest.brick)
    return replace(request, path=item.path, holder=holder)


def _leaving(view: model.View, name: str) -> Iterator[tuple[str, str]]:
    """Yield each brick with kept last copies that has left the volume, or is being emptied."""
    volume = view.volume(name)
    serving = {records.key_of(b) for b in volume.bricks() if not b.reset} if volume else set()
    for peer_id, usage in records.all_usage(view):
        if usage.volume == name and usage.last and usage.key not in serving and view.peer(peer_id):
            what = (
                f"{counted(usage.last, 'item')} that a repair kept and that may exist nowhere else"
            )
            yield f"{view.host(peer_id)}:{usage.path}", what


def _removed(view: model.View, request: Removal) -> Iterator[str]:
    for brick, what in _leaving(view, request.volume):
        advice = "self-heal does not copy that directory, so save it before you erase the disk"
        yield f"{brick}/{KEPT} holds {what}; {advice}"


def _refilled(view: model.View, request: VolumeResetBrickRefill) -> Iterator[str]:
    for brick, what in _leaving(view, request.volume):
        yield f"the old files in {brick}/{SET_ASIDE_DIRECTORY} include {what}; look in {KEPT} there"


ENTRIES = (
    Admission(requests=(KeptRestore,), prepare=_find_item),
    Admission(
        requests=(RemoveBrickCommit, VolumeReplaceBrick, VolumeResetBrickStart), cautions=_removed
    ),
    Admission(requests=(VolumeResetBrickRefill,), cautions=_refilled),
)
