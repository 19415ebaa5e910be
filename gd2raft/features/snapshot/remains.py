"""Decides what can still be read of a snapshot that has lost some of its copies."""

from gd2raft.core import model
from gd2raft.features.snapshot.records import (
    NO_QUORUM,
    Snapshot,
    has_all_files,
    is_complete,
    missing,
)


def depends_on(view: model.View, snapshot: Snapshot, own: set[str]) -> bool:
    """Return whether the snapshot has all files now, but would lack some without these copies."""
    gone = missing(view, snapshot)
    return has_all_files(snapshot, gone) and not has_all_files(snapshot, gone | own)


def options(view: model.View, snapshot: Snapshot) -> dict[str, str]:
    """Return the options with which clients read the remaining copies although they are no quorum."""
    gone = missing(view, snapshot)
    has_quorum = is_complete(snapshot.source, gone, set(snapshot.stale))
    return NO_QUORUM if not has_quorum and has_all_files(snapshot, gone) else {}
