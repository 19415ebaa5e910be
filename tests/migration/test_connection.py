"""A request that a brick may still grant never outlasts the move that has made it."""

import contextlib

import pytest
from memory_volume_kit import MemoryVolume

from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.migration.connection import Postponed
from gd2raft.sunrpc.brick_access import Lock

pytestmark = pytest.mark.fast

LOCK = Lock("domain", ROOT_GFID)
CALLS = {
    "wait_in_line": lambda volume: volume.wait_in_line(volume.sets[0], LOCK, 1.0),
    "wait_until_free": lambda volume: volume.wait_until_free([(volume.sets[0], LOCK)]),
    "unlock": lambda volume: volume.unlock({volume.bricks[0]: [LOCK]}),
}


@pytest.mark.parametrize("call", CALLS)
def test_the_connections_end_after_a_lock_request_that_got_no_answer(tmp_path, monkeypatch, call):
    memory = MemoryVolume(tmp_path, monkeypatch)
    volume = memory.connect()
    brick = memory.bricks[0]

    async def time_out(*_):
        raise TimeoutError

    brick.held.add(LOCK)
    volume.release_all()
    assert brick.held
    brick.lock = brick.unlock = time_out
    with contextlib.suppress(Postponed, TimeoutError):
        CALLS[call](volume)
    volume.release_all()
    assert not brick.held


@pytest.mark.parametrize(("fragments", "name"), [(1, b"file"), (2, b"")])
def test_a_name_is_locked_as_the_clients_of_its_set_lock_it(tmp_path, monkeypatch, fragments, name):
    brick_set = MemoryVolume(tmp_path, monkeypatch, width=3, fragments=fragments).connect().sets[0]
    _, lock = brick_set.name_lock(ROOT_GFID, b"file")
    assert lock == Lock(brick_set.name, ROOT_GFID, name)
