"""Looks up the item of a restore, and declares the last copies that a brick keeps."""

from collections.abc import Iterator

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.guards.holdings import Holding, HoldingSource
from gd2raft.core.plan import Refused, View
from gd2raft.core.volumes.brick_layout import KEPT
from gd2raft.core.wording import counted, listed
from gd2raft.extension.admission import Admission
from gd2raft.feature_context import FeatureContext
from gd2raft.features.kept import catalog, commands, items, records
from gd2raft.features.kept.commands import KeptRestore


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


def _last_copies(view: model.View, _: model.Volume, brick: model.Brick) -> Iterator[Holding]:
    for usage in records.usage_of(view, brick.peer_id).bricks:
        if usage.last and usage.key == records.key_of(brick):
            what = (
                f"{counted(usage.last, 'item')} that a repair kept and that may exist nowhere else"
            )
            yield Holding(what, is_last_copy=True, directory=KEPT)


ENTRIES = (Admission(requests=(KeptRestore,), prepare=_find_item),)
HOLDINGS = HoldingSource(on_brick=_last_copies)
