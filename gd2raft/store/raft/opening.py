"""Restores a peer's log and state from what was read from its disk at the start."""

import logging

from gd2raft.store.raft.disk import Disk
from gd2raft.store.raft.errors import WalCorrupt
from gd2raft.store.raft.local_log import LocalLog
from gd2raft.store.raft.settings import Settings
from gd2raft.store.raft.state_machine import StateMachine
from gd2raft.store.raft.storage import WAL, Loaded, Storage

logger = logging.getLogger(__name__)


async def restore(
    local: LocalLog,
    disk: Disk,
    settings: Settings,
    loaded: Loaded,
    known_committed: tuple[int, int],
) -> None:
    """Give `local` the loaded log and state, and apply the entries that are known to be committed."""
    _check_committed(disk, loaded, known_committed[0])
    if loaded.torn:
        where = {"file": disk.path(WAL), "bytes": loaded.torn}
        logger.warning(
            "removed an incompletely written end of the Raft log; its entries had not been "
            "acknowledged, so no action is needed",
            extra=where,
        )
    storage = Storage(disk, loaded.identity, loaded.log, local.new_nonce)
    local.attach(storage)
    if loaded.meta is not None and loaded.frozen is not None:
        local.snapshot_meta = loaded.meta
        local.state_machine = StateMachine(
            settings,
            loaded.frozen,
            (loaded.meta.index, loaded.meta.term),
            loaded.meta.last_change,
        )
    await storage.write_again(loaded.image)
    index, term = known_committed
    # If that exact entry is in the log, so is every earlier one (log matching).
    if loaded.log.term_at(index) == term:
        local.apply_until(index)


def _check_committed(disk: Disk, loaded: Loaded, index: int) -> None:
    """Raise WalCorrupt if a voter's log ends before an entry that it had stored and committed.

    Such a log has been truncated and must not be used. A learner is exempt because it does not
    fsync each write. A power failure may lose the end of its log, and the feed resends it.
    """
    last = max(loaded.log.last_index, loaded.meta.index if loaded.meta else 0)
    if index > last and loaded.identity.peer in loaded.log.config.voters:
        raise WalCorrupt(
            disk.path(WAL),
            loaded.size,
            f"it ends with entry {last}, but entry {index} was committed",
        )
