"""A brick that self-heal must fill is no witness until the volume has been healed."""

import asyncio
from types import SimpleNamespace

import pytest
from memory_store import MemoryStore
from msgspec.structs import replace
from pool_kit import Pool
from running_controllers import ControllerHost

from gd2raft.core import model
from gd2raft.core.copies import new_copies
from gd2raft.core.monitoring import conditions
from gd2raft.features.check import due_checks, first_heals, records

pytestmark = pytest.mark.fast

SECOND = {"volume": "v", "src_peerid": "node2", "src_brickpath": "/b/1"}


def started() -> Pool:
    pool = Pool(3)
    pool.volume("v", "node1:/b/1", "node2:/b/1", replica=2)
    pool.do("volume-start", volume="v")
    return pool


@pytest.mark.parametrize(
    ("command", "fields", "unfilled"),
    [
        ("volume-expand", {"volume": "v", "bricks": ["node3:/b/1"], "replica": 3}, (2,)),
        ("volume-expand", {"volume": "v", "bricks": ["node1:/b/2", "node3:/b/2"]}, ()),
        ("volume-replace-brick", SECOND | {"dst_peerid": "node3", "dst_brickpath": "/b/1"}, (1,)),
    ],
)
def test_a_command_records_the_bricks_that_join_an_existing_set(command, fields, unfilled) -> None:
    pool = started()
    assert pool.do(command, **fields).outcome == "done"
    assert new_copies.unfilled(pool.view(), "v") == unfilled


def test_a_volume_is_not_healed_while_marks_remain_or_a_crash_may_have_erased_them() -> None:
    pool = started()
    volume = pool.view().volume("v")
    brick = next(volume.bricks())
    assert first_heals.is_healed(pool.view(), volume)
    pending = conditions.Condition(code="HEAL_PENDING", name=brick.path, volume="v", brick=brick.id)
    pool.store(conditions.key_of(brick.peer_id), conditions.Conditions(found=(pending,)))
    assert not first_heals.is_healed(pool.view(), volume)
    pool.store(conditions.key_of(brick.peer_id), conditions.Conditions())
    due = records.Due(volume="v", id="d", cause="crash", since=0.0, crashed=(brick.peer_id,))
    pool.store(records.DUE + "v", due)
    assert not first_heals.is_healed(pool.view(), volume)


@pytest.mark.parametrize(
    ("value", "repairs"),
    [("on", True), ("off", False), ("of", False)],
)
def test_a_misspelled_value_gets_no_automatic_repair(value, repairs) -> None:
    pool = started()
    stored = replace(pool.view().volume("v"), options={due_checks.AUTOMATIC_REPAIR: value})
    assert due_checks.may_repair(pool.view(), stored) == repairs


def test_the_record_ends_after_a_quiet_time_that_an_emptied_brick_starts_over(monkeypatch) -> None:
    clock = SimpleNamespace(now=0.0, monotonic=lambda: clock.now)
    monkeypatch.setattr(first_heals, "time", clock)
    leader, volume = ControllerHost("p", MemoryStore()), started().view().volume("v")
    filling = {records.FILLING + "v": records.Filling(volume="v", bricks=(1,))}

    async def body() -> None:
        async with leader.running(first_heals.CONTROLLER):
            for epoch, unfilled in ((0, (1,)), (1, (1,)), (1, ())):
                stored = volume.with_bricks(lambda brick, epoch=epoch: replace(brick, epoch=epoch))
                new = list(stored.bricks())[1]
                passed = replace(new_copies.comparison_of(leader.view(), "v", new), walked=True)
                compared = {new_copies.COMPARISONS + "v": new_copies.Comparisons(bricks=(passed,))}
                await leader.write({model.volume_key("v"): stored, **filling, **compared})
                assert new_copies.unfilled(leader.view(), "v") == unfilled
                clock.now += due_checks.QUIET_S

    asyncio.run(body())
