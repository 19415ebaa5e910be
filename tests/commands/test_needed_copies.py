"""No evacuation, eviction or replacement takes a working brick that its set still needs."""

import asyncio
import itertools
from types import SimpleNamespace
from typing import Any

import pytest
from devices_kit import GIB, device, refused, spaces
from evacuation_kit import Fleet
from pool_kit import host, peer_id
from shapes_kit import report_brick, shaped

from gd2raft.commands.plan_effects import later_effects
from gd2raft.commands.step_kinds import BRICK_SPARE, BrickSpare
from gd2raft.core import model
from gd2raft.core.copies.availability import Copy
from gd2raft.core.copies.rating import Damaged, Fault, Unconfirmed
from gd2raft.core.guards.consent import NONE, Consent, settle
from gd2raft.core.guards.effects import NewGraph
from gd2raft.core.monitoring.conditions import POOL, Condition, Conditions, key_of
from gd2raft.core.plan import Change, Plan, put
from gd2raft.core.records import Maintenance
from gd2raft.core.storage import devices
from gd2raft.gluster import spare_copies
from gd2raft.gluster.survey import Surveyor
from gd2raft.rest.heketi import operations
from gd2raft.steps import brick_spare
from gd2raft.steps.step import StepFailed

pytestmark = pytest.mark.fast
WIDE = {"disperse": 6, "disperse_redundancy": 2, "size": 4 * GIB}


def replicated(peers: int = 5, volumes: str = "v") -> Fleet:
    fleet = Fleet(peers)
    for name in volumes:
        fleet.create(name, (1, 2, 3), replica=3)
    return fleet


def set_limit(fleet: Fleet, limit: int) -> None:
    options = {"evacuation.per-peer": str(limit)}
    assert fleet.pool.do("cluster-set", None, options=options).outcome == "done"


def eviction(fleet: Fleet, number: int) -> dict[str, Any]:
    return {"volume": "v", "src_peerid": host(number), "src_brickpath": fleet.brick(number).path}


@pytest.mark.parametrize("shape", [{"replica": 3}, {"replica": 2, "arbiter": 1}, WIDE])
def test_a_working_brick_stays_until_an_offline_peer_has_returned(shape: dict[str, Any]) -> None:
    fleet = Fleet(7)
    fleet.create("v", range(1, shape.get("disperse", 3) + 1), **shape)
    fleet.switch_off(3)
    fleet.fail(2)
    fleet.rounds()
    assert not fleet.moved and f"node3:{fleet.brick(3).path} is offline" in fleet.note(2)
    fleet.pool.online.add(peer_id(3))
    fleet.rounds()
    assert 2 not in fleet.peers_of() and fleet.note(2) == ""


@pytest.mark.parametrize(("fault", "why"), [("stopped", "is offline"), ("stale", "self-heal")])
def test_a_working_brick_waits_for_a_fault_that_is_not_recorded_yet(fault: str, why: str) -> None:
    fleet = replicated()
    getattr(fleet, fault).add(fleet.brick(3).id)
    fleet.fail(2)
    fleet.rounds()
    assert not fleet.moved and why in fleet.note(2)


@pytest.mark.parametrize("keep_bricks", [False, True])
def test_a_working_brick_waits_while_maintenance_stops_another_one(keep_bricks: bool) -> None:
    fleet = replicated()
    fleet.edit_peer(3, maintenance=Maintenance(since=1.0, keep_bricks=keep_bricks))
    fleet.fail(2)
    fleet.rounds()
    assert bool(fleet.moved) == keep_bricks


def test_the_second_brick_of_a_set_moves_after_the_first_successor_is_full() -> None:
    fleet = replicated()
    first = fleet.brick(1).id
    fleet.fail(1, 2)
    fleet.rounds()
    assert len(fleet.moved) == 1 and "is still being filled" in fleet.note(2)
    assert fleet.kept() == [first]
    fleet.fill()
    fleet.rounds()
    assert fleet.peers_of() == {3, 4, 5} and first not in fleet.kept()


def test_a_dead_brick_goes_first_and_does_not_wait_for_its_set() -> None:
    fleet = replicated()
    fleet.switch_off(3)
    fleet.stale.add(fleet.brick(2).id)
    fleet.fail(1, 3)
    fleet.rounds()
    assert 3 not in fleet.peers_of() and 1 in fleet.peers_of()


def test_the_only_free_turn_goes_to_the_set_that_lacks_a_copy() -> None:
    fleet = Fleet(5)
    fleet.create("a", (1, 2), replica=2)
    fleet.create("b", (3, 4), replica=2)
    for number in (2, 3):
        fleet.pool.do("device-edit", None, peer=host(number), device="/disk", state="offline")
    set_limit(fleet, 1)
    fleet.switch_off(4)
    fleet.fail(1, 4)
    fleet.rounds()
    assert fleet.moved == ["b"] and "1 refill on node5" in fleet.note(1)


@pytest.mark.parametrize("serves", [False, True])
def test_a_brick_that_outlives_its_daemon_counts_as_working(serves: bool) -> None:
    fleet = replicated()
    fleet.switch_off(2, 3)
    if serves:
        fleet.listening.add(peer_id(2))
    fleet.fail(2)
    fleet.rounds()
    assert (2 in fleet.peers_of()) == serves


def test_a_peer_fills_two_bricks_at_once_unless_they_wait_for_an_absent_peer() -> None:
    fleet = Fleet(4)
    for name, partner in (("a", 2), ("b", 2), ("c", 3)):
        fleet.create(name, (1, partner), replica=2)
    for number in (2, 3):
        fleet.pool.do("device-edit", None, peer=host(number), device="/disk", state="offline")
    fleet.fail(1)
    fleet.rounds()
    assert len(fleet.moved) == 2 and "2 refills on node4" in fleet.note(1)
    (waiting,) = set("abc") - set(fleet.moved)
    refill = next(
        name for name in fleet.moved if fleet.peers_of(name) & fleet.peers_of(waiting) == set()
    )
    fleet.switch_off(*fleet.peers_of(refill) - {4})
    fleet.rounds()
    assert fleet.moved[2:] == [waiting]


def test_the_limit_zero_pauses_even_the_moves_of_dead_bricks() -> None:
    fleet = replicated()
    set_limit(fleet, 0)
    fleet.switch_off(3)
    fleet.fail(3)
    fleet.rounds()
    assert not fleet.moved and "paused" in fleet.note(3)
    assert refused(fleet.pool, "cluster-set", options={"evacuation.per-peer": "-1"})
    set_limit(fleet, 1)
    fleet.rounds(1)
    assert fleet.moved == ["v"]


def test_no_brick_moves_to_the_device_that_is_failed_next() -> None:
    fleet = replicated()
    for number in (1, 4):
        fleet.fail(number)
        fleet.rounds(1)
    assert not fleet.moved
    fleet.rounds(1)
    assert fleet.peers_of() == {2, 3, 5}


def test_the_old_brick_is_kept_until_the_last_of_its_successors_is_full() -> None:
    fleet = replicated()
    old = fleet.brick(2).id
    fleet.fail(2)
    fleet.rounds()
    removal = {"peer": host(2), "device": "/disk"}
    assert "keeps the files" in refused(fleet.pool, "device-remove", **removal).message
    (target,) = fleet.peers_of() - {1, 3}
    fleet.switch_off(target)
    fleet.fail(target)
    fleet.rounds()
    assert len(fleet.moved) == 2 and old in fleet.kept()
    fleet.fill()
    fleet.rounds()
    assert not fleet.kept()


def test_the_old_brick_is_kept_for_a_successor_in_a_directory_too() -> None:
    fleet = replicated()
    named = {"dst_peerid": host(4), "dst_brickpath": "/b"}
    fleet.pool.do("volume-replace-brick", None, **eviction(fleet, 2), **named)
    fleet.stale.add(fleet.brick(4).id)
    fleet.rounds()
    assert fleet.kept()
    fleet.fill()
    fleet.rounds(1)
    assert not fleet.kept()


def test_a_deleted_volume_keeps_no_old_brick() -> None:
    fleet = replicated()
    fleet.fail(2)
    fleet.rounds()
    fleet.pool.do("volume-stop", None, volume="v")
    fleet.rounds(1)
    assert fleet.kept()
    fleet.pool.do("volume-delete", None, volume="v")
    fleet.rounds(1)
    assert all(space.leaving and not space.is_kept for space in spaces(fleet.pool))


def test_an_eviction_through_heketi_or_rest_follows_the_same_rule() -> None:
    fleet = replicated()
    assert fleet.pool.plan("volume-replace-brick", **eviction(fleet, 2)).before[1] == (
        BRICK_SPARE.at(
            next(b.peer_id for b in fleet.volume().bricks() if b.peer_id != peer_id(2)),
            BrickSpare(volume="v", brick=fleet.brick(2).id, can_wait=True),
        ),
    )
    fleet.switch_off(3)
    assert refused(fleet.pool, "volume-replace-brick", **eviction(fleet, 2)).code == "not-filled"
    accepted = fleet.pool.plan("volume-replace-brick", **eviction(fleet, 2), accept_loss=True)
    assert BRICK_SPARE.name not in {step.kind for steps in accepted.before for step in steps}


def test_heketi_waits_for_a_refill_only_while_it_can_progress() -> None:
    fleet = replicated()
    fleet.fail(2)
    assert not operations._awaits_refill(fleet.view(), device(2))
    fleet.rounds()
    assert operations._awaits_refill(fleet.view(), device(2))
    record_offline(fleet, 3)
    assert not operations._awaits_refill(fleet.view(), device(2))


def record_offline(fleet: Fleet, number: int) -> None:
    offline = Condition(code="PEER_OFFLINE", name=peer_id(number), since=1.0)
    fleet.pool.store(key_of(POOL), Conditions(found=(offline,)))


def spare(fleet: Fleet, number: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """Run the check of a replace-brick that names the new brick, as a pool file's does."""
    monkeypatch.setattr(brick_spare, "WAIT_S", 0)
    context: Any = SimpleNamespace(view=fleet.view, features=fleet)
    named = {"dst_peerid": host(7), "dst_brickpath": "/b"}
    (step,) = fleet.pool.plan("volume-replace-brick", **eviction(fleet, number), **named).before[1]
    asyncio.run(brick_spare.do(context, BrickSpare(**step.arguments)))


def test_a_named_replacement_is_refused_if_clients_would_lose_access(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    fleet = replicated(7)
    spare(fleet, 2, monkeypatch)
    fleet.stale.add(fleet.brick(3).id)
    spare(fleet, 3, monkeypatch)
    with pytest.raises(StepFailed, match=r"still needs node2:.* is waiting for self-heal"):
        spare(fleet, 2, monkeypatch)
    fleet.fill()
    fleet.switch_off(3)
    with pytest.raises(StepFailed, match="peer node3 is offline") as caught:
        spare(fleet, 2, monkeypatch)
    assert "start node3 first" in caught.value.hint and "accept-loss" in caught.value.hint
    spare(fleet, 3, monkeypatch)
    fleet.stopped.add(fleet.brick(2).id)
    spare(fleet, 2, monkeypatch)


def test_a_named_replacement_that_causes_no_outage_is_accepted_as_by_glusterd(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    fleet = Fleet(7)
    fleet.create("v", range(1, 7), **WIDE)
    fleet.switch_off(3)
    spare(fleet, 2, monkeypatch)


def test_a_refill_asks_the_set_too_but_two_rolled_back_bricks_do_not_await_each_other() -> None:
    fleet = replicated()
    set_limit(fleet, 2)
    brick = fleet.brick(2)
    refill = {"volume": "v", "peerid": host(2), "path": brick.path}
    (step,) = fleet.pool.plan("volume-reset-brick-refill", **refill).before[1]
    assert step.kind == BRICK_SPARE.name and step.arguments["brick"] == brick.id
    context: Any = fleet
    for is_passing in (True, False):
        fault = Fault(Copy.STALE, "is stale", passing=is_passing)
        may_work = spare_copies._may_work(context, fleet.volume(), brick, fault)
        assert asyncio.run(may_work) == is_passing


def test_failing_a_device_says_which_bricks_stay_and_which_mounts_switch() -> None:
    fleet = replicated(4)
    fleet.create("single", (2,))
    record_offline(fleet, 3)
    edit = {"peer": host(2), "device": "/disk", "state": "failed"}
    plan = fleet.pool.plan("device-edit", **edit)
    assert switched_later(fleet, plan) == ["v"]
    warnings = " ".join(plan.concerns)
    assert "of volume single stays, because it has no other copy" in warnings
    assert "of volume v stays until the rest of its set is online" in warnings
    second = devices.Device(
        id="f" * 32, peer_id=peer_id(2), path="/2", provisioner="loop", size=GIB
    )
    fleet.pool.store(devices.device_key(second.id), second)
    fleet.pool.do("volume-stop", None, volume="single")
    assert not switched_later(fleet, plan), "the brick stays on its peer"


def switched_later(fleet: Fleet, plan: Plan) -> list[str]:
    return [e.volume.name for e in later_effects(fleet.view(), plan) if isinstance(e, NewGraph)]


def admit(fleet: Fleet, plan: Plan, consent: Consent) -> list[str]:
    found = asyncio.run(fleet.examine(plan, consent))
    return settle(fleet.view(), found, consent).warnings


def test_failing_a_device_names_the_open_files_for_which_a_brick_will_wait() -> None:
    fleet = replicated(4)
    plan = fleet.pool.plan("device-edit", peer=host(2), device="/disk", state="failed")
    assert admit(fleet, plan, NONE) == []
    fleet.in_use.add("v")
    (warning,) = admit(fleet, plan, NONE)
    assert "stays for now" in warning and "/db" in warning


@pytest.mark.parametrize(("has_failed", "state"), [(False, "offline"), (True, "failed")])
def test_no_consent_is_needed_for_a_device_state_that_starts_no_move(
    has_failed: bool, state: str
) -> None:
    fleet = replicated(4)
    if has_failed:
        fleet.fail(2)
    plan = fleet.pool.plan("device-edit", peer=host(2), device="/disk", state=state)
    assert not switched_later(fleet, plan)


def test_a_failed_device_is_noticed_after_other_changes_of_the_same_plan() -> None:
    fleet = replicated(4)
    failing = fleet.pool.plan("device-edit", peer=host(2), device="/disk", state="failed")
    removed = Change(devices.device_key(device(7).id))
    added = put(fleet.view(), devices.device_key(device(8).id), device(8))
    plan = Plan(changes=(removed, added, *failing.changes))
    assert switched_later(fleet, plan) == ["v"]


def test_one_of_two_copies_can_be_replaced_while_only_its_daemon_is_down(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    fleet = Fleet(7)
    fleet.create("v", (1, 2), replica=2)
    fleet.switch_off(2)
    fleet.listening.add(peer_id(2))
    spare(fleet, 2, monkeypatch)


def test_a_replacement_starts_self_heal_and_waits_for_it_unless_a_brick_is_down(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    fleet = replicated(3)
    hurried = []

    async def heal_in_two_passes(_: Any, volume: model.Volume, set_index: int) -> None:
        hurried.append(set_index)
        if len(hurried) == 2:
            fleet.fill()

    def run_step() -> None:
        context: Any = SimpleNamespace(view=fleet.view, features=fleet)
        arguments = BrickSpare(volume="v", brick=fleet.brick(2).id, can_wait=False)
        asyncio.run(brick_spare.do(context, arguments))

    ticks = itertools.count(step=brick_spare.WAIT_S / 3)
    monkeypatch.setattr(brick_spare, "loop_time", lambda: next(ticks))
    monkeypatch.setattr(brick_spare, "POLL_S", 0)
    monkeypatch.setattr(brick_spare, "hurry", heal_in_two_passes)
    fleet.stopped.add(fleet.brick(3).id)
    with pytest.raises(StepFailed) as caught:
        run_step()
    assert "bring the other brick back" in caught.value.hint and not hurried
    fleet.stopped.clear()
    fleet.stale.add(fleet.brick(3).id)
    run_step()
    assert hurried == [0, 0]


HEALING = Fault(Copy.STALE, "is waiting for self-heal", passing=True)
UNCONFIRMED = Unconfirmed(Copy.UNKNOWN, "may have missed writes", passing=False)


@pytest.mark.parametrize(
    ("own", "other", "can_wait", "waits"),
    [
        (None, UNCONFIRMED, True, True),
        (None, UNCONFIRMED, False, False),
        (None, Damaged(Copy.STALE, "is damaged", passing=False), True, False),
        (UNCONFIRMED, HEALING, True, True),
    ],
)
def test_damage_holds_no_move_back_and_a_doubt_only_one_that_can_wait(
    monkeypatch: pytest.MonkeyPatch, own: Fault | None, other: Fault, can_wait: bool, waits: bool
) -> None:
    async def faults(*_: Any) -> dict[str, Fault]:
        return {"b2": other, "b1": own} if own else {"b2": other}

    def is_awaited() -> bool:
        context: Any = fleet
        volume = shaped()
        moving = next(volume.bricks())
        asking = spare_copies.awaited_bricks(context, volume, moving, can_wait=can_wait)
        return bool(asyncio.run(asking))

    fleet = Fleet(3)
    monkeypatch.setattr(Surveyor, "faults", faults)
    assert is_awaited() == waits
    report_brick(fleet.pool, 1, "DISK_FAILED")
    assert not is_awaited(), "no set needs a brick whose disk has failed"
