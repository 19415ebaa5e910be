"""snapshot restore: return a stopped volume to the contents and options of a snapshot.

The bricks keep their paths, and all snapshots remain. A replica of which the snapshot has no copy
still holds newer data, and nothing marks that data as stale. Such a brick is therefore taken out of
service as by `reset-brick start`, until an administrator refills it.
"""

from collections.abc import Collection
from typing import Annotated, NamedTuple

from msgspec.structs import replace

from gd2raft.commands import disk_copies, lookup, shrink
from gd2raft.core import model, plan
from gd2raft.core.findings import brick_name
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.restored_bricks.generations import left_behind, rewritten
from gd2raft.core.security.secret_options import shown_options
from gd2raft.core.storage.disk_copies import DiskCopy
from gd2raft.core.transactions.requests import FOUND
from gd2raft.core.wording import some
from gd2raft.features.snapshot import records
from gd2raft.features.snapshot.commands import common
from gd2raft.features.snapshot.records import Snapshot


class SnapshotRestore(Request, frozen=True, kw_only=True):
    """`force` restores although the snapshot has no copy of some replicas.

    Those bricks then stay stopped until `reset-brick ... refill`.
    """

    snapshot: str
    force: bool = False
    lost: Annotated[tuple[str, ...], FOUND] = ()  # The bricks whose copy is not on its disk.


class OptionChange(NamedTuple):
    """An option that a restore changes. None means that the option is not set."""

    name: str
    current: str | None
    restored: str | None


def plan_restore(view: View, request: SnapshotRestore, ids: Ids) -> Plan:
    snapshot = without(records.lookup(view, request.snapshot), request.lost)
    volume = lookup.volume(view, snapshot.volume)
    copies = usable_copies(view, snapshot, volume)
    _check(view, snapshot, volume, request.force)
    restored = replace(
        volume.with_bricks(lambda b: rewritten(b) if b.id in copies else left_behind(b)),
        options=common.options_of(snapshot, volume),
        quota_version=snapshot.source.quota_version,
    )
    changes = (
        plan.put(view, model.volume_key(volume.name), restored),
        *quota_changes(view, snapshot, volume.name),
    )
    planned = replace(
        common.locked(snapshot),
        changes=changes,
        concerns=tuple(side_effects(view.glance, snapshot)),
    )
    return disk_copies.restore(view, planned, volume, copies, ids)


def side_effects(view: model.View, snapshot: Snapshot) -> list[str]:
    """Describe what a restore does besides replacing the files."""
    volume = lookup.volume(view, snapshot.volume)
    effects = [snapshot.warning] if snapshot.warning else []
    effects += [
        f"option {name} changes from {current or 'its default'} to {restored or 'its default'}"
        for name, current, restored in option_changes(snapshot, volume)
    ]
    effects += [
        f"brick {brick} is not restored and stays stopped; start the volume, and run "
        f"`gd2 volume reset-brick {volume.name} {brick} refill`"
        for brick in uncopied(view, snapshot, volume)
    ]
    if snapshot.quota_limits is None:
        effects.append(
            "the quota limits of the snapshot's time apply, but the list is not restored"
        )
    return effects


def without(snapshot: Snapshot, lost: Collection[str]) -> Snapshot:
    """Return the snapshot without the copies of the bricks with these ids."""
    return replace(snapshot, copies={b: c for b, c in snapshot.copies.items() if b not in lost})


def _check(view: View, snapshot: Snapshot, volume: model.Volume, force: bool) -> None:
    # Check this first, so that nobody stops a volume for a restore that cannot succeed.
    if why := obstacle(view, snapshot, volume):
        clone = f"create a volume from it with `gd2 snapshot clone NAME {snapshot.name}`, or "
        raise Refused(
            f"snapshot {snapshot.name} cannot be restored in place, because {why}",
            hint=("" if records.missing(view, snapshot) else clone)
            + "activate and mount it and copy its files",
            code="layout-changed",
        )
    if (missing := uncopied(view, snapshot, volume)) and not force:
        raise Refused(
            f"snapshot {snapshot.name} has no copy of {some(missing)}",
            hint=f"run `gd2 snapshot restore {snapshot.name} force` to restore the other bricks; "
            "each brick without a copy then stays offline until you refill it",
            code="snapshot-incomplete",
        )
    if volume.state is model.VolumeState.STARTED:
        raise Refused(
            f"volume {volume.name} is started",
            hint=f"stop it first: gd2 volume stop {volume.name}",
            code="started",
            fields={"volume": volume.name},
        )
    shrink.check_nothing_pending(view, volume)
    peers = (copy.peer_id for copy in usable_copies(view, snapshot, volume).values())
    shrink.check_online(view, peers, f"snapshot {snapshot.name} has bricks")


def usable_copies(
    view: model.View, snapshot: Snapshot, volume: model.Volume
) -> dict[str, DiskCopy]:
    """Return the snapshot's copies of the bricks that the volume still has, by brick id."""
    copies = records.copies_of(view, snapshot)
    usable = {}
    for brick in volume.bricks():
        # A brick that was adopted on another peer has left its copies behind.
        if (copy := copies.get(brick.id)) and copy.peer_id == brick.peer_id:
            usable[brick.id] = copy
    return usable


def uncopied(view: model.View, snapshot: Snapshot, volume: model.Volume) -> list[str]:
    """Return the names of the volume's bricks of which the snapshot has no copy."""
    copies = usable_copies(view, snapshot, volume)
    return [brick_name(view, brick) for brick in volume.bricks() if brick.id not in copies]


def obstacle(view: model.View, snapshot: Snapshot, volume: model.Volume) -> str:
    """Return why the volume's current bricks cannot take the snapshot's data, or ""."""
    then, now = _sets(snapshot.source), _sets(volume)
    copies = usable_copies(view, snapshot, volume).keys()
    if len(then) != len(now) or any(
        not new & copies <= old for old, new in zip(then, now, strict=True)
    ):
        return f"subvolumes have been added to or removed from volume {volume.name} since"
    if volume.kind != snapshot.source.kind:
        return f"volume {volume.name} was of type {snapshot.source.type_name} at the time"
    missing, stale = set().union(*now) - copies, set(snapshot.stale)
    # A removed replica may have been the only source for the self-heal of a stale one.
    missing |= {b for old, new in zip(then, now, strict=True) if old - new for b in new & stale}
    if not records.is_complete(volume, missing, stale):
        names = [brick_name(view, b) for b in volume.bricks() if b.id in missing | stale]
        return f"it has no complete copy of {some(names)}"
    return ""


def _sets(volume: model.Volume) -> list[set[str]]:
    """Return the brick ids of each group over which files are distributed."""
    if volume.kind == "distribute":
        return [{brick.id} for brick in volume.bricks()]
    return [{brick.id for brick in subvol.bricks} for subvol in volume.subvols]


def option_changes(snapshot: Snapshot, volume: model.Volume) -> list[OptionChange]:
    restored = common.options_of(snapshot, volume)
    now, then = shown_options(volume.options), shown_options(restored)
    return [
        OptionChange(name, now.get(name), then.get(name))
        for name in sorted(volume.options.keys() | restored.keys())
        if volume.options.get(name) != restored.get(name)
    ]


def quota_changes(view: View, snapshot: Snapshot, volume: str) -> list[plan.Change]:
    """Make the volume's list of quota limits agree with the limits on the snapshot's bricks."""
    if snapshot.quota_limits is None:
        return []
    prefix = f"{model.QUOTAS}{volume}/"
    wanted = {prefix + bucket: record for bucket, record in snapshot.quota_limits.items()}
    keys = {key for key, _ in view.reader.list(prefix)} | wanted.keys()
    return [plan.Change(key, wanted.get(key)) for key in sorted(keys)]


COMMAND = Command(
    name="snapshot-restore",
    request=SnapshotRestore,
    role="admin",
    plan=plan_restore,
    route=Route("POST", "/v1/snapshots/{snapshot}/restore", 200, "volume", internal=("lost",)),
    summary="Return a stopped volume to the contents and options of a snapshot. Everything that "
    "was written since is lost, unless a later snapshot has it.",
    event="SNAPSHOT_RESTORED",
    failed_event="SNAPSHOT_RESTORE_FAILED",
    audited=("force",),
)
