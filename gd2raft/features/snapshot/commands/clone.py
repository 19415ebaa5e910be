"""snapshot clone: create a writable volume with the contents of a snapshot."""

from msgspec.structs import replace

from gd2raft.commands import lookup, volume_clone
from gd2raft.core.findings import brick_name
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.wording import some
from gd2raft.features.snapshot import records
from gd2raft.features.snapshot.commands import common, restore


class SnapshotClone(Request, frozen=True, kw_only=True):
    """`clonename` is the name of the new volume, which is not started automatically."""

    snapshot: str
    clonename: str


def plan_clone(view: View, request: SnapshotClone, ids: Ids) -> Plan:
    snapshot = records.lookup(view, request.snapshot)
    volume, copies = lookup.volume(view, snapshot.volume), records.copies_of(view, snapshot)
    gone = records.missing(view, snapshot)
    if missing := [brick_name(view, b) for b in snapshot.source.bricks() if b.id in gone]:
        raise Refused(
            f"snapshot {snapshot.name} cannot be cloned, because it has no copy of {some(missing)}",
            hint="clone another snapshot, or activate and mount this one and copy its files",
            code="snapshot-incomplete",
        )
    source = replace(
        snapshot.source.with_bricks(lambda brick: replace(brick, tls="")),
        options=common.options_of(snapshot, volume),
        tls=volume.tls,
    )
    planned = volume_clone.plan_from_copies(view, source, copies, request.clonename, ids)
    return replace(
        planned,
        event=common.locked(snapshot).event,
        concerns=(snapshot.warning,) if snapshot.warning else (),
        changes=(*planned.changes, *restore.quota_changes(view, snapshot, request.clonename)),
    )


COMMAND = Command(
    name="snapshot-clone",
    request=SnapshotClone,
    role="operator",
    scope="pool",
    plan=plan_clone,
    route=Route("POST", "/v1/snapshots/{snapshot}/clone", 201, "volume"),
    summary="Create a writable volume with the contents of a snapshot.",
    event="SNAPSHOT_CLONED",
    failed_event="SNAPSHOT_CLONE_FAILED",
)
