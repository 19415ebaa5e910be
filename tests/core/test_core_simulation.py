"""A simulated state reads like a real one that has made the same changes."""

import random

import pytest

from gd2raft.core import model
from gd2raft.core.kv import KeyValueState, Operation
from gd2raft.core.plan import Change, Plan, make_commit
from gd2raft.core.transactions.simulation import SimulatedState

pytestmark = pytest.mark.fast

PEER = "p"
PATHS = [f"/b{number}" for number in range(3 * model.View.FEW_BRICKS)]


def commit(state, *changes):
    state.apply(Operation(commit=make_commit(state, (), changes)))


def claim(path, volume):
    return Change(
        model.brick_key(PEER, path), {"volume": volume, "brick": path} if volume else None
    )


def test_listings_and_the_index_of_bricks_follow_the_simulated_changes():
    chance = random.Random(0)
    base, real = KeyValueState(), KeyValueState()
    for state in (base, real):
        commit(state, *(claim(path, "old") for path in PATHS[::2]))
    simulated = SimulatedState(base)
    view = model.View(simulated, changed_keys=simulated.changed_keys)
    for _ in range(100):
        changes = [claim(path, chance.choice(["", "v", "w"])) for path in chance.sample(PATHS, 3)]
        commit(real, *changes)
        simulated.carry_out(Plan(changes=tuple(changes)), [])
        prefix = chance.choice(["", model.BRICKS, model.brick_key(PEER, "/b1")])
        after = chance.choice(["", model.brick_key(PEER, chance.choice(PATHS))])
        limit = chance.choice([None, 1, 2, 5])
        ours, theirs = (
            [(key, item.value) for key, item in state.list(prefix, after=after, limit=limit)]
            for state in (simulated, real)
        )
        assert ours == theirs
        assert view.brick_index(PEER) == model.View(real).brick_index(PEER)
