"""Keeps a job, and the commit of a shrink, away from damage that was found after the job's start.

A mover reads any one copy of a file and deletes all. A check can report a wrong copy at any moment,
so the look of the starting command is not enough. This module performs no I/O.
"""

from collections.abc import Collection, Iterable

from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.plan import Refused
from gd2raft.core.volumes import free_space, jobs, known_damage
from gd2raft.core.volumes.known_damage import Damage


def bricks_read(volume: model.Volume, peers: Collection[str]) -> list[model.Brick]:
    """Return the bricks of all sets from which a job on these peers may move files.

    A peer that empties one brick also moves misplaced files off its other bricks.
    """
    read: list[model.Brick] = []
    for bricks in free_space.sets_of(volume):
        if any(brick.peer_id in peers for brick in bricks):
            read += bricks
    return read


def accepted(view: model.View, volume: model.Volume, peers: Collection[str]) -> tuple[str, ...]:
    """Return the ids of the damaged bricks that a new job reads. Its start needs consent for them."""
    damage = known_damage.of_volume(view, volume)
    return tuple(brick.id for brick in bricks_read(volume, peers) if brick.id in damage)


def reason_to_stop(view: model.View, job: jobs.Job) -> str:
    """Say why the job must move no further file, or return "" if it may continue."""
    volume = view.volume(job.volume)
    if volume is None or job.how is jobs.How.FIX_LAYOUT:
        return ""
    found = _unaccepted(view, volume, job, bricks_read(volume, job.peers))
    if found is None:
        return ""
    brick, damage = found
    again = "start it again"
    if job.kind is jobs.Kind.REMOVE_BRICK:
        again = "run the remove-brick with `stop` and then with `start`"
    return (
        f"the job was stopped, because brick {brick_name(view, brick)} {damage.why}, and a move "
        f"could keep a damaged copy and delete the good ones; {damage.do}, and then {again}"
    )


def check_commit(view: model.View, volume: model.Volume, leaving: Iterable[model.Brick]) -> None:
    """Raise Refused if the emptied sets have damage that the shrink's start has not accepted."""
    job = jobs.of_volume(view, volume)
    if job is None or (found := _unaccepted(view, volume, job, leaving)) is None:
        return
    brick, damage = found
    raise Refused(
        f"the bricks cannot be removed safely, because brick {brick_name(view, brick)} "
        f"{damage.why}, and their set may still hold the only good copies",
        hint=f"{damage.do}, and then repeat this command. To give that set up anyway, repeat the "
        "command using `gd2` and add accept-loss",
        code="copies-damaged",
    )


def _unaccepted(
    view: model.View, volume: model.Volume, job: jobs.Job, bricks: Iterable[model.Brick]
) -> tuple[model.Brick, Damage] | None:
    damage = known_damage.of_volume(view, volume)
    for brick in bricks:
        if brick.id in damage and brick.id not in job.accepted_damage:
            return brick, damage[brick.id]
    return None
