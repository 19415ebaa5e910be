"""Removes and redirects link files, which only point to the set that has the data."""

from gd2raft.brick.marks import LINK_TO
from gd2raft.migration.connection import BrickSet, VolumeConnection
from gd2raft.migration.copies import Copies, Name, is_link
from gd2raft.migration.waiting_clients import WaitingClients
from gd2raft.sunrpc.brick_access import Lock
from gd2raft.sunrpc.brick_files import BrickFiles

LOCK_S = 1.0
REDIRECT_S = 1.0
RENAME_DOMAIN = "dht.entry.sync"


def remove(
    volume: VolumeConnection, holder: BrickSet, hashed: BrickSet, name: Name, *, copy_of: str = ""
) -> None:
    """Remove the link file from the set `holder`. Raise Postponed if the name is busy.

    A lookup can create it again. A link file that contains data stays, unless it is an unfinished
    copy of the gfid `copy_of`.
    """
    locks = [
        # A rename creates and needs link files. It locks the name on the set that it hashes to.
        (holder, Lock(RENAME_DOMAIN, *name)),
        (hashed, Lock(RENAME_DOMAIN, *name)),
        # This keeps clients and self-heal from changing the name on only some bricks.
        holder.name_lock(*name),
    ]
    clients = WaitingClients(volume)
    clients.watch(holder, name.parent)
    clients.watch(hashed, name.parent)
    with clients.limited(), volume.locked(locks, LOCK_S):
        bricks = []
        for brick, status in zip(holder.bricks, holder.statuses(*name), strict=True):
            if status is None:
                continue
            is_link_file = is_link(status) and LINK_TO in status.values
            has_unknown_data = status.size > 0 and status.gfid != copy_of
            if not is_link_file or has_unknown_data:
                return
            bricks.append(brick)
        volume.gather(brick.remove_link_file(*name) for brick in bricks)


def redirect(volume: VolumeConnection, source: Copies, target: Copies) -> None:
    """Make the link files on the other sets point to the target, as far as their bricks answer.

    A lookup replaces an outdated link file, but not one with several names. It deletes one name and
    links it again to the same inode, so every new client would repeat that.
    """

    async def on_brick(brick: BrickFiles) -> None:
        status = await brick.status(source.gfid)
        if status and is_link(status) and status.values.get(LINK_TO) == source.address:
            await brick.set_attributes(source.gfid, {LINK_TO: target.address})

    others = [each for each in volume.sets if each not in (source.set, target.set)]
    calls = [on_brick(brick) for each in others for brick in each.bricks]
    if any(volume.attempt(calls, REDIRECT_S)):
        volume.may_hold_locks = True  # A new connection withdraws an unanswered request.
