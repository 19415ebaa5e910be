"""A drain empties peers as its preview says, and never at a cost that waiting would avoid."""

from collections import Counter
from typing import Any

import pytest
from devices_kit import GIB, device, refused
from evacuation_kit import Fleet
from msgspec.structs import replace
from pool_kit import peer_id, peer_record
from shapes_kit import report
from snapshot_kit import take

from bench.advice.follower import commands_in
from gd2raft.core import model
from gd2raft.core.findings import About, Finding, Severity, brick_name
from gd2raft.core.monitoring.pool import recovery_advice
from gd2raft.core.monitoring.pool.codes import PEER_OFFLINE
from gd2raft.core.monitoring.report.expected import expected
from gd2raft.core.monitoring.volumes.codes import HEAL_PENDING, VOLUME_DEGRADED
from gd2raft.core.records import Drain
from gd2raft.core.storage import devices, drains, zones
from gd2raft.features.drain import health
from gd2raft.features.drain.forecast import forecast
from gd2raft.features.drain.reports import DrainPreview, DrainStatus, Reporter

pytestmark = pytest.mark.fast
WIDE = {"disperse": 6, "disperse_redundancy": 2, "size": 4 * GIB}


def reporter(fleet: Fleet, *numbers: int) -> Reporter:
    peers = [peer for peer in fleet.view().peers() if int(peer.id[:8]) in numbers]
    return Reporter(fleet.view(), peers, fleet.online(), [])


def preview(fleet: Fleet, *numbers: int) -> DrainPreview:
    predicted = forecast(fleet.view(), set(map(peer_id, numbers)), fleet.online())
    return reporter(fleet, *numbers).preview(predicted, 0)


def status(fleet: Fleet, *numbers: int) -> DrainStatus:
    return reporter(fleet, *numbers).status()


def findings(fleet: Fleet) -> list[Finding]:
    return [finding for check in health.CHECKS for finding in check.find(fleet.view())]


def finish(fleet: Fleet) -> None:
    """Alternate moves and heals, and require that no set ever has two empty bricks."""
    for _ in range(12):
        fleet.rounds(2)
        for volume in fleet.view().volumes():
            assert sum(brick.id in fleet.stale for brick in volume.bricks()) <= 1
        fleet.fill()


def one_volume(peers: int = 4, in_zones: str = "", **shape: Any) -> Fleet:
    fleet = Fleet(peers, in_zones)
    fleet.create("v", (1, 2, 3), **({"replica": 3} | shape))
    return fleet


def test_a_zone_is_emptied_as_previewed_and_each_brick_moves_once() -> None:
    fleet = Fleet(12, "abcd" * 3)
    for name in "stuv":
        fleet.create(name, range(1, 13), replica=3)
    for name in "wx":
        fleet.create(name, range(1, 13), **WIDE)
    leaving = (4, 8, 12)
    planned = preview(fleet, *leaving)
    assert planned.fits and not planned.stays and planned.moving_size == planned.moving * GIB
    assert fleet.pool.do("peer-drain", None, zone="d").outcome == "done"
    assert status(fleet, *leaving).left == planned.moving > 4

    finish(fleet)
    assert Counter(fleet.moved) == Counter(move.volume for move in planned.moves)
    named = zones.named_zones(fleet.view())
    for volume in fleet.view().volumes():
        assert fleet.peers_of(volume.name).isdisjoint(leaving)
        assert not list(zones.overlaps(volume, named))
    for move in planned.moves:
        if move.volume in "stuv":
            assert int(move.target.partition(":")[0][4:]) in fleet.peers_of(move.volume)


def test_a_drain_is_done_only_when_the_new_brick_is_full_and_the_old_one_is_freed() -> None:
    fleet = one_volume()
    old = fleet.brick(3)
    assert status(fleet, 3).state == "none"
    fleet.drain(3)
    assert status(fleet, 3).state == "moving"
    assert refused(fleet.pool, "peer-remove", peer="node3").code == "has-bricks"
    fleet.rounds()
    assert (status(fleet, 3).state, status(fleet, 3).filling) == ("moving", 1)
    assert "keeps the files" in refused(fleet.pool, "peer-remove", peer="node3").message
    fleet.switch_off(4)
    assert status(fleet, 3).state == "waiting"
    fleet.pool.online.add(peer_id(4))
    finish(fleet)
    assert status(fleet, 3).state == "waiting"
    fleet.forget(devices.space_key(old.device, old.id))
    assert status(fleet, 3).state == "done"
    assert fleet.pool.do("peer-remove", None, peer="node3").outcome == "done"
    assert devices.find(fleet.view(), device(3).id) is None


def test_the_state_failed_of_an_earlier_release_moves_nothing_and_survives_a_cancel() -> None:
    fleet = one_volume()
    fleet.edit_peer(3, state="failed")
    fleet.rounds()
    fleet.drain(3)
    assert fleet.pool.do("peer-drain-cancel", None, peers=["node3"]).outcome == "done"
    fleet.rounds()
    peer = fleet.view().peer(peer_id(3))
    assert not fleet.moved and peer is not None and peer.state == "failed"
    assert refused(fleet.pool, "peer-drain-cancel", peers=["node3"]).code == "not-draining"


def test_setting_a_peer_online_ends_its_drain() -> None:
    fleet = one_volume()
    fleet.drain(3)
    assert fleet.pool.do("peer-edit", None, peer="node3", state="online").outcome == "done"
    fleet.rounds()
    assert not fleet.moved and status(fleet, 3).not_drained == ["node3"]


@pytest.mark.parametrize("daemon_runs", [True, False])
def test_a_working_brick_with_open_files_waits_for_consent(daemon_runs: bool) -> None:
    fleet = one_volume()
    fleet.in_use.add("v")
    if not daemon_runs:
        fleet.switch_off(3)
        fleet.listening.add(peer_id(3))
    fleet.drain(3)
    fleet.rounds()
    (stay,) = status(fleet, 3).stays
    assert not fleet.moved and status(fleet, 3).state == "blocked"
    assert "/db" in stay.what and commands_in(stay.do) == ["peer drain node3 accept v"]
    assert [each.code.name for each in findings(fleet)] == ["PEER_DRAINING", "DRAIN_BLOCKED"]
    assert refused(fleet.pool, "peer-drain", peers=["node3"], accept=["typo"]).http == 404

    fleet.drain(3, accept=["all"])
    assert status(fleet, 3).state == "moving"
    fleet.rounds()
    assert fleet.peers_of() == {1, 2, 4}


def test_a_dead_brick_moves_despite_open_logs_and_zones() -> None:
    fleet = one_volume(4, "abcb")
    fleet.logging.add("v")
    fleet.switch_off(3)
    (move,) = preview(fleet, 3).moves
    assert move.dead and "cannot lose zone b" in move.note
    fleet.drain(3)
    finish(fleet)
    assert fleet.peers_of() == {1, 2, 4} and status(fleet, 3).state == "done"


def test_a_dead_brick_waits_for_an_open_database_and_health_has_an_error() -> None:
    fleet = one_volume()
    fleet.in_use.add("v")
    fleet.switch_off(3)
    report(fleet.pool, peer_id(3), "BRICK_OFFLINE", brick=fleet.brick(3).id)
    fleet.drain(3)
    fleet.rounds()
    _, blocked = findings(fleet)
    assert not fleet.moved and blocked.raised_to is Severity.ERROR and "/db" in blocked.what
    assert commands_in(blocked.do) == ["peer drain node3 accept v"]

    fleet.drain(3, accept=["v"])
    fleet.rounds()
    assert fleet.peers_of() == {1, 2, 4}


def test_a_reboot_during_a_drain_is_no_consent_to_endanger_a_zone() -> None:
    fleet = one_volume(4, "abcb")
    fleet.drain(3)
    fleet.switch_off(3)
    fleet.rounds()
    assert not fleet.moved
    (stay,) = status(fleet, 3).stays
    text = recovery_advice.advise_on_lost_peer(fleet.view(), peer_id(3), fleet.online())
    assert commands_in(stay.do) == ["peer drain node3"] and "peer drain node3" in commands_in(text)
    assert "depend on one zone" in stay.do

    fleet.drain(3)
    fleet.rounds()
    assert fleet.peers_of() == {1, 2, 4}


def test_accepting_one_volume_during_a_reboot_does_not_endanger_another() -> None:
    fleet = one_volume()
    fleet.create("w", (1, 2, 3), replica=3)
    fleet.in_use |= {"v", "w"}
    fleet.drain(3)
    fleet.switch_off(3)
    predicted = forecast(fleet.view(), {peer_id(3)}, fleet.online(), ["w"])
    assert [move.dead for move in predicted.moves] == [False, False]
    fleet.drain(3, accept=["w"])
    fleet.rounds()
    assert fleet.moved == ["w"] and status(fleet, 3).staying == {"open-files": 1}


@pytest.mark.parametrize(
    ("shape", "offline", "moves"),
    [
        ({"replica": 3}, (2, 3), True),
        ({"replica": 3}, (1, 2, 3), False),
        ({"disperse": 3, "disperse_redundancy": 1, "size": 2 * GIB}, (3,), True),
        ({"disperse": 3, "disperse_redundancy": 1, "size": 2 * GIB}, (2, 3), False),
    ],
)
def test_the_preview_moves_a_dead_brick_only_if_its_successor_can_be_filled(
    shape: dict[str, Any], offline: tuple[int, ...], moves: bool
) -> None:
    fleet = Fleet(4)
    fleet.create("v", (1, 2, 3), **shape)
    fleet.switch_off(*offline)
    planned = preview(fleet, 3)
    move = {"volume": "v", "src_peerid": "node3", "src_brickpath": fleet.brick(3).path}
    if moves:
        assert planned.moving == 1 and fleet.pool.plan("volume-replace-brick", **move)
    else:
        assert planned.moving == 0 and "filling a new brick requires" in planned.stays[0].what
        assert "healing requires" in refused(fleet.pool, "volume-replace-brick", **move).message


def test_a_peer_that_dies_during_its_drain_is_emptied_if_no_file_is_open() -> None:
    fleet = one_volume()
    fleet.drain(3)
    fleet.switch_off(3)
    finish(fleet)
    assert fleet.peers_of() == {1, 2, 4} and status(fleet, 3).state == "done"


def test_a_drain_is_not_done_while_a_brick_that_was_moved_by_hand_is_filling() -> None:
    fleet = Fleet(4)
    fleet.pool.volume("v", "node1:/p", "node2:/p", "node3:/p", replica=3)
    assert fleet.pool.do("volume-start", None, volume="v").outcome == "done"
    fleet.drain(3)
    fleet.rounds()
    old = {"src_peerid": "node3", "src_brickpath": "/p"}
    new = {"dst_peerid": "node4", "dst_brickpath": "/p"}
    assert fleet.pool.do("volume-replace-brick", None, volume="v", **old, **new).outcome == "done"
    fleet.stale.add(fleet.brick(4).id)
    fleet.drain(3)
    fleet.rounds()
    assert (status(fleet, 3).state, status(fleet, 3).filling) == ("moving", 1)
    finish(fleet)
    assert status(fleet, 3).state == "done"


def set_self_heal(fleet: Fleet, value: str) -> None:
    options = {**fleet.volume().options, "cluster.self-heal-daemon": value}
    fleet.pool.store(model.volume_key("v"), replace(fleet.volume(), options=options))


@pytest.mark.parametrize("heal_is_pending", [False, True])
def test_a_drain_says_that_it_waits_while_self_heal_is_disabled(heal_is_pending: bool) -> None:
    fleet = one_volume()
    set_self_heal(fleet, "off")
    assert "self-heal is disabled" in preview(fleet, 3).moves[0].note
    if heal_is_pending:
        fleet.stale.add(fleet.brick(2).id)
    fleet.drain(3)
    fleet.rounds()
    found = status(fleet, 3)
    assert not fleet.moved and found.state == "waiting"
    assert commands_in(found.stays[0].what) == ["volume set v cluster.self-heal-daemon on"]
    assert findings(fleet)[1].code.name == "DRAIN_BLOCKED"

    set_self_heal(fleet, "on")
    fleet.fill()
    fleet.rounds()
    assert fleet.moved and status(fleet, 3).state == "moving"
    set_self_heal(fleet, "off")
    found = status(fleet, 3)
    assert found.state == "waiting" and "self-heal is disabled" in found.refills[0].obstacle


def test_a_working_brick_stays_until_a_device_keeps_the_zones_apart() -> None:
    fleet = one_volume(5, "abcbd")
    fleet.edit_peer(5, state="offline")
    assert preview(fleet, 3).staying == {"zone": 1}
    fleet.drain(3)
    fleet.rounds()
    assert not fleet.moved and status(fleet, 3).staying == {"zone": 1}
    fleet.edit_peer(5, state="online")
    fleet.rounds()
    assert fleet.peers_of() == {1, 2, 5}


def test_a_working_brick_waits_for_an_offline_brick_of_its_set() -> None:
    fleet = one_volume()
    fleet.switch_off(2)
    assert "node2" in preview(fleet, 3).moves[0].note
    fleet.drain(3)
    fleet.rounds()
    found = status(fleet, 3)
    assert not fleet.moved and found.state == "waiting" and "node2" in found.queued[0].obstacle


def test_the_preview_counts_the_space_of_earlier_bricks_and_earlier_drains() -> None:
    fleet = Fleet(5)
    fleet.create("v", (1, 2), replica=2, size=6 * GIB)
    fleet.create("w", (3, 4), replica=2, size=6 * GIB)
    assert preview(fleet, 2).fits and preview(fleet, 4).fits
    assert (preview(fleet, 2, 4).moving, preview(fleet, 2, 4).staying) == (1, {"no-space": 1})
    fleet.drain(2)
    assert not preview(fleet, 4).fits


def test_everything_that_stays_has_commands_that_avoid_the_drained_peers() -> None:
    fleet = Fleet(6, "abcbcc")
    fleet.pool.volume("plain", "node1:/p", "node2:/p", "node3:/p", replica=3)
    assert fleet.pool.do("volume-start", None, volume="plain").outcome == "done"
    fleet.create("single", (3,))
    fleet.create("stopped", (1, 2, 3), replica=3)
    assert fleet.pool.do("volume-stop", None, volume="stopped").outcome == "done"
    fleet.create("v", (1, 2, 3), replica=3)
    take(fleet.pool)
    single = brick_name(fleet.view(), fleet.brick(3, "single"))
    wanted = {
        "directory": [
            "volume replace-brick plain node3:/p node6:/NEW/PATH commit",
            "volume heal plain --wait",
        ],
        "distribute": [
            "volume expand single size 1024MiB",
            f"volume remove-brick single {single} start --wait",
            f"volume remove-brick single {single} commit",
        ],
        "stopped": ["volume start stopped force"],
        "snapshot": ["snapshot delete s"],
    }
    assert {stay.reason: commands_in(stay.do) for stay in preview(fleet, 3, 5).stays} == wanted
    fleet.drain(3, 5)
    assert [each.code.name for each in findings(fleet)] == ["PEER_DRAINING"]
    finish(fleet)
    assert {stay.reason: commands_in(stay.do) for stay in status(fleet, 3, 5).stays} == wanted
    assert fleet.moved == ["v"] and findings(fleet)[1].code.name == "DRAIN_BLOCKED"


def test_one_of_three_servers_is_told_to_probe_its_successor_first() -> None:
    fleet = Fleet(3)
    fleet.pool.volume("v", "node1:/p", "node2:/p", "node3:/p", replica=3)
    assert commands_in(preview(fleet, 3).stays[0].do)[:3] == [
        "peer probe NEWHOST",
        "volume start v",
        "volume replace-brick v node3:/p NEWHOST:/NEW/PATH commit",
    ]


def test_only_the_refill_of_a_drain_is_expected() -> None:
    fleet = one_volume()
    source = brick_name(fleet.view(), fleet.brick(1))
    refill = [
        Finding(VOLUME_DEGRADED, "", About.VOLUME, "v", volume="v"),
        Finding(HEAL_PENDING, "", About.BRICK, source, peer_id(1), "v"),
    ]
    outage = Finding(PEER_OFFLINE, "", About.PEER, "node2", peer_id(2), volumes=("v",))
    fleet.drain(3)
    assert not expected(fleet.view(), refill)
    fleet.rounds()
    assert expected(fleet.view(), refill) == set(refill)
    assert expected(fleet.view(), [*refill, outage]) == {refill[1]}
    set_self_heal(fleet, "off")
    assert not expected(fleet.view(), refill)
    set_self_heal(fleet, "on")
    finish(fleet)
    assert not expected(fleet.view(), refill)


def test_a_repeated_order_adds_to_its_consent_and_records_which_bricks_are_dead_now() -> None:
    fleet = Fleet(4)
    fleet.pool.volume("plain", "node1:/p", "node2:/p", replica=2)
    fleet.pool.volume("single", "node2:/s")
    fleet.pool.volume("elsewhere", "node4:/e")
    fleet.create("v", (1, 2), replica=2)
    fleet.drain(2, accept=["v", "elsewhere"])
    first = drains.of_peer(fleet.view(), peer_id(2))
    assert first == Drain(
        since=fleet.pool.now,
        ordered=fleet.pool.now,
        bricks=3,
        accept=("v",),
        directories=(("plain", 1),),
    )
    dead = fleet.brick(2).id
    report(fleet.pool, peer_id(2), "BRICK_OFFLINE", brick=dead)
    fleet.drain(2, accept=["plain"])
    repeated = replace(first, ordered=fleet.pool.now, accept=("plain", "v"))
    assert drains.of_peer(fleet.view(), peer_id(2)) == repeated, "it gives up no other volume"
    fleet.drain(2)
    repeated = replace(repeated, ordered=fleet.pool.now, dead=(dead,))
    assert drains.of_peer(fleet.view(), peer_id(2)) == repeated
    assert fleet.view().peer(peer_id(2)).state == "failed"
    assert fleet.pool.do("peer-drain-cancel", None, peers=["node1", "node2"]).outcome == "done"
    assert fleet.view().peer(peer_id(2)) == peer_record(2)
