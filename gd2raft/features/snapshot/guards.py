"""Says what other commands do to snapshots, when they change a volume's bricks or give up disks."""

import asyncio
from collections.abc import Iterator

import msgspec

from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.guards.effects import BricksChanged, DisksGivenUp
from gd2raft.core.guards.holdings import Holding, HoldingSource, is_among
from gd2raft.core.wording import counted, some
from gd2raft.devices.run_command import ProvisionFailed
from gd2raft.devices.snapshots import backends
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext
from gd2raft.features.snapshot import records, remains
from gd2raft.features.snapshot.commands import restore
from gd2raft.features.snapshot.records import Snapshot
from gd2raft.gluster.diagnostics.query import PeerQuery

NAMED_MAX = 5


def _copied_bricks(view: model.View, snapshot: Snapshot, disks: DisksGivenUp) -> set[str]:
    """Return the ids of the bricks whose copies are on these disks."""
    if disks.device is None:
        own = (brick for brick in snapshot.source.bricks() if brick.peer_id == disks.peer_id)
        return {brick.id for brick in own if brick.id in snapshot.copies}
    copies = records.copies_of(view, snapshot)
    return {brick for brick, copy in copies.items() if is_among(copy, disks)}


def _on_disks(view: model.View, disks: DisksGivenUp) -> Iterator[Holding]:
    held = []
    last = []
    for snapshot in records.all_snapshots(view):
        if bricks := _copied_bricks(view, snapshot, disks):
            held.append(snapshot.name)
            if remains.depends_on(view, snapshot, bricks):
                last.append(snapshot.name)
    noun = "device" if disks.device else "peer"
    if last:
        keep = (
            "the device"
            if disks.device
            else "the peer, or replace it with a machine that has its disks"
        )
        yield Holding(
            f"the last copy of files in {counted(len(last), 'snapshot')}: {some(last, NAMED_MAX)}",
            is_last_copy=True,
            advice=f"to keep these snapshots, keep {keep}. To give them up, run "
            f"`gd2 snapshot delete {last[0]}` for each one",
            code="has-snapshots",
        )
    elif held:
        yield Holding(
            f"bricks of {counted(len(held), 'snapshot')}: {some(held, NAMED_MAX)}",
            is_last_copy=False,
            advice=f"delete these snapshots first; if the {noun} is lost for good, add `force`",
            code="has-snapshots",
        )


async def _check_restores(context: FeatureContext, effect: BricksChanged, _: Caller) -> list[str]:
    """Name the snapshots whose restore this change makes impossible or incomplete."""
    view = context.view()
    if effect.volume is None:
        return []
    impossible = []
    incomplete = []
    for snapshot in records.of_volume(view, effect.volume.name):
        if restore.obstacle(view, snapshot, effect.volume):
            continue
        if restore.obstacle(view, snapshot, effect.after):
            impossible.append(snapshot.name)
        elif any(
            b.id not in restore.usable_copies(view, snapshot, effect.after) for b in effect.bricks
        ):
            incomplete.append(snapshot.name)
    found: list[str] = []
    if impossible:
        text = (
            "these snapshots keep the former bricks, so they can be mounted and cloned but no "
            f"longer restored in place: {some(impossible, NAMED_MAX)}"
        )
        found.append(text)
    if incomplete:
        found.append(
            "these snapshots have no copy of the new brick, so restoring them needs force, and "
            f"becomes impossible once most of the set has moved: {some(incomplete, NAMED_MAX)}"
        )
    return found


class PlannedBricks(msgspec.Struct, frozen=True):
    paths: list[str]


async def _unsuitable_paths(_: FeatureContext, planned: PlannedBricks) -> dict[str, str]:
    """Return why no snapshot could be taken of a brick, by path."""
    reasons = {}
    for path in planned.paths:
        try:
            await backends.check_planned(path)
        except ProvisionFailed as error:
            reasons[path] = str(error)
    return reasons


UNSUITABLE_PATHS = PeerQuery("snapshot-unsuitable-paths", _unsuitable_paths, PlannedBricks)


async def _check_schedule(
    context: FeatureContext, effect: BricksChanged, caller: Caller
) -> list[str]:
    """Name the new bricks in directories that cannot be copied. Those on devices do not exist yet."""
    view = context.view()
    if records.schedule_of(caller.later, effect.after.name) is None:
        return []
    bricks = [brick for brick in effect.bricks if not brick.device]

    async def ask(peer_id: str) -> dict[str, str]:
        planned = PlannedBricks([brick.path for brick in bricks if brick.peer_id == peer_id])
        return (await UNSUITABLE_PATHS.send(context, None, planned, peers=[peer_id])).merged()

    peers = list({brick.peer_id for brick in bricks})
    reasons = dict(zip(peers, await asyncio.gather(*map(ask, peers)), strict=True))
    unsuitable = [brick for brick in bricks if brick.path in reasons[brick.peer_id]]
    if not unsuitable:
        return []
    names = [brick_name(view, brick) for brick in unsuitable]
    first = unsuitable[0]
    text = (
        f"the scheduled snapshots of volume {effect.after.name} will fail until these bricks can "
        f"be copied: {some(names)}. Brick {names[0]}: {reasons[first.peer_id][first.path]}"
    )
    return [f"{text}; snapshots need bricks on btrfs, on LVM thin volumes or on devices"]


HOLDINGS = HoldingSource(on_disks=_on_disks)
RULES = (
    Rule(
        effect=BricksChanged,
        summary="A snapshot that can no longer be restored in place is named.",
        check=_check_restores,
    ),
    Rule(
        effect=BricksChanged,
        summary="A new brick that makes scheduled snapshots fail is named.",
        check=_check_schedule,
    ),
)
