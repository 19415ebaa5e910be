"""Tells a set's bricks whether to grant POSIX locks on a file, or to send clients to another set.

A program keeps its descriptor on the source of a move. Without help, it would lock the deleted
copy, while others lock the new one. The source's bricks therefore remember that the file has left,
and answer with EREMOTE. They keep that in memory under the file's gfid, so it also applies to a
copy that arrives later.
"""

from gd2raft.migration.connection import BrickSet, VolumeConnection, results_or_raise

META_LOCK = "glusterfs.lock-migration-meta-lock"
META_UNLOCK = "glusterfs.lock-migration-meta-unlock"


def hold_back(brick_set: BrickSet, gfid: str) -> None:
    """Make the bricks queue requests until `release`. A connection can do so for one file only."""
    brick_set.set_attributes(gfid, {META_LOCK: 1})


def release(
    volume: VolumeConnection, brick_set: BrickSet, gfid: str, *, has_left: bool
) -> list[OSError | None]:
    """Make the queued clients look for the file again, and return the error of each brick."""
    values = {META_UNLOCK: 1}
    if has_left:
        values["status"] = 1
    errors = volume.attempt(brick.set_attributes(gfid, values) for brick in brick_set.bricks)
    if any(errors):
        volume.may_hold_locks = True
    return errors


def allow_return(volume: VolumeConnection, brick_set: BrickSet, gfid: str) -> None:
    """Make the bricks forget that the file has left them, or nobody could lock or close it there."""
    try:
        hold_back(brick_set, gfid)
    finally:
        errors = release(volume, brick_set, gfid, has_left=False)
    results_or_raise(errors)
