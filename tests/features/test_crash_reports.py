"""What a starting daemon reports to the pool, depending on the note of its previous run."""

import asyncio
from pathlib import Path

import msgspec
import pytest
from memory_store import MemoryStore
from pool_kit import Pool
from running_controllers import ControllerHost

from gd2raft.features.check import after_crash, automatic, due_checks, records
from gd2raft.gluster import crash_note

pytestmark = pytest.mark.fast


@pytest.fixture
def peer(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> ControllerHost:
    monkeypatch.setattr(after_crash, "SPREAD_S", 0)
    pool = Pool(2)
    pool.volume("v", "node1:/b/1", "node2:/b/1", replica=2)
    pool.do("volume-start", volume="v")
    peer = ControllerHost(next(pool.view().volume("v").bricks()).peer_id, MemoryStore())
    peer.state_dir = tmp_path
    asyncio.run(peer.write(pool.contents()))
    return peer


def due_after_start(peer: ControllerHost) -> records.Due | None:
    asyncio.run(after_crash.AfterCrash(peer).reconcile())
    return records.due_of(peer.view(), "v")


def test_only_a_note_of_another_boot_is_a_crash(peer: ControllerHost) -> None:
    assert due_after_start(peer) is None, "there is no note yet"
    assert due_after_start(peer) is None, "only the daemon has restarted"
    (peer.state_dir / crash_note.FILE).write_text('{"boot": "earlier"}')
    assert due_after_start(peer).crashed == (peer.peer_id,)
    assert due_checks.may_repair(peer.view(), peer.view().volume("v"))


@pytest.mark.parametrize("text", [b"", b'{"boot": 1}', b'{"boot": "\xff"}', None])
def test_an_unreadable_note_causes_a_check_without_a_repair_or_witnesses(peer, text) -> None:
    note, volume = peer.state_dir / crash_note.FILE, peer.view().volume("v")
    if text is None:
        note.mkdir()
    else:
        note.write_bytes(text)
    due = due_after_start(peer)
    assert set(due.crashed) == set(volume.peer_ids())
    assert due_checks.urgent_cause(peer.view(), volume, due) == "a possible crash"
    assert asyncio.run(automatic.request(peer, "v", "crash", "another peer"))
    assert not due_checks.may_repair(peer.view(), volume)


@pytest.mark.parametrize("due", [(), ("v",)])
def test_the_doubt_survives_a_restart_until_the_pool_knows_of_it(tmp_path: Path, due) -> None:
    saved = crash_note.Note("earlier", due, unproven=True)
    (tmp_path / crash_note.FILE).write_bytes(msgspec.json.encode(saved))
    assert crash_note.read(tmp_path)[0].unproven == bool(due)
