"""What health says about a peer that may never return, and about the heals that wait for it."""

from typing import Any

import pytest
from devices_kit import device
from evacuation_kit import Fleet
from pool_kit import Pool, peer_id
from snapshot_kit import started, volume

from bench.advice.follower import commands_in
from gd2raft.core.copies import heal_blockers
from gd2raft.core.monitoring import health_checks
from gd2raft.core.monitoring.conditions import COPY_BEHIND, POOL, Condition, Conditions, key_of
from gd2raft.core.monitoring.observations import PoolObservation
from gd2raft.core.monitoring.pool import recovery_advice
from gd2raft.core.records import Maintenance

pytestmark = pytest.mark.fast
LOST, LOST_AT = peer_id(1), 100.0
DISPERSED = {"disperse": 3, "disperse_redundancy": 1}


@pytest.mark.parametrize(
    ("shape", "online", "command"),
    [
        ({"replica": 3}, (2, 3), "remove-brick v replica 2 node1:/b force"),
        ({"replica": 3}, (2, 3, 4), "replace-brick v node1:/b node4:/NEW/PATH commit"),
        (DISPERSED, (2, 3), "replace-brick v node1:/b node2:/NEW/PATH commit force"),
        ({}, (2, 3), "remove-brick v node1:/b force accept-loss"),
    ],
)
def test_replacing_comes_before_giving_up(
    shape: dict[str, Any], online: tuple[int, ...], command: str
) -> None:
    text = recovery_advice.advise_on_lost_peer(
        started(**shape).view(), LOST, set(map(peer_id, online))
    )
    wanted = ["peer replace node1 NEWHOST", f"volume {command}", "peer detach node1 force"]
    if not shape:
        wanted.insert(1, "volume adopt-brick v node1:/b PEER:/PATH")
    assert commands_in(text) == wanted
    assert ("gives up the only copy" in text) == (not shape)


def advice_without(fleet: Fleet, number: int) -> str:
    fleet.switch_off(number)
    return recovery_advice.advise_on_lost_peer(fleet.view(), peer_id(number), fleet.online())


def test_the_bricks_on_a_lost_peers_device_are_left_to_the_evacuation() -> None:
    fleet = Fleet(6, "abcbaa")
    for name in "vwxy":
        fleet.create(name, (1, 2, 3), replica=3, subvolume_zones_overlap=False)
    wanted = ["peer replace node1 NEWHOST", "peer drain node1"]
    assert commands_in(advice_without(fleet, 1)) == wanted
    fleet.drain(1)
    assert commands_in(advice_without(fleet, 1)) == wanted[:1]
    for _ in range(3):
        fleet.rounds()
        fleet.stale.clear()
    assert all(fleet.peers_of(name) in ({2, 3, 5}, {2, 3, 6}) for name in "vwxy")
    assert commands_in(advice_without(fleet, 1))[1:] == ["peer detach node1 force"]


def test_without_room_a_new_device_comes_before_a_directory() -> None:
    fleet = Fleet(4, "abcb")
    fleet.create("v", (1, 2, 3), replica=3, subvolume_zones_overlap=False)
    text = advice_without(fleet, 1)
    assert commands_in(text)[1:3] == [
        "device add node4 NEWDISK provisioner loop",
        f"volume replace-brick v node1:{fleet.brick(1).path} node4:/NEW/PATH commit",
    ]
    assert "outside any device, but the set then cannot lose zone b" in text


def test_bricks_in_directories_are_spread_over_peers_in_service_in_a_free_zone() -> None:
    fleet = Fleet(7, "abcbaaa")
    fleet.edit_peer(5, maintenance=Maintenance(since=1.0))
    for name in "vw":
        fleet.pool.volume(name, *(f"node{number}:/{name}" for number in (1, 2, 3)), replica=3)
    moves = [each for each in commands_in(advice_without(fleet, 1)) if "replace-brick" in each]
    assert [each.split()[4] for each in moves] == ["node6:/NEW/PATH", "node7:/NEW/PATH"]


def test_a_working_brick_of_a_device_that_was_failed_by_mistake_is_not_given_up() -> None:
    fleet = Fleet(2)
    fleet.create("v", (1,))
    fleet.fail(1)
    text = recovery_advice.advise_on_failed_device(fleet.view(), device(1))
    assert commands_in(text) == [
        "volume expand v size 1024MiB",
        f"volume remove-brick v node1:{fleet.brick(1).path} start",
    ]
    assert "named the wrong device" in text
    lost = recovery_advice.advise_on_failed_device(fleet.view(), device(1, lost=True))
    assert "mount it at /disk" in lost and "volume delete v force" in commands_in(lost)
    assert lost.index("in another server") < lost.index("gd2 volume stop")


def stopped(pool: Pool, sources: dict[int, float], accused: int = 0) -> str:
    """Lose node1 while these peers list heals since these times, and return HEAL_STOPPED's text."""
    ids = {number: brick.id for number, brick in enumerate(volume(pool).bricks(), 1)}
    offline = Condition(code="PEER_OFFLINE", name=LOST, since=LOST_AT)
    pool.store(key_of(POOL), Conditions(found=(offline,)))
    for number, since in sources.items():
        own = {"HEAL_PENDING": ids[number]} | ({COPY_BEHIND: ids[accused]} if accused else {})
        found = (
            Condition(code=c, name=b, volume="v", brick=b, since=since) for c, b in own.items()
        )
        pool.store(key_of(peer_id(number)), Conditions(found=tuple(found)))
    seen = PoolObservation(quorum=True, leader="l", voters=3, online=pool.online - {LOST})
    texts = [
        f.what
        for f in health_checks.findings(pool.view().glance, seen)
        if f.code.name == "HEAL_STOPPED"
    ]
    causes = [each.cause for each in heal_blockers.of_absent_bricks(pool.view(), volume(pool))]
    assert causes == ["stopped"] * len(texts) + ["brick-absent"]
    return "".join(texts)


@pytest.mark.parametrize("shape", [{"replica": 3}, DISPERSED])
@pytest.mark.parametrize("sources", [{}, {2: 101.0}, {2: 99.0}, {2: 99.0, 3: 99.0}])
def test_writes_during_a_reboot_are_no_error(
    shape: dict[str, Any], sources: dict[int, float]
) -> None:
    assert not stopped(started(**shape), sources)


def test_overlapping_outages_of_a_dispersed_set_forbid_renames_even_after_new_writes() -> None:
    assert "Do not rename directories" in stopped(
        started(**DISPERSED), {1: 50.0, 2: 150.0, 3: 50.0}
    )
    assert "rename" not in stopped(started(replica=3), {3: 150.0}, accused=2)


def test_an_incomplete_brick_beside_a_lost_peer_is_an_error() -> None:
    assert "on node2:/b is incomplete" in stopped(started(replica=3), {3: 150.0}, accused=2)
    assert "on node2:/b is incomplete" in stopped(started(**DISPERSED), {1: 50.0, 3: 50.0})
    assert "no complete copy" in stopped(started(2, replica=2), {1: 50.0, 2: 150.0})
