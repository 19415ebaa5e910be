"""What the snapshot commands share: their step, their lock and the rule for options."""

from msgspec.structs import replace

from gd2raft.commands import disk_copies
from gd2raft.core import model, plan
from gd2raft.core.plan import Arguments, Plan, StepKind, View
from gd2raft.core.security import volume_tls
from gd2raft.core.storage.disk_copies import DiskCopy
from gd2raft.features.snapshot import records
from gd2raft.features.snapshot.records import Snapshot

ACCESS_PREFIXES = ("auth.", "ssl.")
ACCESS_OPTIONS = (
    *volume_tls.OPTIONS,
    *("server.root-squash", "server.all-squash", "server.anonuid", "server.anongid"),
    "transport.address-family",
)
"""With the prefixes, the options that decide who can connect. A snapshot does not preserve them,
because it would otherwise admit clients that have since been locked out.
"""


class FollowSnapshot(Arguments, frozen=True, kw_only=True):
    """`paths` are the directories that the snapshot's brick processes serve on this peer."""

    snapshot: str
    paths: list[str]


FOLLOW = StepKind(
    "snapshot.follow",
    FollowSnapshot,
    missed="the bricks of snapshot {snapshot} on this peer have not been started or stopped yet",
)


def is_access_option(name: str) -> bool:
    return name.startswith(ACCESS_PREFIXES) or name in ACCESS_OPTIONS


def options_of(snapshot: Snapshot, volume: model.Volume) -> dict[str, str]:
    """Return the options of the snapshot's time, with the volume's current access rules."""
    then = {k: v for k, v in snapshot.source.options.items() if not is_access_option(k)}
    then.pop("features.barrier", None)
    return then | {k: v for k, v in volume.options.items() if is_access_option(k)}


def locked(snapshot: Snapshot) -> Plan:
    """Return an empty plan that excludes other commands on the snapshot's volume."""
    return Plan(
        locks=(f"volume/{snapshot.volume}",),
        result={"snapshot": snapshot.name, "volume": snapshot.volume},
        event={"snapshot": snapshot.name, "snapshot-id": snapshot.id},
    )


def followed(planned: Plan, snapshot: Snapshot, copies: list[DiskCopy]) -> Plan:
    """Add steps that wait until the processes of these copies have started or stopped."""
    steps = tuple(
        FOLLOW.at(
            peer_id,
            FollowSnapshot(
                snapshot=snapshot.name, paths=[c.path for c in copies if c.peer_id == peer_id]
            ),
            must=False,
        )
        for peer_id in dict.fromkeys(copy.peer_id for copy in copies)
    )
    return replace(planned, after=(*planned.after, steps)) if steps else planned


def without(view: View, planned: Plan, snapshot: Snapshot) -> Plan:
    """Add the deletion of a snapshot. An offline peer removes its copies when it returns."""
    copies = list(records.copies_of(view, snapshot).values())
    planned = replace(planned, changes=(*planned.changes, plan.delete(snapshot.key)))
    if snapshot.active:
        planned = followed(planned, snapshot, copies)
    return disk_copies.release(view, planned, copies)
