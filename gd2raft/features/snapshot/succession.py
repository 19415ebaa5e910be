"""Hands the snapshots of a lost peer over to its successor.

`peer replace` takes along as many as fit into its commit, which is usually all of them. It records
a Succession if any are left, and the leader hands those over in further commits.
"""

from typing import NamedTuple

from msgspec.structs import replace

from gd2raft.commands import lookup
from gd2raft.commands.peer_replace import PeerReplace, handed_over, successor_of
from gd2raft.core import model, plan
from gd2raft.core.plan import Change, Conflict, Plan, View
from gd2raft.core.storage import disk_copies
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.features.snapshot import records
from gd2raft.features.snapshot.records import SUCCESSIONS, Succession

BATCH_BYTES, COMMIT_S, AGAIN_S = 96 << 10, 10.0, 0.2


class Batch(NamedTuple):
    """The changes of one commit, and the locks of the volumes whose snapshots they change."""

    changes: list[Change]
    locks: set[str]


def next_batch(view: View, old: model.Peer, new: model.Peer) -> Batch:
    """Move each snapshot together with its copies, and also the copies that belong to none."""
    batch, size, later = Batch([], set()), 0, set[str]()
    for snapshot in (s for s in records.all_snapshots(view) if old.id in s.source.peer_ids()):
        if size > BATCH_BYTES:
            later.update(snapshot.copies.values())
            continue
        moved = replace(snapshot, source=handed_over(snapshot.source, old, new))
        size += len(model.dump(moved))
        batch.changes.append(plan.put(view, snapshot.key, moved))
        batch.locks.add(f"volume/{snapshot.volume}")
    for copy in (each for each in disk_copies.of_peer(view, old.id) if each.id not in later):
        inherited = replace(copy, peer_id=new.id)
        batch.changes.extend((plan.put(view, inherited.key, inherited), plan.delete(copy.key)))
    key, rest = SUCCESSIONS + new.id, Succession(old=old, new=new.id)
    batch.changes.append(plan.put(view, key, rest) if later else plan.delete(key))
    return batch


def replace_peer(view: View, request: PeerReplace, planned: Plan) -> Plan:
    """Hand the peer's copies over, which a departing peer would otherwise take with it."""
    assert request.found is not None
    if view.reader.list(SUCCESSIONS):
        raise Conflict(
            "the snapshots of the peer that was replaced last are still being handed over",
            hint="try again in a few seconds",
            code="volume-changes",
        )
    old = lookup.peer(view, request.peer)
    batch = next_batch(view, old, successor_of(view, old, request.found))
    others = (change for change in planned.changes if not change.key.startswith(model.COPIES))
    locks = tuple(sorted({*planned.locks, *batch.locks}))
    return replace(planned, locks=locks, changes=(*others, *batch.changes))


def further_changes(view: View, succession: Succession) -> list[Change]:
    """Return the next commit, which is empty while a command works on one of its volumes."""
    if (new := view.peer(succession.new)) is None:  # It was detached together with the copies.
        left = (copy.key for copy in disk_copies.of_peer(view, succession.old.id))
        return [*map(plan.delete, (*left, SUCCESSIONS + succession.new))]
    batch = next_batch(view, succession.old, new)
    return [] if any(map(view.lock, batch.locks)) else batch.changes


async def _reconcile(context: FeatureContext) -> float | None:
    view = View(context.view().reader, context.view().cache)
    if not (waiting := model.read_all(view.reader, SUCCESSIONS, Succession)):
        return None
    if changes := tuple(further_changes(view, waiting[0])):
        commit = plan.make_commit(view.reader, view.expectations, changes)
        await context.store.commit(commit, timeout_s=COMMIT_S)
    return AGAIN_S


CONTROLLER = Controller(
    name="handover of snapshots", reconcile=_reconcile, watches=(SUCCESSIONS,), leader_only=True
)
