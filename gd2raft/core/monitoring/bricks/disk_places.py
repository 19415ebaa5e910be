"""Findings about bricks whose directories are not where the pool expects them."""

from collections.abc import Iterator

from gd2raft.core import model
from gd2raft.core.findings import About, Advice, Finding, brick_name
from gd2raft.core.monitoring.bricks.codes import BRICK_MISPLACED, BRICKS_OUTDATED
from gd2raft.core.monitoring.storage.codes import DEVICE_MISPLACED
from gd2raft.core.restored_bricks import brick_lists, misplaced, restored_copies


def of_bricks(view: model.View) -> Iterator[Finding]:
    reported = set()
    for volume in restored_copies.volumes(view):
        for brick in volume.bricks():
            if stamp := misplaced.stamp_at(view, brick):
                reported.add((brick.peer_id, brick.path))
                yield _of_wrong_directory(view, volume, brick, stamp)
    for volume, seen in misplaced.strays(view):
        if (seen.peer_id, seen.path) in reported:
            continue
        name = brick_name(view, seen.brick)
        what = f"volume {volume.name}: the directory of brick {name} is at {seen.place(view)}"
        do, run = misplaced.way_back(view, volume, seen)
        # The finding is the finder's, because those of an offline peer may be muted.
        place = (name, seen.peer_id, volume.name)
        yield Finding(BRICK_MISPLACED, what, About.BRICK, *place, do=do, run=run)


def of_devices(view: model.View) -> Iterator[Finding]:
    for device, peer_id, path in misplaced.stray_devices(view):
        name = f"{view.host(device.peer_id)}:{device.path}"
        what = misplaced.describe_device(view, device, peer_id, path)
        advice = misplaced.advice_for_device(view, device, peer_id, path)
        yield Finding(DEVICE_MISPLACED, what, About.DEVICE, name, peer_id, "", 0.0, *advice)


def of_outdated_volumes(view: model.View) -> Iterator[Finding]:
    for known in model.read_all(view.reader, brick_lists.BRICK_LISTS, brick_lists.Discovery):
        volume = view.volume(known.name)
        if known.settled or volume is None or volume.id != known.found.volume:
            continue
        name, advice = volume.name, Advice()
        changes = brick_lists.differences(view, volume, known.found)
        what = f"volume {name} is kept offline, because after the pool's export {changes}"
        if brick_lists.changed_since_restore(view, volume):
            advice = Advice(
                "The volume has also got new bricks since the restore. Keep the present bricks "
                f"with `gd2 volume restore-bricks {name} accept-loss`, and copy the files that are "
                "missing from the other directories through a mount."
            )
        yield Finding(BRICKS_OUTDATED, what, About.VOLUME, name, "", name, 0.0, *advice)


def _of_wrong_directory(
    view: model.View, volume: model.Volume, brick: model.Brick, stamp: str
) -> Finding:
    name = brick_name(view, brick)
    what = (
        f"volume {volume.name}: brick {name} {restored_copies.describe_owner(view, volume, stamp)}"
    )
    do, run = misplaced.advice_for(view, volume, brick)
    place = (name, brick.peer_id, volume.name)
    return Finding(BRICK_MISPLACED, what, About.BRICK, *place, do=do, run=run)
