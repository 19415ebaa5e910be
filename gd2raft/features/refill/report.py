"""Shows the stored progress of refills in the REST API and in the metrics."""

import time
from collections.abc import Iterable, Iterator

from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.copies import heal_blockers, new_copies, refills
from gd2raft.core.monitoring.exposition import Families
from gd2raft.feature_context import FeatureContext
from gd2raft.features.refill import progress
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import READ, VOLUME, Routes
from gd2raft.rest.schemas import Shape

ROUTES = Routes()
HELP = {
    "refill_files": "Files that self-heal must give a new brick.",
    "refill_done_files": "Files that a new brick has received.",
    "refill_bytes": "Data that self-heal must give a new brick.",
    "refill_done_bytes": "Data that a new brick has received.",
    "refill_done_ratio": "Share of the work that is done for a new brick.",
    "refill_remaining_seconds": "Estimated time until a new brick is filled.",
}


class RefillInfo(Shape, frozen=True, kw_only=True):
    """A new brick that self-heal is filling, or that has yet to be compared. The sizes are in bytes.

    They include the holes of files only on a dispersed volume.
    `estimated` means that the figures come from a sample of the files. `fraction` never decreases.
    `waiting` means that self-heal cannot work now. `time-left-s` is null while it is unknown.
    The brick is `uncompared` until it has been found to lack nothing that the rest of its set has.
    `files-compared` is the progress of that comparison, and `obstacle` says why it cannot continue.
    """

    volume: str
    peer_id: str
    host: str
    path: str
    files: int
    files_done: int
    size: int
    size_done: int
    fraction: float
    estimated: bool
    waiting: bool
    time_left_s: int | None
    uncompared: bool
    files_compared: int
    obstacle: str


@ROUTES.read(
    "GET /v1/refills", "refill-list", list[RefillInfo], parameters=(*READ, VOLUME), errors=(404,)
)
async def list_refills(call: Call) -> Reply:
    """List the new bricks that self-heal is filling, with their progress."""
    view, name = call.view(), call.query.get(VOLUME.name)
    volumes = _volumes(view) if name is None else [lookup.volume(view, name)]
    return Reply(body=[each for volume in volumes for each in _of_volume(view, volume)])


async def collect(context: FeatureContext) -> Iterable[str]:
    view, found = context.view(), Families("gd2raft_", HELP)
    for each in (each for volume in _volumes(view) for each in _of_volume(view, volume)):
        counts = each.files, each.files_done, each.size, each.size_done
        for name, value in zip(HELP, (*counts, each.fraction, each.time_left_s), strict=True):
            if each.peer_id == context.peer_id and value is not None:
                found.add(name, value, volume=each.volume, brick=each.path)
    return found.lines()


def _volumes(view: model.View) -> list[model.Volume]:
    names = (key.removeprefix(refills.PROGRESS) for key, _ in view.reader.list(refills.PROGRESS))
    return list(filter(None, map(view.volume, names)))


def _of_volume(view: model.View, volume: model.Volume) -> Iterator[RefillInfo]:
    is_started = volume.state is model.VolumeState.STARTED
    measured = refills.stored(view, volume.name)
    uncompared = new_copies.uncompared(view, volume)
    for brick in volume.bricks():
        refill = measured.of(brick)
        if refill is None or (refill.finished and brick not in uncompared):
            continue
        comparison = new_copies.comparison_of(view, volume.name, brick)
        works = is_started and heal_blockers.can_heal(view, volume, volume.subvol_of(brick))
        yield RefillInfo(
            volume=volume.name,
            peer_id=brick.peer_id,
            host=view.brick_host(brick),
            path=brick.path,
            files=refill.files,
            files_done=refill.files_done,
            size=refill.size,
            size_done=refill.size_done,
            fraction=1.0 if refill.finished else refill.fraction,
            estimated=refill.estimated,
            waiting=not works,
            time_left_s=progress.time_left_s(refill, time.time()) if works else None,
            uncompared=brick in uncompared,
            files_compared=comparison.files,
            obstacle=comparison.obstacle,
        )
