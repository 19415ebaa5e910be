"""snapshot activate and deactivate: start or stop serving a snapshot to clients."""

from typing import Annotated

from msgspec.structs import replace

from gd2raft.commands import disk_copies, refusals
from gd2raft.core import model, plan
from gd2raft.core.findings import brick_name
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.security.inputs import VolumeText
from gd2raft.core.transactions.requests import FOUND
from gd2raft.core.wording import some
from gd2raft.features.snapshot import records
from gd2raft.features.snapshot.commands import common
from gd2raft.features.snapshot.records import Snapshot


class SnapshotActivate(Request, frozen=True, kw_only=True):
    """`force` also works on an activated snapshot, and restarts its bricks that are down.

    It is also needed if so many copies are lost that the snapshot may lack files.
    """

    snapshot: VolumeText
    force: bool = False
    lost: Annotated[tuple[str, ...], FOUND] = ()  # The bricks whose copy is not on its disk.


class SnapshotDeactivate(Request, frozen=True, kw_only=True):
    snapshot: VolumeText


def plan_activate(view: View, request: SnapshotActivate, ids: Ids) -> Plan:
    snapshot = records.lookup(view, request.snapshot)
    if snapshot.active and not request.force:
        raise refusals.already_so(f"snapshot {snapshot.name} is already activated")
    copies = [c for b, c in records.copies_of(view, snapshot).items() if b not in request.lost]
    gone = records.missing(view, snapshot, request.lost)
    if not (copies and (request.force or records.has_all_files(snapshot, gone))):
        raise Refused(
            f"snapshot {snapshot.name} would lack files, because its copies of these bricks are "
            f"no longer on their disks: {lost_names(view, snapshot, tuple(gone))}",
            hint="reconnect the disks and try again"
            + (", or add `force` to serve the remaining copies" if copies else ""),
            code="snapshot-incomplete",
        )
    mounted = disk_copies.mount(view, _switched(view, snapshot, active=True), copies)
    remarks = (snapshot.warning,) if snapshot.warning else ()
    return replace(common.followed(mounted, snapshot, copies), concerns=remarks)


def lost_names(view: model.View, snapshot: Snapshot, lost: tuple[str, ...]) -> str:
    return some([brick_name(view, b) for b in snapshot.source.bricks() if b.id in lost])


def plan_deactivate(view: View, request: SnapshotDeactivate, ids: Ids) -> Plan:
    snapshot = records.lookup(view, request.snapshot)
    if not snapshot.active:
        raise refusals.already_so(f"snapshot {snapshot.name} is already deactivated")
    copies = list(records.copies_of(view, snapshot).values())
    stopped = common.followed(_switched(view, snapshot, active=False), snapshot, copies)
    return disk_copies.unmount(view, stopped, copies)


def _switched(view: View, snapshot: Snapshot, *, active: bool) -> Plan:
    change = plan.put(view, snapshot.key, replace(snapshot, active=active))
    return replace(common.locked(snapshot), changes=(change,))


ACTIVATE = Command(
    name="snapshot-activate",
    request=SnapshotActivate,
    role="operator",
    scope="snapshot",
    plan=plan_activate,
    route=Route("POST", "/v1/snapshots/{snapshot}/activate", 200, "snapshot", internal=("lost",)),
    summary="Start the bricks of a snapshot, so that clients can mount it.",
    event="SNAPSHOT_ACTIVATED",
    failed_event="SNAPSHOT_ACTIVATE_FAILED",
    audited=("force",),
)
DEACTIVATE = Command(
    name="snapshot-deactivate",
    request=SnapshotDeactivate,
    role="operator",
    scope="snapshot",
    plan=plan_deactivate,
    route=Route("POST", "/v1/snapshots/{snapshot}/deactivate", 200, "snapshot"),
    summary="Stop the bricks of a snapshot. Its data is kept.",
    event="SNAPSHOT_DEACTIVATED",
    failed_event="SNAPSHOT_DEACTIVATE_FAILED",
)
