"""Single rules for which brick leaves a failed device or a drained peer, when, and for which device."""

from typing import Any

import pytest
from devices_kit import GIB, device, equipped
from msgspec.structs import replace
from pool_kit import Pool, peer_id, peer_record
from shapes_kit import brick, replaced, report_brick, report_offline, shaped, with_brick

from gd2raft.core import model
from gd2raft.core.copies.availability import Copy
from gd2raft.core.records import Drain, Maintenance
from gd2raft.core.storage import device_choice, devices, drains, evacuation, zones
from gd2raft.core.storage.device_choice import Successors
from gd2raft.core.storage.devices import State
from gd2raft.core.storage.placement import NoSpace

pytestmark = pytest.mark.fast

DRAIN = Drain(since=1.0, ordered=2.0)


@pytest.fixture
def pool() -> Pool:
    return equipped(4)


def edit_peer(pool: Pool, number: int, **fields: Any) -> model.Peer:
    peer = peer_record(number, **fields)
    pool.store(model.peer_key(peer.id), peer)
    return peer


def edit_device(pool: Pool, number: int, **fields: Any) -> None:
    record = replace(device(number), **fields)
    pool.store(devices.device_key(record.id), record)


def store_space(pool: Pool, number: int, brick_id: str = "", **fields: Any) -> devices.Space:
    space = devices.Space(brick=brick_id or f"b{number}", volume="v", path="/", size=GIB, pool=GIB)
    space = replace(space, **fields)
    pool.store(devices.space_key(device(number).id, space.brick), space)
    return space


def stored(pool: Pool, volume: model.Volume, size: int = GIB) -> model.Volume:
    """Store the volume with each brick on the device of its peer."""
    volume = volume.with_bricks(lambda b: replace(b, device=device(b.index + 1).id, size=size))
    pool.store(model.volume_key(volume.name), volume)
    for each in volume.bricks():
        store_space(pool, each.index + 1, each.id, volume=volume.name)
    return volume


def first(volume: model.Volume) -> model.Brick:
    return next(volume.bricks())


def named(letters: str) -> dict[str, str]:
    return {peer_id(number): zone for number, zone in enumerate(letters, 1) if zone != "-"}


# Which bricks move, and when


@pytest.mark.parametrize("code", ["BRICK_OFFLINE", "DISK_FAILED", "BRICK_HANGS", "HEAL_PENDING"])
def test_a_brick_is_dead_if_its_peer_reports_that_it_does_not_serve(pool, code):
    report_brick(pool, 1, code)
    is_dead = code != "HEAL_PENDING"
    assert evacuation.is_dead(pool.view(), brick(1), pool.online) == is_dead
    assert ("b1" in evacuation.reported_dead(pool.view(), peer_id(1))) == is_dead


def test_a_brick_is_dead_while_it_is_reset_or_its_peer_is_offline(pool):
    assert evacuation.is_dead(pool.view(), brick(1, reset=True), pool.online)
    assert evacuation.is_dead(pool.view(), brick(1), pool.online - {peer_id(1)})
    report_offline(pool, 1)
    assert evacuation.is_dead(pool.view(), brick(1), pool.online)


def test_only_a_working_brick_waits_for_the_faults_of_its_set(pool):
    volume = stored(pool, shaped(width=4))
    edit_peer(pool, 2, maintenance=Maintenance(since=1.0))
    pool.online -= {peer_id(2), peer_id(3)}
    store_space(pool, 4, filling=True)
    faults = evacuation.stored_faults(pool.view(), volume.bricks(), pool.online)
    assert {name: (fault.copy, fault.passing) for name, fault in faults.items()} == {
        "b2": (Copy.OFFLINE, True),
        "b3": (Copy.OFFLINE, False),
        "b4": (Copy.STALE, True),
    }
    assert evacuation.awaited(pool.view(), volume, first(volume), pool.online).count("node") == 3
    assert evacuation.awaited(pool.view(), volume, brick(3), pool.online) == ""


def test_a_working_brick_waits_even_if_its_set_could_spare_it(pool):
    volume = shaped("disperse", 6)
    online = {peer_id(number) for number in range(1, 6)}
    assert evacuation.awaited(pool.view(), volume, brick(1), online).endswith(":/b6 is offline")


def test_only_a_refill_that_can_progress_takes_a_turn(pool):
    volume = stored(pool, shaped())
    filling = [store_space(pool, 4, "of no volume"), store_space(pool, 1, filling=True)]
    assert evacuation.count_refills(pool.view(), filling, pool.online) == {peer_id(1): 1}
    assert not evacuation.count_refills(pool.view(), filling, pool.online - {peer_id(3)})
    stored(pool, replace(volume, state=model.VolumeState.STOPPED))
    assert not evacuation.count_refills(pool.view(), filling, pool.online)
    assert not evacuation.can_move(shaped("distribute", 1))


def test_the_preview_gives_no_space_twice_and_no_place_to_an_only_copy(pool):
    store_space(pool, 1, "a former brick", volume="deleted")
    stored(pool, with_brick(shaped("distribute", 1, name="single"), "b1", id="a2"))
    stored(pool, shaped(), size=6 * GIB)
    stored(pool, shaped(name="w").with_bricks(lambda b: replace(b, id=f"w{b.id}")), size=6 * GIB)
    moves = evacuation.preview(pool.view(), device(1).id, pool.online)
    targets = {move.volume.name: move.target and move.target.device.id for move in moves}
    assert targets == {"single": None, "v": device(4).id, "w": None}


# Drains


def test_a_device_is_evacuated_if_it_has_failed_or_its_peer_is_drained(pool):
    edit_device(pool, 1, state=State.FAILED)
    edit_peer(pool, 2, drain=DRAIN)
    edit_device(pool, 3, state=State.OFFLINE)
    found = [drains.is_evacuated(pool.view(), device(number).id) for number in range(1, 6)]
    assert found == [True, True, False, False, False]


def test_consent_covers_only_the_named_volume_on_the_drained_peer(pool):
    edit_peer(pool, 1, drain=replace(DRAIN, accept=("v",)))
    assert drains.is_accepted(pool.view(), shaped(), brick(1))
    assert not drains.is_accepted(pool.view(), shaped(name="w"), brick(1))
    assert not drains.is_accepted(pool.view(), shaped(), brick(2))


def test_a_brick_is_given_up_only_if_it_was_dead_at_the_order_or_is_reset():
    assert drains.is_given_up(replace(DRAIN, was_offline=True), brick(1))
    assert drains.is_given_up(replace(DRAIN, dead=("b1",)), brick(1))
    assert drains.is_given_up(DRAIN, brick(1, reset=True))
    assert not drains.is_given_up(replace(DRAIN, dead=("b2",)), brick(1))


def test_a_hold_ends_when_the_order_is_repeated(pool):
    space = store_space(pool, 1, hold=devices.Hold(reason="zone", ordered=DRAIN.ordered))
    assert drains.current_hold(space, DRAIN) == space.hold
    assert drains.current_hold(space, replace(DRAIN, ordered=3.0)) is None


@pytest.mark.parametrize(
    ("width", "letters", "endangered"),
    [
        (3, "abcb", "b"),
        (2, "abb", "b"),
        (3, "abca", ""),
        (3, "abcd", ""),
        (3, "a-c-", ""),
        (3, "abbb", ""),
        (5, "abcdeb", ""),
    ],
)
def test_a_move_endangers_a_zone_only_if_the_set_could_lose_any_before(width, letters, endangered):
    """The first brick moves to the last peer."""
    target = peer_id(width + 1)
    assert (
        drains.endangered_zone(shaped(width=width), brick(1), target, named(letters)) == endangered
    )


def test_another_sets_overlap_does_not_excuse_a_new_one():
    assert drains.endangered_zone(shaped(sets=2), brick(1), peer_id(7), named("abcaaab")) == "b"


def test_the_refills_of_a_drain_are_the_successors_of_its_kept_and_moved_bricks(pool):
    peer = edit_peer(pool, 3, drain=replace(DRAIN, directories=(("v", 2), ("deleted", 0))))
    pool.store(model.volume_key("v"), shaped())
    assert drains.moved_directories(pool.view(), peer) == {("deleted", 0): None}
    pool.store(model.volume_key("v"), replaced(shaped()))
    store_space(pool, 3, "kept", leaving=True, kept_for=0)
    store_space(pool, 3, "freed", leaving=True)
    assert [each.id for _, each in drains.refills_of(pool.view(), peer)] == ["b1", "b7"]
    assert drains.moved_directories(pool.view(), peer_record(3)) == {}


# Zones


def test_a_peer_without_a_named_zone_is_a_zone_of_its_own(pool):
    members = [edit_peer(pool, number, zone="a") for number in (1, 2)]
    edit_peer(pool, 3, zone=peer_id(3))
    assert zones.named_zones(pool.view()) == named("aa")
    assert zones.members(pool.view()) == {"a": members}
    found = [zones.zone_of(pool.view(), peer_id(number)) for number in (1, 4, 9)]
    assert found == ["a", peer_id(4), peer_id(9)]


def test_strict_zones_allow_a_minority_of_replicas_or_the_redundancy_in_one_zone():
    assert [zones.bricks_per_zone(size, 1) for size in range(1, 8)] == [1, 1, 1, 1, 2, 2, 3]
    assert [zones.bricks_per_zone(*shape) for shape in ((3, 2), (6, 4), (6, 5))] == [1, 2, 1]
    assert zones.bricks_per_zone(5, 2) == 3


@pytest.mark.parametrize(
    ("volume", "letters", "overlapping"),
    [
        (shaped(), "abb", ["b"]),
        (shaped(), "a--", []),
        (shaped(sets=2), "aabccc", ["a", "c"]),
        (shaped("disperse", 6), "aabbcc", []),
        (shaped("disperse", 6), "aaabbb", ["a"]),
        (shaped("distribute", 2), "aa", []),
        (shaped(width=2, options={"cluster.quorum-type": "auto"}), "ab", []),
    ],
)
def test_a_set_overlaps_once_if_it_cannot_lose_a_zone_with_several_of_its_bricks(
    volume, letters, overlapping
):
    assert [each.zone for each in zones.overlaps(volume, named(letters))] == overlapping


# The choice of a device


def successors(pool: Pool) -> Successors:
    return Successors(pool.view(), device_choice.candidates(pool.view(), pool.online))


def place_of(pool: Pool, volume: model.Volume, index: int = 0) -> str | None:
    moving = list(volume.bricks())[index]
    spot = successors(pool).find(volume, moving)
    assert device_choice.has_room_for(pool.view(), volume, moving, pool.online) == bool(spot)
    return spot and spot.device.id


def test_a_candidate_has_its_peers_tags_and_only_the_space_that_is_really_free(pool):
    edit_peer(pool, 1, tags={"rack": "1", "speed": "slow"}, zone="a")
    edit_device(pool, 1, tags={"speed": "fast"}, short=2 * GIB)
    store_space(pool, 1)
    edit_device(pool, 2, short=20 * GIB)
    one, two, *_ = device_choice.candidates(pool.view(), pool.online)
    assert one.device.tags == {"rack": "1", "speed": "fast"}
    assert (one.name, one.zone, one.free, two.free) == ("node1:/disk", "a", 7 * GIB, 0)


def test_no_brick_moves_to_a_peer_or_a_device_that_is_out_of_service(pool):
    volume = stored(pool, shaped())
    for fields in ({"drain": DRAIN}, {"state": "offline"}, {"maintenance": Maintenance(since=1.0)}):
        edit_peer(pool, 4, **fields)
        assert place_of(pool, volume) is None
    edit_peer(pool, 4)
    assert place_of(pool, volume) == device(4).id
    edit_device(pool, 4, state=State.OFFLINE)
    assert place_of(pool, volume) is None
    edit_device(pool, 4)
    pool.online.remove(peer_id(4))
    with pytest.raises(NoSpace, match=r"to be replaced is on it.*its peer is not online"):
        offered = device_choice.candidates(pool.view(), pool.online)
        device_choice.place_successor(pool.view(), volume, first(volume), offered)


@pytest.mark.parametrize(
    ("sizing", "unsuitable", "suitable"),
    [
        ({"provisioner": "lvm"}, {}, {"provisioner": "lvm"}),
        ({"snapshot_factor": 1.5}, {}, {"provisioner": "lvm"}),
        ({"snapshot_factor": 9.0}, {"provisioner": "lvm", "size": 8 * GIB}, {"provisioner": "lvm"}),
        (
            {"device_tags": {"speed": "fast"}},
            {"tags": {"speed": "slow"}},
            {"tags": {"speed": "fast"}},
        ),
    ],
)
def test_a_successor_follows_the_rules_with_which_its_volume_was_created(
    pool, sizing, unsuitable, suitable
):
    plain = stored(pool, shaped())
    volume = replace(plain, sizing=model.Sizing(**sizing))
    edit_device(pool, 4, **unsuitable)
    shared = successors(pool)
    assert shared.find(plain, first(plain)) and not shared.find(volume, first(volume))
    edit_device(pool, 4, **suitable)
    assert place_of(pool, volume) == device(4).id


def test_a_successor_breaks_the_zones_only_if_they_are_not_strict(pool):
    volume = stored(pool, shaped())
    for number in (2, 4):
        edit_peer(pool, number, zone="b")
    strict = replace(volume, sizing=model.Sizing(strict_zones=True))
    assert place_of(pool, volume) == place_of(pool, strict, 1) == device(4).id
    assert place_of(pool, strict) is None


def test_only_an_arbiter_moves_to_a_device_for_arbiters(pool):
    volume = stored(pool, shaped(arbiter=True))
    edit_device(pool, 4, tags={"arbiter": "required"})
    assert [place_of(pool, volume, index) for index in (0, 2)] == [None, device(4).id]


def test_a_successor_stays_on_its_peer_if_another_device_there_has_the_space(pool):
    volume = stored(pool, shaped())
    for number in (1, 2, 3):
        edit_device(pool, number, id=f"{number}" * 32, path="/second")
    assert [place_of(pool, volume, index) for index in range(3)] == ["1" * 32, "2" * 32, "3" * 32]
    edit_device(pool, 1, id="1" * 32, path="/second", size=GIB // 2)
    assert place_of(pool, volume) == device(4).id


def test_the_device_that_one_brick_leaves_remains_a_place_for_others():
    pool = equipped(2)
    volume = stored(pool, shaped("distribute", 1, sets=2))
    shared = successors(pool)
    found = [shared.find(volume, each).device.id for each in volume.bricks()]
    assert found == [device(2).id, device(1).id]


def test_a_successors_place_does_not_depend_on_its_random_id(pool):
    volume = stored(pool, shaped("distribute", 1))
    spots = [successors(pool).find(volume, first(volume), f"{n:07x}-rest") for n in range(3)]
    assert spots[0] == spots[1] == spots[2] and spots[0].brick.endswith("-rest")
