"""A restored pool knows up to which revision it shares the history of its former pool."""

import asyncio
from pathlib import Path

from gd2raft.core import model
from gd2raft.core.kv import Items
from gd2raft.core.restored_bricks import brick_lists
from gd2raft.recovery import recover
from gd2raft.store.raft import offline_log

EXPORT = Path(__file__).parents[1] / "released" / "1.2.0" / "export.snapshot"


def test_a_restore_records_the_revision_of_its_export(tmp_path: Path) -> None:
    exported = offline_log.read_file(EXPORT).frozen
    peer = recover.peers_of(exported)[0]
    asyncio.run(recover.restore(tmp_path, EXPORT, peer.id, revoke=False))
    restored = recover.look(tmp_path)[1].frozen
    assert brick_lists.restored_at(model.View(Items(restored.items))) == exported.revision > 0
