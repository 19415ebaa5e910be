"""Finds what the evacuation can never take from some peers."""

from collections.abc import Iterator
from collections.abc import Set as AbstractSet
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.storage import drains
from gd2raft.core.storage.drains import Reason
from gd2raft.features.snapshot import records as snapshots


class Stay(NamedTuple):
    """A brick, or a snapshot's copy of one, that needs an administrator.

    `detail` depends on the reason. It is the snapshot's name, the endangered zone, the open files
    or the error, whose `hint` follows.
    """

    reason: Reason
    volume: model.Volume
    brick: model.Brick
    detail: str = ""
    hint: str = ""


def immovable(view: model.View, volume: model.Volume, brick: model.Brick, to: str) -> Stay | None:
    """Return why the evacuation does not even try to move this brick. `to` is that of the drain."""
    if volume.kind == "distribute":
        return Stay(Reason.DISTRIBUTE, volume, brick)
    if not brick.device and not (to and drains.can_keep_path(view, brick)):
        return Stay(Reason.DIRECTORY, volume, brick)
    if volume.state is not model.VolumeState.STARTED:
        return Stay(Reason.STOPPED, volume, brick)
    return None


def snapshot_copies(view: model.View, peer_ids: AbstractSet[str]) -> Iterator[Stay]:
    """Yield one entry for each snapshot that has a copy on these peers."""
    for snapshot in snapshots.all_snapshots(view):
        for brick in snapshot.source.bricks():
            if brick.peer_id in peer_ids and brick.id in snapshot.copies:
                yield Stay(Reason.SNAPSHOT, snapshot.source, brick, snapshot.name)
                break
