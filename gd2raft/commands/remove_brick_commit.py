"""remove-brick commit: remove bricks from a volume, notifying clients before the bricks stop.

After a start, the commit is refused until every file has been migrated. With force nothing is
migrated, so a set that holds files also needs the consent `loss` (daemon/admission/last_copies.py).
Those files disappear from the volume, although they stay in the brick directories. Reducing the
replica count requires force, and a complete copy among the remaining bricks.
"""

from typing import Annotated

import msgspec

from gd2raft.commands import brick_change, lookup, option_checks, shrink, sizing
from gd2raft.commands.hooked import around
from gd2raft.commands.job_start import moved_to
from gd2raft.commands.step_kinds import BRICK_EMPTIED, LEAVE_BRICK, BrickEmptied, LeaveBrick
from gd2raft.commands.volume_change import follow_on_peers
from gd2raft.core import model, plan
from gd2raft.core.model import Brick, Volume
from gd2raft.core.plan import Change, Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.restored_bricks import misplaced
from gd2raft.core.security.inputs import VolumeText
from gd2raft.core.storage import devices
from gd2raft.core.transactions.requests import ADDED
from gd2raft.core.volumes import careful_migration, jobs
from gd2raft.core.wording import counted


class RemoveBrickCommit(Request, frozen=True, kw_only=True):
    """`bricks` holds PEER:/path entries. `replica` is a reduced replica count and requires force.

    With `force`, `accept_loss` proceeds even if the removed bricks hold the only copies of files, if
    self-heal still has to copy data from them, or if the other copies are damaged.
    """

    volume: str
    bricks: list[VolumeText]
    replica: int = 0
    force: bool = False
    accept_loss: Annotated[bool, ADDED] = False


def plan_commit(view: View, request: RemoveBrickCommit, ids: Ids) -> Plan:
    volume = lookup.volume(view, request.volume)
    if not shrink.pending(volume):  # `restore-bricks` asks for a started removal to end first.
        brick_change.check_not_outdated(view, volume)
    leaving = shrink.chosen(view, volume, request.bricks)
    left = shrink.without(volume, leaving, request.replica)
    job = jobs.of_volume(view, volume)
    if request.force:
        check_forced(view, volume, leaving)
        if not request.accept_loss and not shrink.reduces(volume, request.replica):
            # No command takes a removed brick back together with its files.
            misplaced.check_not_found(view.glance, volume, leaving)
    else:
        if shrink.reduces(volume, request.replica):
            raise Refused(
                "reducing the replica count requires force",
                hint="use force; no data has to be migrated",
                code="needs-force",
            )
        shrink.check_pending(view, volume, leaving)
        shrink.check_online(view, [b.peer_id for b in leaving], "bricks to be removed are")
        check_moved(view, job)
    smaller = msgspec.structs.replace(
        volume,
        subvols=left,
        options=shrink.options_for(volume, left[0].type.value),
        capacity=max(0, volume.capacity - sizing.bytes_of(volume.subvols) + sizing.bytes_of(left)),
        client_locks=False,
    )
    option_checks.check_reshaped(smaller)
    ends = job is not None and bool(shrink.pending(volume))
    return Plan(
        locks=(f"volume/{volume.name}",),
        before=checks(view, request, volume, leaving),
        changes=(
            plan.put(view, model.volume_key(volume.name), smaller),
            *((moved_to(view, job, jobs.Phase.COMMITTED),) if job is not None and ends else ()),
            *(on_the_way(view, volume, b) for b in leaving),
            *devices.given_back(view, leaving),
        ),
        after=(
            follow_on_peers(smaller, bricks=[]),
            tuple(leave(volume, b) for b in leaving),
            *sizing.free(leaving),
        ),
        last=tuple(plan.delete(model.brick_key(b.peer_id, b.path)) for b in leaving),
        result={"volume": volume.name, "job": job.id if job is not None and ends else ""},
        hook=around("remove-brick", volume),
    )


def check_forced(view: View, volume: Volume, leaving: list[Brick]) -> None:
    """Check a forced removal, which does not need a finished migration.

    If a remove-brick has been started, the request must name exactly the same bricks. Otherwise no
    job may be running.
    """
    if waiting := {b.id for b in shrink.pending(volume)}:
        if any(b.id not in waiting for b in leaving):
            raise shrink.still_pending(volume, view)
        shrink.check_pending(view, volume, leaving)
    elif (job := jobs.under_way(view, volume)) is not None:
        raise Refused(
            f"a {job.kind.value} of volume {volume.name} is in progress",
            hint=shrink.wait_or_stop(volume, view),
            code="job-under-way",
        )


def check_moved(view: View, job: jobs.Job | None) -> None:
    """Raise Refused unless every peer has reported that it migrated all files off its bricks."""
    assert job is not None, (
        "internal error: bricks are decommissioned, but no remove-brick job exists"
    )
    found = jobs.results(view, job)
    status = jobs.overall(job, found)
    if status is not jobs.Status.COMPLETED:
        what = "is in progress" if status is jobs.Status.RUNNING else f"has {status.value}"
        raise Refused(
            f"the migration of data off these bricks {what}",
            hint="wait until `remove-brick ... status` shows that it has completed; after a "
            "failure, read the peer's rebalance log, then stop the remove-brick and start it "
            "again",
            code="not-migrated",
            fields={"status": status.value},
        )
    if job.handed_over:
        # A file that does not fit on its own set goes to another one. GlusterFS's process can meet
        # it there again, and counts a failure. The inspection of the bricks finds every real one.
        return
    missed = {}
    for peer_id, result in found.items():
        # What our mover skips in a shrink is on the sets that stay.
        if left := result.failures + (0 if job.careful else result.skipped):
            missed[peer_id] = left
    if missed:
        count = sum(missed.values())
        names = ", ".join(map(view.host, missed))
        raise Refused(
            f"{counted(count, 'file')} failed to move or {'was' if count == 1 else 'were'} "
            f"skipped on {names}",
            hint=f"{job.volume}-migration.log on those peers gives the reason for each file. Remove "
            "the cause, for example by stopping the program that uses the file. Then stop the "
            "remove-brick and start it again (force would lose the files). GlusterFS's process can "
            "move more kinds of files, for example if one set is nearly full, but it can lose changes "
            "that clients make meanwhile. It takes the rest if no client is connected, or if you add "
            f"accept-loss to the start. It takes all files if {careful_migration.OPTION} is off, and "
            "none if that option is on"
            if job.careful
            else "the rebalance log on those peers lists the files. Check that the other bricks have "
            "free space beyond cluster.min-free-disk, and add "
            "bricks or delete files if they do not. Then stop the remove-brick and "
            "start it again (force would lose them). If the same files are always skipped, stop all "
            "writers, and turn cluster.force-migration on for one attempt",
            code="files-left",
        )


def checks(
    view: View, request: RemoveBrickCommit, volume: Volume, leaving: list[Brick]
) -> tuple[plan.Barrier, ...]:
    return () if request.force else (tuple(look_into(volume, b) for b in leaving),)


def look_into(volume: Volume, brick: Brick) -> plan.Step:
    return BRICK_EMPTIED.at(brick.peer_id, BrickEmptied(volume=volume.name, path=brick.path))


def on_the_way(view: View, volume: Volume, brick: Brick) -> Change:
    key = model.brick_key(brick.peer_id, brick.path)
    held = view.brick_claims(brick.peer_id).get(brick.path) or model.BrickClaim(
        volume=volume.name, brick=brick.id
    )
    return plan.put(view, key, msgspec.structs.replace(held, leaving=True))


def leave(volume: Volume, brick: Brick) -> plan.Step:
    return LEAVE_BRICK.at(
        brick.peer_id, LeaveBrick(volume=volume.name, path=brick.path), must=False
    )


COMMAND = Command(
    name="remove-brick-commit",
    request=RemoveBrickCommit,
    role="admin",
    plan=plan_commit,
    route=Route("POST", "/v1/volumes/{volume}/remove-brick/commit", 200, "volume"),
    summary="Remove bricks from a volume after their files were migrated, or with force without "
    "migrating them.",
    event="VOLUME_REMOVE_BRICK_COMMIT",
    audited=("replica", "force"),
    force_accepts=("loss:geo-replication",),
)
