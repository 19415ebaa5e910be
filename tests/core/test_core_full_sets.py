"""A set that rests at its reserve is healthy, and a rebalance is advised only where it helps."""

from typing import Any

import pytest
from health_kit import run_checks

from gd2raft.core import kv, model, plan
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.bricks import checks as bricks
from gd2raft.core.monitoring.conditions import Condition

pytestmark = pytest.mark.fast

ADD, REBALANCE = "gd2 volume add-brick", "gd2 volume rebalance v start"


def advice(
    used: dict[str, int],
    sets: str = "abc def",
    kind: str = "REPLICATE",
    reserve: str = "",
    reason: str = "",
    shard: str = "off",
    **roles: str,
) -> set[str]:
    """Return the commands that BRICK_FULL advises. Each letter is a brick on a peer of that name."""

    def brick(name: str) -> model.Brick:
        role = model.BrickType.ARBITER if roles.get("arbiter") == name else model.BrickType.BRICK
        leaves = name in roles.get("leaving", "")
        return model.Brick(
            id=name, peer_id=name, path="/b", index=0, type=role, decommissioned=leaves
        )

    subvols = tuple(
        model.Subvolume(type=model.SubvolumeType[kind], bricks=tuple(map(brick, names)))
        for names in sets.split()
    )
    options = {"cluster.min-free-disk": reserve} if reserve else {}
    volume = model.Volume(
        id="v",
        name="v",
        state=model.VolumeState.STARTED,
        username="",
        password="",
        subvols=subvols,
        options=options | {"features.shard": shard},
    )
    state = kv.KeyValueState()
    records = {model.volume_key("v"): volume}
    for name, percent in used.items():
        full = Condition(
            code="BRICK_FULL", name="/b", volume="v", brick=name, percent=percent, reason=reason
        )
        records[conditions.key_of(name)] = conditions.Conditions(found=(full,))
    changes = [plan.put(plan.View(state), key, record) for key, record in records.items()]
    state.apply(kv.Operation(commit=plan.make_commit(state, (), changes)))
    online = set(sets) - set(roles.get("offline", ""))
    found = run_checks(bricks.CHECKS, model.View(state), online=online)
    commands = {command for command in (ADD, REBALANCE) for f in found if command in f.advice}
    assert bool(commands) == bool(found)
    return commands


@pytest.mark.parametrize(
    "volume", [{}, {"kind": "DISPERSE"}, {"kind": "DISTRIBUTE", "sets": "ab"}, {"reserve": "30"}]
)
def test_a_set_may_rest_at_its_reserve_but_not_keep_filling(volume: dict[str, Any]) -> None:
    assert advice({"a": 88}, **volume) == advice({"a": 94}, **volume) == set()
    assert advice({"a": 95}, **volume) == {REBALANCE}


@pytest.mark.parametrize(
    "volume", [{"sets": "abc"}, {"leaving": "def"}, {"offline": "def"}, {"arbiter": "a"}]
)
def test_no_rebalance_is_advised_if_no_other_set_can_help(volume: dict[str, Any]) -> None:
    assert advice({"a": 90}, **volume) == advice({"a": 99}, **volume) == {ADD}


def test_a_set_of_a_sharded_volume_may_not_rest_at_its_reserve() -> None:
    assert advice({"a": 90}, shard="enable") == {REBALANCE}


def test_a_set_has_only_as_much_room_as_its_fullest_brick() -> None:
    assert advice({"a": 90, "f": 90}) == {ADD}
    assert advice({"a": 90, "f": 90}, "abc def ghi") == set()


@pytest.mark.parametrize(
    "case", [{"reason": "inodes"}, {"reserve": "2%"}, {"reserve": "1GB"}, {"reserve": "4096"}]
)
def test_a_brick_that_new_files_may_still_fill_is_reported(case: dict[str, Any]) -> None:
    assert advice({"a": 90}, **case) == {REBALANCE}
