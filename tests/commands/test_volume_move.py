"""volume move gives a volume other tags, and the evacuation moves its bricks as for a drain."""

import asyncio

import pytest
from devices_kit import GIB, device, refused
from evacuation_kit import Fleet
from msgspec.structs import replace
from pool_kit import host, peer_id

from bench.advice.follower import commands_in
from gd2raft.core.findings import About, Finding, brick_name
from gd2raft.core.monitoring.pool import recovery_advice
from gd2raft.core.monitoring.report import expected
from gd2raft.core.monitoring.volumes.codes import HEAL_PENDING
from gd2raft.core.storage import devices, volume_moves
from gd2raft.daemon.controllers.device_evacuation.controller import Evacuation
from gd2raft.features.drain import health
from gd2raft.features.drain.move_status import MoveStatus, status_of

pytestmark = pytest.mark.fast

HDD, SSD = {"tier": "hdd"}, {"tier": "ssd"}


@pytest.fixture
def fleet() -> Fleet:
    """Four peers with a device of the tier hdd, and the volume v on the first three."""
    made = Fleet(4)
    for number in range(1, 5):
        made.pool.store(devices.device_key(device(number).id), device(number, tags=HDD))
    made.create("v", (1, 2, 3), replica=3, device_tags=HDD)
    return made


def add_ssds(fleet: Fleet, *numbers: int, size: int = 10 * GIB) -> None:
    for number in numbers:
        ssd = replace(device(number, tags=SSD, size=size), id=f"a{number:031x}", path="/ssd")
        fleet.pool.store(devices.device_key(ssd.id), ssd)


def move(fleet: Fleet, tags: dict[str, str] = SSD, name: str = "v") -> None:
    fleet.pool.now += 1
    assert fleet.pool.do("volume-move", None, volume=name, tags=tags).outcome == "done"


def status(fleet: Fleet, name: str = "v") -> MoveStatus:
    return status_of(fleet.view(), fleet.volume(name), fleet.online())


def finish(fleet: Fleet) -> None:
    for _ in range(4):
        fleet.rounds(2)
        fleet.fill()
    fleet.rounds(2)


def blocked(fleet: Fleet) -> list[Finding]:
    return list(health._find_blocked_moves(fleet.view()))


def is_idle(fleet: Fleet) -> bool:
    return asyncio.run(Evacuation().controller().reconcile(fleet)) is None


def test_the_bricks_move_one_at_a_time_on_their_own_peers_despite_an_open_database(fleet):
    add_ssds(fleet, 1, 2, 3, 4)
    fleet.create("other", (1, 2, 3), replica=3, device_tags=HDD)
    fleet.in_use.add("v")
    fleet.mounted.add("v")
    move(fleet)
    fleet.rounds(4)
    assert (status(fleet).state, status(fleet).left, status(fleet).filling) == ("moving", 2, 1)
    assert len(fleet.kept()) == 1
    finish(fleet)
    assert fleet.moved == ["v"] * 3 and fleet.peers_of() == {1, 2, 3}
    assert status(fleet).state == "done" and is_idle(fleet) and not fleet.kept()
    devices.check(fleet.view())


def test_a_move_to_another_peer_waits_for_open_files_until_the_advice_is_followed(fleet):
    add_ssds(fleet, 1, 2, 4)
    fleet.in_use.add("v")
    (remark,) = fleet.pool.plan("volume-move", volume="v", tags=SSD).concerns
    assert "1 brick will move to another peer" in remark
    move(fleet)
    finish(fleet)
    assert fleet.peers_of() == {1, 2, 3} and status(fleet).state == "blocked"
    (finding,) = blocked(fleet)
    assert "waits while files are open" in finding.what
    assert "`gd2 volume set v user.accept open-files`" in finding.do
    fleet.pool.do("volume-set", None, volume="v", options={"user.accept": "open-files"})
    move(fleet)  # A repeated order voids the hold, which otherwise lasts for 30 seconds.
    finish(fleet)
    assert fleet.peers_of() == {1, 2, 4} and not blocked(fleet)


def test_a_brick_does_not_leave_a_peer_that_only_reboots(fleet):
    add_ssds(fleet, 1, 2, 3, 4)
    move(fleet)
    fleet.switch_off(3)
    finish(fleet)
    assert not fleet.moved and status(fleet).state == "waiting"
    fleet.pool.online |= {peer_id(3)}
    finish(fleet)
    assert fleet.peers_of() == {1, 2, 3} and status(fleet).state == "done"


def test_a_move_is_refused_unless_all_bricks_fit_on_different_peers(fleet):
    assert (
        "no device has these tags"
        in refused(fleet.pool, "volume-move", volume="v", tags=SSD).message
    )
    add_ssds(fleet, 1, 4)
    error = refused(fleet.pool, "volume-move", volume="v", tags=SSD)
    assert error.code == "no-space" and "a brick of the same set is on its peer" in error.message


def test_a_brick_whose_room_was_taken_meanwhile_is_reported(fleet):
    add_ssds(fleet, 1, 2, 3, size=GIB)
    move(fleet)
    fleet.create("other", (1, 2, 3), replica=3, device_tags=SSD)
    finish(fleet)
    assert "Add a device with the tags tier=ssd" in blocked(fleet)[0].do


def test_nothing_moves_without_an_order_or_after_its_cancellation(fleet):
    add_ssds(fleet, 1, 2, 3)
    move(fleet)
    fleet.rounds(2)
    assert fleet.pool.do("volume-move-cancel", None, volume="v").outcome == "done"
    finish(fleet)
    assert len(fleet.moved) == 1 and (status(fleet).state, status(fleet).left) == ("none", 2)
    assert is_idle(fleet)


def test_the_tags_of_a_peer_count_and_matching_bricks_stay(fleet):
    for number in (1, 2, 3):
        fleet.edit_peer(number, tags={"room": "a"})
    for tags in ({"room": "a"}, {}):
        move(fleet, tags)
        assert fleet.volume().sizing.device_tags == tags and is_idle(fleet) and not fleet.moved


def test_the_order_ends_with_its_volume_and_does_not_pass_to_a_namesake(fleet):
    add_ssds(fleet, 1, 2, 3)
    fleet.pool.do("volume-stop", None, volume="v")
    move(fleet)
    finish(fleet)
    assert "gd2 volume start v" in blocked(fleet)[0].do
    fleet.pool.do("volume-delete", None, volume="v")
    fleet.create("v", (1, 2, 3), replica=3, device_tags=HDD)
    fleet.rounds()
    assert not fleet.moved and not fleet.pool.list(volume_moves.ORDERS)


def test_a_volume_without_redundancy_gets_the_commands_that_move_its_files(fleet):
    add_ssds(fleet, 1)
    fleet.create("single", (1,), device_tags=HDD)
    move(fleet, name="single")
    finish(fleet)
    advised = list(commands_in(status(fleet, "single").stays[0].do))
    assert not fleet.moved and "expand" in advised[0] and "remove-brick" in advised[1]


def test_the_refill_of_a_move_raises_no_alert(fleet):
    add_ssds(fleet, 1, 2, 3)
    move(fleet)
    fleet.rounds(2)
    name = brick_name(fleet.view(), fleet.brick(2))
    found = [Finding(HEAL_PENDING, "", About.BRICK, name, volume="v")]
    assert expected.expected(fleet.view(), found) == set(found)


def test_health_says_that_tags_keep_the_bricks_on_a_failed_device(fleet):
    fleet.fail(4)
    add_ssds(fleet, 2)
    barred = (
        f"device {host(2)}:/ssd has room, but volume v may use only devices with the tags tier=hdd"
    )
    edit = {"peer": host(2), "device": "/disk", "state": "failed"}
    assert barred in fleet.pool.plan("device-edit", **edit).concerns[0]
    fleet.fail(2)
    fleet.rounds()
    assert fleet.note(2).endswith(barred)
    advice = recovery_advice.advise_on_failed_device(fleet.view(), device(2))
    assert "`gd2 volume move v tags TAGS`" in advice and "device add" not in advice
    move(fleet, {})
    fleet.rounds()
    assert fleet.moved == ["v"]


def test_a_drain_advises_a_new_device_with_the_tags_of_the_volume(fleet):
    fleet.fail(4)
    fleet.drain(3)
    fleet.rounds()
    (finding,) = health._find_blocked(fleet.view())
    assert "provisioner loop tags tier=hdd`" in finding.do
