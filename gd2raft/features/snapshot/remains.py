"""Decides what can still be read of a snapshot that has lost some of its copies."""

from collections.abc import Collection

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.volumes import availability
from gd2raft.features.snapshot import records
from gd2raft.features.snapshot.commands.create import is_complete
from gd2raft.features.snapshot.records import Snapshot

NO_QUORUM = {availability.TYPE: "none"}


def missing(view: model.View, snapshot: Snapshot, lost: Collection[str] | None = None) -> set[str]:
    """Return the ids of the bricks without a copy. `lost` is newer than what the peers have stored."""
    copies = records.copies_of(view, snapshot)
    lost = [brick for brick, copy in copies.items() if copy.lost] if lost is None else lost
    return {b.id for b in snapshot.source.bricks() if b.id not in copies or b.id in lost}


def has_all_files(snapshot: Snapshot, gone: set[str]) -> bool:
    """Return whether every file can be read. Nobody writes, so one current replica is enough."""
    source = replace(snapshot.source, options=snapshot.source.options | NO_QUORUM)
    return is_complete(source, gone, set(snapshot.stale))


def depends_on(view: model.View, snapshot: Snapshot, own: set[str]) -> bool:
    """Return whether the snapshot has all files now, but would lack some without these copies."""
    gone = missing(view, snapshot)
    return has_all_files(snapshot, gone) and not has_all_files(snapshot, gone | own)


def options(view: model.View, snapshot: Snapshot) -> dict[str, str]:
    """Return the options with which clients read the remaining copies although they are no quorum."""
    gone = missing(view, snapshot)
    has_quorum = is_complete(snapshot.source, gone, set(snapshot.stale))
    return NO_QUORUM if not has_quorum and has_all_files(snapshot, gone) else {}
