"""snapshot delete: remove a snapshot and free its space."""

from gd2raft.core.plan import Command, Ids, Plan, Request, Route, View
from gd2raft.features.snapshot import records
from gd2raft.features.snapshot.commands import common


class SnapshotDelete(Request, frozen=True, kw_only=True):
    snapshot: str


def plan_delete(view: View, request: SnapshotDelete, ids: Ids) -> Plan:
    snapshot = records.lookup(view, request.snapshot)
    return common.without(view, common.locked(snapshot), snapshot)


COMMAND = Command(
    name="snapshot-delete",
    request=SnapshotDelete,
    role="admin",
    plan=plan_delete,
    route=Route("DELETE", "/v1/snapshots/{snapshot}", 204, "none"),
    summary="Delete a snapshot. A peer that is offline removes its part when it returns.",
    event="SNAPSHOT_DELETED",
    failed_event="SNAPSHOT_DELETE_FAILED",
)
