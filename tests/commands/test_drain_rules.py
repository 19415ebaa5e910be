"""Each move of a drain passes the rules of replace-brick, for bricks on devices and in directories."""

import asyncio

import pytest
from devices_kit import GIB, refused
from evacuation_kit import Fleet
from pool_kit import peer_id
from snapshot_kit import do, take

from bench.advice.follower import commands_in
from gd2raft.core.guards.consent import NONE
from gd2raft.core.monitoring.pool import recovery_advice
from gd2raft.core.storage import devices, drains
from gd2raft.core.volumes.free_space import Bounds, Usage
from gd2raft.core.volumes.open_files import PROTECT
from gd2raft.daemon.controllers.device_evacuation import moves
from gd2raft.devices.snapshots import backends
from gd2raft.devices.snapshots.backend import Unsuitable
from gd2raft.features.drain import health
from gd2raft.features.drain.forecast import forecast
from gd2raft.features.drain.reports import DrainPreview, DrainStatus, Reporter

pytestmark = pytest.mark.fast


@pytest.fixture(autouse=True)
def without_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(moves, "OPEN_FILES_EVERY_S", 0.0)


def reporter(fleet: Fleet, number: int) -> Reporter:
    peers = [peer for peer in fleet.view().peers() if peer.id == peer_id(number)]
    return Reporter(fleet.view(), peers, fleet.online(), [])


def status(fleet: Fleet, number: int = 3) -> DrainStatus:
    return reporter(fleet, number).status()


def preview(fleet: Fleet, number: int = 3, to: str = "") -> DrainPreview:
    predicted = forecast(fleet.view(), {peer_id(number)}, fleet.online(), to=to)
    return reporter(fleet, number).preview(predicted, 0)


def blocked(fleet: Fleet) -> str:
    found = (each for check in health.CHECKS for each in check.find(fleet.view()))
    return "".join(f"{each.what} {each.do}" for each in found if each.code.name == "DRAIN_BLOCKED")


def in_directories(*names: str, peers: tuple[int, ...] = (1, 2, 3), zones: str = "") -> Fleet:
    fleet = Fleet(4, zones)
    for name in names:
        fleet.pool.volume(name, *(f"node{n}:/data/{name}" for n in peers), replica=len(peers))
        do(fleet.pool, "volume-start", volume=name)
    for number in range(1, 5):
        mount(fleet, number, "/data")
    return fleet


def mount(fleet: Fleet, number: int, point: str) -> None:
    fleet.disks[peer_id(number)] = Usage(disk="sda", capacity=GIB, free=GIB, mount_point=point)


def on_devices(**shape: int) -> Fleet:
    fleet = Fleet(4)
    fleet.create("v", (1, 2, 3), **(shape or {"replica": 3}))
    return fleet


@pytest.mark.parametrize("reason", ["dead peer", "failed device"])
def test_a_protected_volume_waits_for_its_programs_even_if_it_lacks_a_copy(reason: str) -> None:
    fleet = on_devices()
    do(fleet.pool, "volume-set", volume="v", options={PROTECT: "on"})
    fleet.in_use.add("v")
    if reason == "dead peer":
        fleet.switch_off(3)
        fleet.drain(3, accept=["all"])
    else:
        fleet.fail(3)
    fleet.rounds()
    assert not fleet.moved and "/db" in (blocked(fleet) or fleet.note(3))
    fleet.in_use.clear()
    fleet.rounds()
    assert fleet.peers_of() == {1, 2, 4}


def test_a_working_brick_is_not_given_up_for_one_behind_a_firewall() -> None:
    fleet = on_devices()
    fleet.firewalled.add(peer_id(4))
    fleet.drain(3, accept=["all"])
    fleet.rounds()
    assert not fleet.moved and "port 49152 is closed" in blocked(fleet)
    fleet.firewalled.clear()
    fleet.rounds()
    assert fleet.moved and not blocked(fleet)


def test_a_sparse_file_that_would_fill_the_new_device_holds_the_move_up() -> None:
    fleet = on_devices(disperse=3, disperse_redundancy=1, size=2 * GIB)
    lengths = Bounds(3 * GIB // 2, 3 * GIB // 2)
    for number in (1, 2, 3):
        fleet.disks[peer_id(number)] = Usage(disk="a", capacity=GIB, free=GIB, lengths=lengths)
    fleet.drain(3, accept=["all"])
    fleet.rounds()
    assert not fleet.moved and "does not fit" in status(fleet).stays[0].what


def test_a_move_that_ends_the_restore_of_a_snapshot_in_place_needs_no_consent() -> None:
    fleet = Fleet(6)
    fleet.create("v", (1, 2, 3), replica=3)
    take(fleet.pool)
    fleet.drain(2, 3)
    for _ in range(4):
        fleet.rounds()
        fleet.fill()
    assert fleet.moved == ["v", "v"]


def test_a_kept_brick_gives_way_to_the_successor_of_its_dead_successor() -> None:
    fleet = Fleet(4)
    fleet.create("v", (1, 2, 3), replica=3, size=6 * GIB)
    old = fleet.brick(3)
    fleet.drain(3)
    fleet.rounds()
    fleet.switch_off(4)
    do(fleet.pool, "peer-drain-cancel", peers=["node3"])
    fleet.rounds()
    assert fleet.kept(), "the new server may only be rebooting"
    advice = recovery_advice.advise_on_lost_peer(fleet.view(), peer_id(4), fleet.online())
    assert "peer drain node4" in commands_in(advice)
    assert [move.target for move in preview(fleet, 4).moves] == ["node3:/disk"]

    fleet.stale.add(fleet.brick(2).id)
    fleet.drain(4)
    fleet.rounds()
    assert fleet.kept() and "whose old brick is kept" in status(fleet, 4).stays[0].what
    fleet.stale.discard(fleet.brick(2).id)
    fleet.rounds()
    assert not fleet.kept()
    fleet.forget(devices.space_key(old.device, old.id))
    fleet.rounds()
    assert fleet.peers_of() == {1, 2, 3}


def test_directories_move_to_the_same_paths_a_few_at_a_time() -> None:
    fleet = in_directories("u", "v", "w")
    fleet.pool.volume("single", "node3:/data/single")
    planned = preview(fleet, to=peer_id(4))
    assert [move.target for move in planned.moves] == [f"node4:/data/{name}" for name in "uvw"]
    assert planned.staying == {"distribute": 1} and not any(move.note for move in planned.moves)
    do(fleet.pool, "volume-delete", volume="single")

    fleet.drain(3, to="node4")
    fleet.rounds()
    assert fleet.moved == ["u", "v"] and fleet.brick(4).path == "/data/v"
    fleet.fill()
    fleet.rounds()
    assert (status(fleet).state, status(fleet).left, status(fleet).filling) == ("moving", 0, 1)
    assert "keeps the files" in refused(fleet.pool, "peer-remove", peer="node3").message
    fleet.fill()
    fleet.rounds()
    assert status(fleet).state == "done" and fleet.pool.plan("peer-remove", peer="node3")


@pytest.mark.parametrize("is_dead", [False, True])
def test_a_disk_that_is_not_mounted_is_noticed_unless_its_place_is_accepted(is_dead: bool) -> None:
    fleet = in_directories("v")
    mount(fleet, 4, "/")
    if is_dead:
        fleet.switch_off(3)
    fleet.drain(3, to="node4", accept=["all"])
    fleet.rounds()
    (stay,) = status(fleet).stays
    assert not fleet.moved and "mount point /, but the old brick is below /data" in stay.what
    assert commands_in(stay.do) == ["peer drain node3 mount-point /"]
    fleet.drain(3, mount_points=["/"])
    fleet.rounds()
    assert fleet.peers_of() == {1, 2, 4} and not fleet.pool.list(drains.HOLDS)


def test_a_brick_on_the_root_partition_moves_to_the_root_partition() -> None:
    fleet = in_directories("v")
    for number in (3, 4):
        mount(fleet, number, "/")
    fleet.drain(3, to="node4")
    fleet.rounds()
    assert fleet.moved


def test_a_held_directory_delays_no_other_and_a_cancel_forgets_it() -> None:
    fleet = in_directories("u", "v")
    fleet.in_use.add("u")
    fleet.unusable[peer_id(4)] = "its parent directory does not exist"
    fleet.drain(3, to="node4")
    fleet.rounds()
    assert not fleet.moved and "parent directory" in blocked(fleet)
    fleet.unusable.clear()
    fleet.rounds()
    assert fleet.moved == ["v"] and status(fleet).state == "moving"
    assert "gd2 peer drain node3 accept u" in blocked(fleet)
    do(fleet.pool, "peer-drain-cancel", peers=["node3"])
    fleet.rounds()
    assert not fleet.pool.list(drains.HOLDS)


def test_a_chosen_peer_in_the_wrong_zone_can_be_accepted() -> None:
    fleet = in_directories("v", zones="abcb")
    fleet.drain(3, to="node4")
    fleet.rounds()
    assert not fleet.moved and "cannot lose zone b" in blocked(fleet)
    fleet.drain(3, accept=["v"])
    fleet.rounds()
    assert fleet.moved


def test_the_preview_says_when_a_set_will_have_no_redundancy() -> None:
    fleet = in_directories("v", peers=(2, 3))
    assert "no redundancy" in preview(fleet, to=peer_id(4)).moves[0].note


def test_an_order_with_an_unsuitable_new_peer_is_refused() -> None:
    fleet = in_directories("v")
    fleet.drain(2)
    for text, fields in {
        "to itself": {"peers": ["node3"], "to": "node3"},
        "drained itself": {"peers": ["node3"], "to": "node2"},
        "one drained peer": {"peers": ["node1", "node3"], "to": "node4"},
        "names no new peer": {"peers": ["node3"], "mount_points": ["/"]},
    }.items():
        assert text in refused(fleet.pool, "peer-drain", **fields).message


def test_a_distribute_brick_needs_no_new_server_while_others_remain() -> None:
    fleet = Fleet(3)
    fleet.pool.volume("v", "node1:/p", "node2:/p", "node3:/p")
    do(fleet.pool, "volume-start", volume="v")
    advice = preview(fleet).stays[0].do
    assert commands_in(advice)[0] == "volume remove-brick v node3:/p start --wait"
    assert "NEWHOST" not in advice


@pytest.mark.parametrize("shape", [{"replica": 3}, {"disperse": 3, "disperse_redundancy": 1}])
def test_a_peer_that_is_switched_off_is_not_advised_to_give_up_redundancy(shape: dict) -> None:
    fleet = Fleet(3)
    fleet.pool.volume("v", "node1:/p", "node2:/p", "node3:/p", **shape)
    fleet.switch_off(3)
    advice = preview(fleet).stays[0].do
    assert "node3 is offline" in advice and "lost for good" in advice and "force" not in advice


@pytest.mark.parametrize("is_scheduled", [False, True])
def test_a_move_that_makes_scheduled_snapshots_fail_has_a_remark(is_scheduled: bool) -> None:
    fleet = in_directories("v")
    fleet.without_snapshots.add(peer_id(4))
    if is_scheduled:
        do(fleet.pool, "snapshot-schedule", volume="v", daily=1)
    fleet.drain(3, to="node4")
    path = fleet.brick(3).path
    move = {
        "src_peerid": "node3",
        "src_brickpath": path,
        "dst_peerid": "node4",
        "dst_brickpath": path,
    }
    found = asyncio.run(
        fleet.examine(fleet.pool.plan("volume-replace-brick", volume="v", **move), NONE)
    )
    assert any("scheduled snapshots" in remark for remark in found) == is_scheduled
    fleet.rounds()
    assert fleet.peers_of() == {1, 2, 4}


@pytest.mark.parametrize("is_there", [False, True])
def test_a_planned_brick_is_judged_by_the_file_system_that_will_hold_it(is_there: bool) -> None:
    path = "/proc/sys" if is_there else "/proc/sys/not/there"
    with pytest.raises(Unsuitable, match=r"its file system .* cannot make snapshots"):
        asyncio.run(backends.check_planned(path))
