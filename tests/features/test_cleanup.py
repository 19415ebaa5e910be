"""What a peer removes from its state directory after a volume has been deleted."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest
from pool_kit import Pool

from gd2raft.features.cleanup.sweep import remove_notes

pytestmark = pytest.mark.fast


def test_only_the_notes_of_deleted_volumes_are_removed(tmp_path: Path) -> None:
    pool = Pool()
    pool.volume("v", "node1:/b")
    kept = {"jobs/v.json", "vols/v/marker.tstamp"}
    for name in (*kept, "jobs/gone.json", "vols/gone/marker.tstamp", "vols/old/bricks/b.1"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    asyncio.run(remove_notes(tmp_path, pool.view))
    assert {str(file.relative_to(tmp_path)) for file in tmp_path.rglob("*.*")} == kept
