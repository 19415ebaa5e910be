"""Finds the harm `power-cut`: a new brick whose file system can lose synced renames and deletions."""

from collections.abc import Iterable, Iterator

from gd2raft.core import model
from gd2raft.core.guards.consent import SCRATCH_BRICK, NeedsConsent
from gd2raft.core.guards.effects import BricksChanged
from gd2raft.core.guards.harms import Concern, Harm, Kind
from gd2raft.core.options.protections import SYNC_NAMES
from gd2raft.core.volumes import free_space
from gd2raft.core.volumes.shared_storage import is_for_peers_only
from gd2raft.core.wording import listed
from gd2raft.devices.durable_names import IN_MEMORY, OPTIONS, WITH_ATTRIBUTE, Disk
from gd2raft.extension.rule import Caller, Rule
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.evidence.brick_disks import NAMES, of_bricks

NAMED_MAX = 3
SCRATCH_ADVICE = "give each brick a disk with ext4, or with XFS and wsync; for a trial, add force"


async def _check(context: FeatureContext, effect: BricksChanged, _: Caller) -> list[Concern]:
    """A peer that does not answer gives no evidence. If its path is bad, the plan's step says so."""
    if not effect.are_chosen or is_for_peers_only(effect.after.name):
        return []  # Shared storage lives on the system disks, and its lock files can be recreated.
    # gd2raft mounts the bricks of its own devices with the right options.
    named = [brick for brick in effect.bricks if not brick.device]
    disks = await of_bricks(context, NAMES, named)
    unsafe = [brick for brick in named if brick.id in disks and _is_unsafe(disks[brick.id])]
    if unsafe and effect.volume is not None:
        old = await of_bricks(context, NAMES, effect.volume.bricks(), effect.volume)
        lossy = {brick_id for brick_id, disk in old.items() if disk.loses_names}
        unsafe = [brick for brick in unsafe if lossy.isdisjoint(_compared_with(effect, brick))]
    view = context.view()
    harms = _harms([(view.host(brick.peer_id), disks[brick.id]) for brick in unsafe])
    return [*harms, *_cost_for_older_volume(effect.after, disks.values())]


def _cost_for_older_volume(volume: model.Volume, disks: Iterable[Disk]) -> list[str]:
    """Mention the one protection that a volume gets without `volume upgrade`."""
    if volume.safe_defaults or SYNC_NAMES in volume.options:
        return []
    if not any(disk.loses_names and disk.fstype in WITH_ATTRIBUTE for disk in disks):
        return []
    return [
        "a new brick on ext4 syncs each change of names, so that a power cut cannot undo it. On a "
        "slow disk, its set then creates, renames and deletes files many times more slowly. To "
        f"give that protection up, run `gd2 volume set {volume.name} {SYNC_NAMES} off`"
    ]


def _is_unsafe(disk: Disk) -> bool:
    return disk.loses_names and disk.fstype not in WITH_ATTRIBUTE


def _compared_with(effect: BricksChanged, new: model.Brick) -> set[str]:
    """Return the former bricks of the set that a brick joins, or of the volume for a new set."""
    assert effect.volume is not None
    joined = {brick.id for brick in effect.after.subvol_of(new).bricks}
    for bricks in free_space.sets_of(effect.volume):
        if not joined.isdisjoint(former := {brick.id for brick in bricks}):
            return former
    return {brick.id for brick in effect.volume.bricks()}


def _harms(places: list[tuple[str, Disk]]) -> Iterator[Harm]:
    """Yield one harm for each kind of fault, so that a large volume needs few tokens."""
    groups: dict[tuple[str, bool], set[str]] = {}
    for host, disk in places:
        is_scratch = disk.is_root or disk.fstype in IN_MEMORY
        groups.setdefault((disk.fstype, is_scratch), set()).add(f"{host}:{disk.point}")
    for (fstype, is_scratch), points in groups.items():
        where = listed(sorted(points), NAMED_MAX)
        text, advice = _described(fstype, where)
        if is_scratch:
            advice = SCRATCH_ADVICE
        code = SCRATCH_BRICK if is_scratch else NeedsConsent.code
        yield Harm(text, advice, Kind.POWER_CUT, code, tuple(sorted(points)))


def _described(fstype: str, where: str) -> tuple[str, str]:
    other_disk = "use ext4, or XFS with the mount option wsync"
    if fstype in IN_MEMORY:
        return f"a power cut loses the bricks on {where}, which are in memory", other_disk
    text = f"a power cut can undo synced saves and database commits on {where}"
    if fstype not in OPTIONS:
        return f"{text}, because {fstype} cannot write renames and deletions at once", other_disk
    option = OPTIONS[fstype][0]
    advice = (
        f"add {option} to the options in /etc/fstab, and then unmount the file system and mount it "
        "again, because a remount does not apply it"
    )
    return f"{text}, because {fstype} is mounted without {option}", advice


RULE = Rule(
    effect=BricksChanged,
    summary="A new brick keeps renames and deletions in a power cut, or is no worse than its set.",
    check=_check,
)
