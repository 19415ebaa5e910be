"""A round of the evacuation acts on the state as it is when each brick's turn comes."""

import asyncio
from typing import Any

import pytest
from devices_kit import GIB, device, spaces
from evacuation_kit import Fleet
from health_kit import run_checks
from msgspec.structs import replace
from pool_kit import peer_id
from shapes_kit import report

from bench.advice.follower import commands_in
from gd2raft.core import model
from gd2raft.core.findings import Severity
from gd2raft.core.kv import Event
from gd2raft.core.monitoring.storage import checks as storage
from gd2raft.core.plan import Refused
from gd2raft.core.records import Drain
from gd2raft.core.storage import devices
from gd2raft.core.storage.disk_copies import DiskCopy
from gd2raft.daemon.controllers.device_evacuation import moves, refills
from gd2raft.daemon.controllers.device_evacuation.controller import EVERY_S, Evacuation

pytestmark = pytest.mark.fast


@pytest.fixture
def fleet() -> Fleet:
    made = Fleet(4)
    made.create("v", (1, 2, 3), replica=3)
    return made


def holds(fleet: Fleet) -> list[str]:
    return [space.hold.reason for space in spaces(fleet.pool) if space.hold]


def test_only_a_failure_a_drain_or_a_refill_wakes_the_evacuation_until_it_polls(fleet):
    controller = Evacuation().controller()

    def wakes(key: str, record: model.Record | None) -> bool:
        return controller.is_relevant(fleet, Event(1, key, record and model.dump(record)))

    peer = fleet.view().peer(peer_id(1))
    space = spaces(fleet.pool)[0]
    drained = replace(peer, drain=Drain(since=1, ordered=1))
    for key, idle, busy in (
        (model.peer_key(peer.id), peer, drained),
        (devices.device_key("d"), device(1), device(1, state=devices.State.FAILED)),
        (
            devices.space_key("d", "b"),
            replace(space, volume="filling"),
            replace(space, filling=True),
        ),
        (devices.space_key("d", "b"), None, replace(space, kept_for=0)),
    ):
        assert wakes(key, busy) and not wakes(key, idle)
    assert asyncio.run(controller.reconcile(fleet)) is None
    fleet.fail(4)
    assert asyncio.run(controller.reconcile(fleet)) == EVERY_S
    assert not wakes(model.peer_key(peer.id), drained)


def polls(fleet: Fleet) -> bool:
    return asyncio.run(Evacuation().controller().reconcile(fleet)) == EVERY_S


def test_the_evacuation_polls_until_the_successor_is_full(fleet):
    fleet.drain(3)
    fleet.rounds(2)
    assert fleet.moved and polls(fleet)
    fleet.fill()
    fleet.rounds(2)
    assert not polls(fleet)


def test_the_successor_of_a_stopped_volume_does_not_count_as_full(fleet):
    stopped = replace(fleet.volume(), state=model.VolumeState.STOPPED)
    assert asyncio.run(refills.is_filled(fleet, fleet.volume(), fleet.brick(1)))
    assert not asyncio.run(refills.is_filled(fleet, stopped, fleet.brick(1)))


@pytest.mark.parametrize(
    ("is_lost", "copy_fields", "is_removed"),
    [
        (False, {"lost": True}, False),
        (True, {}, False),
        (True, {"lost": True}, True),
        (True, {"leaving": True}, True),
    ],
)
def test_a_device_is_removed_only_if_it_is_lost_and_no_snapshot_needs_it(
    fleet, monkeypatch, is_lost, copy_fields, is_removed
):
    commands = []

    async def note(command: str, *_: Any) -> None:
        commands.append(command)

    monkeypatch.setattr(fleet, "run_command", note)
    failed = device(4, state=devices.State.FAILED, lost=is_lost)
    fleet.pool.store(devices.device_key(failed.id), failed)
    copy = DiskCopy(
        id="0" * 32,
        peer_id=failed.peer_id,
        owner="snapshot s",
        volume="v",
        source="/brick",
        space=devices.space_key(failed.id, "brick"),
        **copy_fields,
    )
    fleet.pool.store(copy.key, copy)
    asyncio.run(moves._remove_if_lost(fleet, failed.id))
    assert commands == (["device-remove"] if is_removed else [])


def test_the_evacuation_polls_while_a_drained_peer_has_a_brick_in_a_directory(fleet):
    fleet.pool.volume("plain", "node1:/p", "node4:/p", replica=2)
    fleet.drain(4)
    assert polls(fleet)
    fleet.pool.do("volume-delete", None, volume="plain")
    assert not polls(fleet)


def test_no_brick_moves_if_the_drain_is_cancelled_while_the_bricks_are_asked(fleet, monkeypatch):
    query_peers = fleet.query_peers

    async def cancel_first(volume: Any, name: str, *arguments: Any, **more: Any) -> Any:
        if name == "open-files":
            fleet.pool.do("peer-drain-cancel", None, peers=["node3"])
        return await query_peers(volume, name, *arguments, **more)

    monkeypatch.setattr(fleet, "query_peers", cancel_first)
    fleet.drain(3)
    fleet.rounds(2)
    assert fleet.queries["open-files"] and not fleet.moved


def test_a_brick_that_waits_for_open_files_is_examined_again_after_a_pause(fleet, monkeypatch):
    now = 100.0
    monkeypatch.setattr(moves, "loop_time", lambda: now)
    fleet.in_use.add("v")
    fleet.drain(3)
    fleet.rounds(2)
    assert holds(fleet) == ["open-files"]
    fleet.in_use.clear()
    fleet.rounds(1)
    assert not fleet.moved
    now += moves.OPEN_FILES_EVERY_S
    fleet.rounds(1)
    assert fleet.moved == ["v"]


def test_a_brick_that_was_dead_at_the_order_and_works_again_waits_for_open_files(fleet):
    fleet.in_use.add("v")
    fleet.switch_off(3)
    fleet.drain(3)
    fleet.pool.online.add(peer_id(3))
    fleet.rounds(2)
    assert not fleet.moved
    fleet.listening.add(peer_id(3))
    report(fleet.pool, peer_id(3), "DISK_FAILED", brick=fleet.brick(3).id)
    fleet.drain(3)
    fleet.rounds(1)
    assert not fleet.moved and holds(fleet) == ["open-files"]


@pytest.mark.parametrize("way_out", ["close", "accept", "same peer"])
def test_a_failed_device_waits_for_open_files_and_health_has_an_error(fleet, monkeypatch, way_out):
    fleet.in_use.add("v")
    fleet.fail(3)
    fleet.rounds(2)
    looks = fleet.queries["open-files"]
    fleet.rounds(2)
    assert not fleet.moved and fleet.queries["open-files"] == looks
    (found,) = run_checks(storage.CHECKS, fleet.view())
    assert found.raised_to is Severity.ERROR and "/db" in found.what
    assert commands_in(found.do) == ["volume set v user.accept open-files"]

    if way_out == "close":
        fleet.in_use.clear()
    elif way_out == "accept":
        fleet.pool.do("volume-set", None, volume="v", options={"user.accept": "open-files"})
    else:
        spare = replace(device(3), id=device(9).id, path="/spare")
        fleet.pool.store(devices.device_key(spare.id), spare)
    monkeypatch.setattr(moves, "OPEN_FILES_EVERY_S", 0.0)
    fleet.rounds(1)
    assert fleet.moved == ["v"] and (3 in fleet.peers_of()) == (way_out == "same peer")


def test_a_hold_says_what_needs_an_administrator_and_ends_with_its_cause(fleet, monkeypatch):
    async def refuse(*_: Any, **__: Any) -> None:
        raise Refused("it is locked")

    monkeypatch.setattr(fleet, "run_command", refuse)
    fleet.drain(3)
    fleet.rounds(2)
    assert holds(fleet) == ["refused"] and fleet.note(3) == ""
    revision = fleet.pool.state.revision
    fleet.rounds(1)
    assert fleet.pool.state.revision == revision
    fleet.stale.add(fleet.brick(2).id)
    fleet.rounds(1)
    assert holds(fleet) == []
    fleet.stopped.add(fleet.brick(2).id)
    fleet.rounds(1)
    assert holds(fleet) == ["refused"]


def test_a_stopped_volumes_successor_is_not_taken_for_full(fleet):
    fleet.fail(3)
    fleet.rounds(2)
    fleet.pool.do("volume-stop", None, volume="v")
    fleet.fill()
    fleet.rounds(2)
    assert fleet.kept()


def test_a_working_brick_waits_for_an_unrecorded_fault_even_if_its_set_could_spare_it():
    fleet = Fleet(7)
    fleet.create("v", range(1, 7), disperse=6, disperse_redundancy=2, size=4 * GIB)
    fleet.stopped.add(fleet.brick(3).id)
    fleet.fail(2)
    fleet.rounds(2)
    assert not fleet.moved and "is offline" in fleet.note(2)
