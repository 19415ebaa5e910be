"""The conversion of old records, and the rule that nothing else knows the old levels."""

import re

import msgspec
import pytest
from releases import ROOT

from gd2raft.conversions import stored_state
from gd2raft.core import kv, model
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.conditions import Condition, Conditions
from gd2raft.core.plan import Plan, Step
from gd2raft.core.pool.feature_levels import FEATURES, OLDEST_LEVEL
from gd2raft.core.transactions.phases import Leftover, Phase, Transaction, Undo, plan_fields
from gd2raft.daemon.registry import registry

pytestmark = pytest.mark.fast

FREEZE = {"brick": "aa", "mount": "/m/aa"}
COPY = {
    "provisioner": "loop", "device": "d", "device_path": "/disk", "brick": "bb", "mount": "/m/bb",
    "size": 1, "pool": 1, "source": "aa",
}  # fmt: skip
OLD_STEPS = (("storage.freeze", FREEZE), ("storage.copy", COPY), ("storage.thaw", COPY))


def state_of(level: int, records: dict[str, model.Record], **cluster: object) -> kv.KeyValueState:
    state = kv.KeyValueState()
    stored = {model.CLUSTER: model.Cluster(id="c", feature_level=level, **cluster), **records}
    puts = tuple(kv.Put(key, model.dump(record)) for key, record in stored.items())
    state.apply(kv.Operation(commit=kv.Commit(put=puts)))
    return state


def convert(state: kv.KeyValueState) -> list[int]:
    """Return the pool's level after each commit."""
    levels = []
    while commit := stored_state.next_commit(state):
        assert state.apply(kv.Operation(commit=commit))[0].outcome == "done"
        levels.append(model.View(state).cluster().feature_level)
    return levels


def check_can_be_undone(kind: str, arguments: dict[str, object]) -> None:
    known = registry().step_kinds[kind]
    assert known.undoable and msgspec.convert(arguments, known.arguments)


@pytest.mark.parametrize("level", [4, OLDEST_LEVEL])
@pytest.mark.parametrize("bricks", [1, 500], ids=["plain", "packed"])
def test_a_stuck_clone_gets_steps_that_can_be_undone_at_the_same_positions(level, bricks):
    before = tuple((Step(kind, "p", arguments),) * bricks for kind, arguments in OLD_STEPS)
    stuck = Transaction(
        id="t",
        command="volume-clone",
        phase=Phase.STUCK,
        initiator="p",
        started=1.0,
        undone=(2,),
        **plan_fields(Plan(locks=("volume/c",), before=before)),
    )
    assert bool(stuck.packed) == (bricks > 1)
    state = state_of(level, {model.TRANSACTIONS + "t": stuck})
    assert convert(state) == [OLDEST_LEVEL]
    new = model.read(state, model.TRANSACTIONS + "t", Transaction)
    plan = new.decoded_plan()
    assert (new.phase, new.undone, plan.locks) == (Phase.STUCK, (2,), ("volume/c",))
    assert [len(barrier) for barrier in plan.before] == [bricks] * 3
    for step, *_ in plan.before:
        check_can_be_undone(step.kind, step.arguments)
    assert plan.before[1][0].arguments["mount"] == "/m/bb", "the undo removes only the copy"


def test_the_level_rises_with_the_last_of_many_records():
    undos = tuple(Undo(kind=kind, arguments=arguments) for kind, arguments in OLD_STEPS)
    leftover = Leftover(transaction="t", command="volume-clone", since=1.0, undo=undos)
    keys = [model.leftovers_prefix(f"p{number}") + "t" for number in range(7)]
    state = state_of(4, dict.fromkeys(keys, leftover))
    assert convert(state) == [4, 4, OLDEST_LEVEL]
    for key in keys:
        for undo in model.read(state, key, Leftover).undo:
            check_can_be_undone(undo.kind, undo.arguments)


def test_a_record_that_changes_meanwhile_is_not_overwritten():
    state = state_of(4, {})
    commit = stored_state.next_commit(state)
    changed = model.dump(model.Cluster(id="c", feature_level=4, voters=5))
    state.apply(kv.Operation(commit=kv.Commit(put=(kv.Put(model.CLUSTER, changed),))))
    assert state.apply(kv.Operation(commit=commit))[0].outcome != "done"


@pytest.mark.parametrize(("mode", "then"), [("hold", "hold"), ("finish", "auto")])
def test_a_hold_does_not_delay_the_conversion_but_stays_for_later_levels(mode, then):
    state = state_of(9, {}, upgrade=mode)
    assert convert(state) == [OLDEST_LEVEL]
    cluster = model.View(state).cluster()
    assert (cluster.upgrade, cluster.raised_from) == (then, 9)


def test_conditions_get_the_details_that_were_only_in_their_text():
    old = (
        Condition(code="BRICK_OFFLINE", name="/a", why="it was stopped with a signal (TERM)"),
        Condition(
            code="BRICK_OFFLINE", name="/b", why="so its disk is not mounted or was replaced"
        ),
        Condition(code="BRICK_OFFLINE", name="/c", why="it has crashed"),
        Condition(code="BRICK_FULL", name="/d", why="97 % of its space is used"),
    )
    state = state_of(5, {conditions.key_of("p"): Conditions(found=old)})
    convert(state)
    found = model.read(state, conditions.key_of("p"), Conditions).found
    assert [each.reason or each.percent for each in found] == ["stopped", "no-disk", 0, 97]


def test_no_gate_outlives_its_release_and_no_other_code_names_an_old_level():
    assert set(FEATURES.values()) <= {OLDEST_LEVEL + 1}
    compared = r"(?:feature[-_]level\W{0,2}|level_of\([^()]*\))\s*[<>=!]=?\s*(\d+)"
    named = rf"{compared}|LEVEL = (\d+)|feature level (\d+)"
    found = set()
    for path in (*ROOT.glob("gd2raft/**/*.py"), *ROOT.glob("cli/gd2cli/**/*.py")):
        levels = (int("".join(groups)) for groups in re.findall(named, path.read_text()))
        if path.parent.name != "conversions" and any(level < OLDEST_LEVEL for level in levels):
            found.add(str(path.relative_to(ROOT)))
    # A stored record or a handshake without a level is from the first release.
    assert found == {"gd2raft/core/records.py"}
