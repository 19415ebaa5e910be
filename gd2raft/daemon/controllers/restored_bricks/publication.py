"""Publishes this peer's rolled-back bricks and old files, and refills the bricks that are empty."""

from collections.abc import Iterable

import structlog

from gd2raft.commands import volume_reset_brick_refill
from gd2raft.commands.volume_reset_brick_refill import VolumeResetBrickRefill
from gd2raft.core import model
from gd2raft.core.kv import Commit, Put
from gd2raft.core.plan import CommandError
from gd2raft.core.restored_bricks import brick_lists, restored_copies
from gd2raft.core.restored_bricks.restored_copies import (
    Comparison,
    OldFiles,
    RestoredCopies,
    RestoredCopy,
)
from gd2raft.extension.controller import Controller
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.restored_bricks.local_brick import LocalBricks
from gd2raft.gluster.restored_bricks.start_check import StartCheck

NAME = "record of rolled-back bricks"
COMMIT_S, REFILL_S, RETRY_S = 5.0, 120.0, 10.0

log = structlog.get_logger("generations")


async def reconcile(context: FeatureContext) -> float | None:
    bricks, view = context.instance(StartCheck).bricks, context.view()
    before = restored_copies.stored(view, context.peer_id)
    claims = view.brick_claims(context.peer_id)
    # A restored pool can lack bricks that are added to it again.
    if not bricks.has_forgotten and not brick_lists.restored_at(view):
        bricks.keep_only({claim.brick for claim in claims.values()})
    old_files = _old_files(bricks, before, (claim.brick for claim in claims.values()))
    is_quiet = not before.bricks and old_files == before.old_files
    if is_quiet and not any(
        local.rollback or (claim := claims.get(local.brick.path)) is None or claim.brick != id
        for id, local in bricks.known.items()
    ):
        return None
    own = {claim.brick: path for path, claim in claims.items()}
    if bricks.known.keys() - own.keys():
        bricks.keep_only(set(own))
    in_question = before.bricks.keys() | {id for id, b in bricks.known.items() if b.rollback}
    found = {id: _restored_copy_at(bricks, own[id]) for id in sorted(in_question & own.keys())}
    copies = {id: restored for id, restored in found.items() if restored is not None}
    if (copies, old_files) != (before.bricks, before.old_files):
        record = model.dump(RestoredCopies(token=before.token, bricks=copies, old_files=old_files))
        put = Put(restored_copies.key_of(context.peer_id), record)
        await context.store.commit(Commit((), (put,)), timeout_s=COMMIT_S)
    refilled = [await _refill_if_empty(context, own[id], each) for id, each in copies.items()]
    return None if all(refilled) else RETRY_S


def _old_files(
    bricks: LocalBricks, before: RestoredCopies, own_ids: Iterable[str]
) -> dict[str, OldFiles]:
    """Return what was measured, and what is stored for the bricks that have not been measured yet."""
    measured = {id: b.old_files for id, b in bricks.known.items() if b.old_files is not None}
    found = {
        id: files for id, files in (before.old_files | measured).items() if files != OldFiles()
    }
    if not found:  # The usual case must not cost more on a peer with thousands of bricks.
        return {}
    return {id: found[id] for id in own_ids if id in found}


def _restored_copy_at(bricks: LocalBricks, path: str) -> RestoredCopy | None:
    if (local := bricks.at(path)) is None:
        return None
    stored = restored_copies.find(bricks.context.view(), local.brick)
    if (rollback := local.rollback) is not None:
        comparison = local.comparison or (stored and stored.comparison) or Comparison()
        return RestoredCopy(
            volume=local.volume.name,
            other=rollback.witness,
            epoch=local.brick.epoch,
            rollback=rollback,
            comparison=comparison if local.can_be_compared else None,
        )
    if stored is None or stored.rollback is not None:
        return None if local.examined else stored
    return stored


async def _refill_if_empty(context: FeatureContext, path: str, restored: RestoredCopy) -> bool:
    """Refill a brick that has nothing to keep. Return False if that must be tried again.

    GlusterFS's guides replace a disk by emptying the brick and forcing the volume to start.
    """
    rollback = restored.rollback
    status = context.processes.status(path)
    if rollback is None or not (rollback.empty and rollback.held) or status.state == "down":
        return True
    request = VolumeResetBrickRefill(volume=restored.volume, peerid=context.peer_id, path=path)
    try:
        await context.run_command(volume_reset_brick_refill.COMMAND.name, request, REFILL_S)
    except CommandError as error:
        log.warning("cannot refill an empty brick yet", brick=path, why=str(error))
        return False
    return True


CONTROLLER = Controller(name=NAME, reconcile=reconcile, watches_own_volumes=True)
