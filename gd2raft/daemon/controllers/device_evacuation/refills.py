"""Follows the new bricks until self-heal has filled them, and then releases the old ones."""

from collections.abc import Mapping

import msgspec
import structlog

from gd2raft.core import model
from gd2raft.core.copies import new_copies
from gd2raft.core.copies.rating import Fault, without_damage
from gd2raft.core.storage import devices, drains, evacuation, volume_moves
from gd2raft.core.storage.devices import Space
from gd2raft.daemon.controllers.device_evacuation import progress
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.survey import Surveyor

log = structlog.get_logger("evacuation")


def awaiting_spaces(context: FeatureContext) -> dict[str, Space]:
    """Return the spaces of the new bricks that are filling and of the kept old ones, by key."""
    return {
        key: model.load(key, item.value, Space)
        for key, item in context.store.list(model.SPACES)
        if awaits_refill(key, item.value)
    }


def awaits_refill(key: str, value: bytes) -> bool:
    is_space = key.startswith(model.SPACES) and key.count("/") == 2
    # The search for the fields' names avoids decoding the spaces of all other bricks.
    if not is_space or not (b'"filling"' in value or b'"kept_for"' in value):
        return False
    space = model.load(key, value, Space)
    return space.filling or space.is_kept


async def follow_space(context: FeatureContext, key: str) -> None:
    """Once a new brick is healed, clear its `filling` mark and let the old brick be freed."""
    if (item := context.store.get(key)) is None:
        return
    view = context.view()
    space = model.load(key, item.value, Space)
    if space.filling:
        found = evacuation.find_brick(view, space)
        if found and await is_filled(context, *found):
            healed = msgspec.structs.replace(space, filling=False)
            await progress.update(context, key, item.modified, healed)
            log.info(
                "self-heal of a replaced brick is complete", volume=space.volume, brick=space.brick
            )
    elif space.is_kept:
        if found := devices.find_successor(view, space):
            volume, successor = found
            is_compared = successor not in new_copies.uncompared(view, volume)
            if devices.is_filling(view, successor) or not is_compared:
                return
            # A successor in a directory has no `filling` mark.
            if not successor.device and not await is_filled(context, volume, successor):
                return
        await progress.update(
            context, key, item.modified, msgspec.structs.replace(space, kept_for=None)
        )


async def follow_directories(context: FeatureContext, peer_id: str) -> None:
    """Take the bricks in directories off a drain's list, once their successors are full."""
    key = model.peer_key(peer_id)
    if (item := context.store.get(key)) is None:
        return
    peer = model.load(key, item.value, model.Peer)
    finished = set()
    for place, found in drains.moved_directories(context.view(), peer).items():
        if found is not None and found[1] in new_copies.uncompared(context.view(), found[0]):
            continue
        if found is None or await is_filled(context, *found):
            finished.add(place)
    if peer.drain is None:
        return
    present = drains.places_of_directories(context.view(), peer_id)  # Some may be new.
    left = tuple(sorted(present.union(peer.drain.directories) - finished))
    if left != peer.drain.directories:
        drain = msgspec.structs.replace(peer.drain, directories=left)
        await progress.update(
            context, key, item.modified, msgspec.structs.replace(peer, drain=drain)
        )


async def drop_finished_moves(context: FeatureContext) -> None:
    """Delete the orders of the volumes that have moved completely, or that no longer exist."""
    view = context.view()
    unfinished = {
        volume_moves.key_of(volume)
        for volume in volume_moves.moving_volumes(view)
        if volume_moves.bricks_to_move(view, volume) or volume_moves.refills_of(view, volume)
    }
    for key, item in context.store.list(volume_moves.ORDERS):
        if key not in unfinished:
            await progress.update(context, key, item.modified, None)


async def is_filled(context: FeatureContext, volume: model.Volume, brick: model.Brick) -> bool:
    if volume.state is not model.VolumeState.STARTED:
        return False
    faults = await Surveyor.of_daemon(context, first_fault=True).faults(volume, {brick.id})
    return is_whole(volume.subvol_of(brick), brick.id, faults)


def is_whole(subvol: model.Subvolume, brick_id: str, faults: Mapping[str, Fault]) -> bool:
    """Return whether the brick is complete, and enough complete bricks can vouch for that."""
    complete = {b.id for b in subvol.bricks} - without_damage(faults).keys()
    return brick_id in complete and len(complete) > subvol.data_count
