"""Refuses a command that would give up redundancy or fill a disk for a copy that cannot fit."""

from __future__ import annotations

from msgspec.structs import replace

from gd2raft.commands.peer_replace import PeerReplace
from gd2raft.commands.remove_brick_start import RemoveBrickStart
from gd2raft.commands.volume_expand import VolumeExpand
from gd2raft.commands.volume_replace_brick import VolumeReplaceBrick
from gd2raft.commands.volume_reset_brick_commit import VolumeResetBrickCommit
from gd2raft.commands.volume_reset_brick_refill import VolumeResetBrickRefill
from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.monitoring.conditions import lost_bricks
from gd2raft.core.plan import Refused
from gd2raft.core.volumes import free_space, generations
from gd2raft.core.volumes.brick_layout import SET_ASIDE_DIRECTORY
from gd2raft.core.volumes.free_space import Transfer, Usage, Usages
from gd2raft.core.wording import some
from gd2raft.extension.admission import Admission, Review
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.evidence.brick_disks import USAGE, of_bricks
from gd2raft.gluster_cli.call import USER as GLUSTER_USER

LARGER = "use a larger disk or delete files"
WARNINGS_MAX = 5


async def _check(
    context: FeatureContext,
    review: Review,
    forced: bool,
    advice: str = LARGER,
    *,
    keeps: bool = False,
) -> None:
    """Warn about the copies that a change starts, or refuse it. With `keeps`, targets keep files."""
    before = review.before
    after = review.after
    if before is None:
        return
    view = context.view()
    transfers = list(free_space.transfers(before, after))
    bricks = [brick for transfer in transfers for brick in transfer.bricks()]
    usages = await of_bricks(context, USAGE, bricks, before)
    if keeps:
        targets = {transfer.targets[0][0].id for transfer in transfers} & usages.keys()
        usages |= {key: _count_own_files_as_free(usages[key]) for key in targets}
    warnings = []
    for transfer in free_space.merge_by_file_system(transfers, usages):
        if (found := free_space.shortage(view, after, transfer, usages)) is None:
            continue
        text = f"volume {after.name}: {found.text}"
        if found.is_certain and not forced and not _is_lost(view, transfer, usages):
            hint = f"{advice}; to proceed anyway, run the command with `gd2` and add force"
            raise Refused(text, hint=hint, code="does-not-fit")
        warnings.append(f"{text}; {advice}" if found.is_certain else text)
    review.warnings += warnings[:WARNINGS_MAX]


def _count_own_files_as_free(usage: Usage) -> Usage:
    """Count what a brick already holds as room, because self-heal does not copy it again."""
    inodes = None if usage.inodes_free is None else usage.inodes_free + usage.inodes.most
    return replace(usage, free=usage.free + usage.size.most, inodes_free=inodes)


def _is_lost(view: model.View, transfer: Transfer, usages: Usages) -> bool:
    """Return whether the replaced copy is out of service, so that any disk is better than none."""
    old = transfer.replaced
    return old is not None and (old.reset or old.id not in usages or bool(lost_bricks(view, [old])))


async def _check_replacement(
    context: FeatureContext, request: VolumeReplaceBrick, review: Review
) -> None:
    """Ignore the force of `gluster`, whose syntax always requires it."""
    await _check(context, review, request.force and review.user != GLUSTER_USER)


async def _check_refill(
    context: FeatureContext, request: VolumeResetBrickRefill, review: Review
) -> None:
    advice = f"the old files take up space until you delete {request.path}/{SET_ASIDE_DIRECTORY}"
    await _check(context, review, request.force, advice)


async def _warn_after_peer_replace(context: FeatureContext, request: PeerReplace) -> list[str]:
    """Check afterwards, because the new peer answers queries only once it has joined."""
    view = context.view()
    warnings = list[str]()
    peer_id = request.found.id if request.found and request.force else ""
    for volume in filter(None, map(view.volume, view.bricks_of(peer_id).volumes)):
        after = volume.with_bricks(lambda b: generations.emptied(b) if b.peer_id == peer_id else b)
        await _check(context, Review(request, "", volume, after, warnings), forced=True, keeps=True)
    return warnings[:WARNINGS_MAX]


async def _warn_of_full_bricks(context: FeatureContext, _: VolumeExpand, review: Review) -> None:
    """Say that new sets do not help a brick that already refuses changes."""
    before = review.before
    if before is None or len(free_space.sets_of(review.after)) <= len(free_space.sets_of(before)):
        return
    usages = await of_bricks(context, USAGE, before.bricks(), before)
    reserve = before.options.get(*free_space.RESERVE)
    full_bricks = []
    for brick in before.bricks():
        usage = usages.get(brick.id)
        if usage and usage.free <= free_space.reserved(usage.capacity, reserve):
            full_bricks.append(brick_name(context.view(), brick))
    if full_bricks:
        review.warnings.append(
            f"the new bricks do not free any space on these full ones: {some(full_bricks, 3)}; in "
            'existing directories, `mkdir`, `ln -s` and appends still fail with "No space left on '
            f'device"; run `gd2 volume rebalance {before.name} start`, or delete files'
        )


ENTRIES = (
    Admission(requests=(VolumeExpand,), review=_warn_of_full_bricks),
    Admission(requests=(VolumeReplaceBrick,), review=_check_replacement),
    Admission(requests=(VolumeResetBrickRefill,), review=_check_refill),
    Admission(
        requests=(VolumeResetBrickCommit,),
        review=lambda c, r, review: _check(c, review, r.force, keeps=True),
    ),
    Admission(requests=(VolumeExpand,), review=lambda c, r, review: _check(c, review, r.force)),
    Admission(
        requests=(RemoveBrickStart,),
        review=lambda c, r, review: _check(c, review, r.force, "add bricks or delete files"),
    ),
    Admission(requests=(PeerReplace,), warnings=_warn_after_peer_replace),
)
