"""Reads a log directory without a running daemon, and creates the log of a one-voter pool.

Reading applies the whole log, including entries that were not known to be committed, because the
peer that knew may be lost. This module does not depend on peer identities.
"""

import os
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from gd2raft.core.kv import Frozen, KeyValueState, Operation
from gd2raft.store.raft import history, snapshot, wal
from gd2raft.store.raft.disk import RealDisk
from gd2raft.store.raft.errors import StorageError
from gd2raft.store.raft.log import Config, HardState, Log
from gd2raft.store.raft.settings import Settings
from gd2raft.store.raft.state_machine import StateMachine
from gd2raft.store.raft.storage import SNAPSHOT, WAL, load

CREATED, UNFINISHED = "created", "unfinished"
"""Files next to the log. They record that a log was created, and that plant() created it for a
peer that has not switched to it yet.
"""

REVISION_LEAP = 1_000_000
"""Amount added to the revision of a recovered or restored pool, so that none is ever reused."""


class Salvaged(NamedTuple):
    """The state that was read from a log or a log snapshot.

    `index` and `term` identify the last entry. `committed` is the last index that was known to be
    committed. `voters` holds the peer ids in the last configuration.
    """

    pool: str
    index: int  # type: ignore[assignment]
    term: int
    committed: int
    voters: tuple[str, ...]
    frozen: Frozen
    summary: history.History


def read_folder(directory: Path, peer: str) -> Salvaged:
    """Read the log in `directory` and apply all of it.

    Raises StorageError if the files are damaged, a daemon is using them, or there is no log.
    """
    if not (directory / WAL).exists():
        raise StorageError(
            f"{directory} holds no log of a pool; check localstatedir in the configuration"
        )
    disk = RealDisk(directory)
    try:
        loaded = load(disk, peer)
        assert loaded is not None
        hinted, _ = disk.commit_hint.read(loaded.identity.pool)
    finally:
        disk.close()
    meta, log = loaded.meta, loaded.log
    applied, last_change = ((meta.index, meta.term), meta.last_change) if meta else ((0, 0), 0)
    replica = StateMachine(Settings(), loaded.frozen, applied, last_change)
    replica.apply(log.between(replica.applied[0], log.last_index), None)
    committed = max(hinted, meta.index if meta else 0)
    index, term = replica.applied
    return Salvaged(
        loaded.identity.pool,
        index,
        term,
        committed,
        log.config.voters,
        replica.state.freeze(),
        history.summarize(log, index, replica.changed),
    )


def read_file(path: Path) -> Salvaged:
    """Read an exported log snapshot. Raises OSError or SnapshotCorrupt."""
    meta, frozen = snapshot.decode(str(path), path.read_bytes())
    summary = history.History(meta.index, meta.last_change, meta.timelines)
    return Salvaged(
        meta.pool, meta.index, meta.term, meta.index, meta.config.voters, frozen, summary
    )


def export(found: Salvaged) -> bytes:
    """Return the state as a file that `read_file` accepts."""
    config = Config(0, found.voters)
    meta = snapshot.make_meta(found.pool, found.index, found.term, config, found.frozen)
    return b"".join(snapshot.encode(meta, found.frozen))


def changed(frozen: Frozen, change: Callable[[KeyValueState], Operation]) -> Frozen:
    """Return the state after one more operation, with its revision advanced by REVISION_LEAP."""
    state = KeyValueState.thaw(frozen)
    operation = change(state)
    state.revision += REVISION_LEAP
    state.apply(operation)
    return state.freeze()


async def plant(
    directory: Path, pool: str, peer: str, index: int, term: int, frozen: Frozen
) -> None:
    """Durably create a log that holds the given state and has `peer` as its only voter.

    The log is marked UNFINISHED, so that the remains of a crash are not mistaken for a valid log.
    The caller removes the marker. Raises OSError, DiskFull or StorageError.
    """
    if directory.exists() and any(directory.iterdir()):
        raise StorageError(
            f"cannot create a log in {directory}: the directory is not empty; move its "
            "contents away first"
        )
    directory.mkdir(parents=True, exist_ok=True, mode=0o700)
    (directory / UNFINISHED).touch(mode=0o600)
    disk = RealDisk(directory)
    try:
        config = Config(0, (peer,))
        log = Log(index, term, config, HardState(term, ""))
        content, _ = wal.encode_file(wal.Identity(pool, peer), os.urandom(8), log)
        await disk.replace(
            SNAPSHOT, snapshot.encode(snapshot.make_meta(pool, index, term, config, frozen), frozen)
        )
        await disk.replace(WAL, [content])
        await disk.replace(CREATED, [b""])
    finally:
        disk.close()
