"""What a peer removes from its state directory after a volume has been deleted."""

import asyncio
from pathlib import Path

import pytest
from pool_kit import Pool

from gd2raft.features.cleanup.sweep import remove_notes

pytestmark = pytest.mark.fast


def remaining(pool, state, peer, *files):
    for name in files:
        (state / name).parent.mkdir(parents=True, exist_ok=True)
        (state / name).touch()
    (found,) = pool.view().find_peers(peer)
    asyncio.run(remove_notes(state, pool.view, found.id))
    return {str(file.relative_to(state)) for file in state.rglob("*.*")}


def test_only_the_notes_of_deleted_volumes_are_removed(tmp_path: Path) -> None:
    pool = Pool()
    pool.volume("v", "node1:/b")
    kept = {"jobs/v.json", "vols/v/marker.tstamp", "vols/v/bricks/b.1"}
    gone = {"jobs/gone.json", "vols/gone/marker.tstamp", "vols/old/bricks/b.1"}
    assert remaining(pool, tmp_path, "node1", *kept, *gone) == kept


def test_a_job_note_and_a_marker_leave_with_the_last_brick(tmp_path: Path) -> None:
    pool = Pool()
    pool.volume("v", "node1:/b")
    files = "jobs/v.json", "vols/v/marker.tstamp", "vols/v/bricks/b.1"
    assert remaining(pool, tmp_path, "node2", *files) == {"vols/v/bricks/b.1"}
