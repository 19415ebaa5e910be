"""A brick or a device is used at another place only after the checks that prove it to be there."""

from typing import Any

import pytest
from devices_kit import device, equipped, refused, sized, spaces
from msgspec.structs import replace
from pool_kit import Pool, World, peer_id

from gd2raft.core import model
from gd2raft.core.glusterd import takeover
from gd2raft.core.plan import Barrier
from gd2raft.core.restored_bricks import generations, restored_copies
from gd2raft.core.restored_bricks.generations import Generation, Rollback
from gd2raft.core.restored_bricks.restored_copies import RestoredCopies, RestoredCopy
from gd2raft.core.storage import devices, moved_devices
from gd2raft.core.storage.disk_copies import DiskCopy
from gd2raft.features.check.records import former_bricks

pytestmark = pytest.mark.fast
ADOPT_BRICK, ADOPT_DEVICE = "volume-adopt-brick", "device-adopt"


def started(**create: Any) -> Pool:
    """Return four peers with a device each, and the started volume v."""
    pool = equipped(4)
    assert pool.do("volume-create", None, **create).outcome == "done"
    assert pool.do("volume-start", None, volume="v").outcome == "done"
    return pool


def in_directories(**shape: Any) -> Pool:
    return started(name="v", bricks=["node1:/b", "node2:/b", "node3:/b"], **shape)


def on_devices(**shape: Any) -> Pool:
    return started(**sized(limit_peers=["node1", "node2", "node3"], **shape))


def brick_on(pool: Pool, number: int) -> model.Brick:
    return next(b for b in pool.view().volume("v").bricks() if b.peer_id == peer_id(number))


def change_brick(pool: Pool, changed: model.Brick) -> None:
    volume = pool.view().volume("v").with_bricks(lambda b: changed if b.id == changed.id else b)
    pool.store(model.volume_key("v"), volume)


def roll_back(pool: Pool, number: int) -> None:
    suspect = RestoredCopy(volume="v", rollback=Rollback(lacks=Generation()))
    found = RestoredCopies(bricks={brick_on(pool, number).id: suspect})
    pool.store(restored_copies.key_of(peer_id(number)), found)


def steps(barriers: tuple[Barrier, ...]) -> list[str]:
    """Return each step as its kind and the number of its peer."""
    return [f"{step.kind} {int(step.peer_id[:8])}" for barrier in barriers for step in barrier]


def brick_to(peer: str, path: str = "/found", **more: Any) -> dict[str, Any]:
    source = {"volume": "v", "src_peerid": "node1", "src_brickpath": "/b"}
    return source | {"dst_peerid": peer, "dst_brickpath": path} | more


def device_to(peer: str, path: str = "/found", **more: Any) -> dict[str, Any]:
    return {"peer": "node1", "device": "/disk", "dst_peerid": peer, "dst_path": path} | more


def compared_peers(pool: Pool, request: dict[str, Any]) -> set[str]:
    before = pool.plan(ADOPT_BRICK, **request).before
    (compare,) = (step for barrier in before for step in barrier if step.kind == "brick.compare")
    return {member["peer_id"] for member in compare.arguments["members"]}


def test_an_adopted_brick_keeps_its_id_and_is_checked_before_it_is_prepared():
    pool = in_directories(replica=3)
    old = brick_on(pool, 1)
    change_brick(pool, replace(old, reset=True))
    plan = pool.plan(ADOPT_BRICK, **brick_to("node4"))
    checks = ["brick.vacated 1", "brick.adopt 4", "brick.compare 4", "brick.prepare 4"]
    assert steps(plan.before) == checks
    prepare = plan.before[-1][0].arguments
    assert prepare["keep"] and not prepare["create_folder"]
    assert steps(plan.after[:1]) == ["brick.mark-left 1"]
    waits = {step.peer_id: step.arguments["bricks"] for step in plan.after[1]}
    assert waits == {peer_id(4): ["/found"], peer_id(1): [], peer_id(2): [], peer_id(3): []}
    assert len(plan.after) == 3, "self-heal is started"

    assert pool.do(ADOPT_BRICK, None, **brick_to("node4")).outcome == "done"
    assert brick_on(pool, 4) == replace(old, peer_id=peer_id(4), path="/found", host="node4")
    assert not pool.view().brick_claims(peer_id(1))
    assert pool.view().brick_claims(peer_id(4))["/found"].fsid == 7


def test_a_brick_that_stays_on_its_peer_keeps_the_name_that_mounts_know():
    pool = in_directories(replica=3)
    assert pool.do(ADOPT_BRICK, None, **brick_to("node1")).outcome == "done"
    assert (brick_on(pool, 1).path, brick_on(pool, 1).served_as) == ("/found", "/b")


def test_two_bricks_exchange_their_places_under_names_that_no_mount_knows():
    pool = in_directories(replica=3)
    first, second = brick_on(pool, 1), brick_on(pool, 2)
    assert compared_peers(pool, brick_to("node2", "/b")) == {peer_id(2), peer_id(3)}
    assert pool.do(ADOPT_BRICK, None, **brick_to("node2", "/b")).outcome == "done"
    for number, former in ((1, second), (2, first)):
        assert (brick_on(pool, number).id, brick_on(pool, number).served_as) == (former.id, "/b/.")
        assert pool.view().brick_claims(peer_id(number))["/b"].brick == former.id


def test_a_rolled_back_copy_is_no_witness_and_need_not_stop_first():
    pool = in_directories(replica=3)
    roll_back(pool, 3)
    assert compared_peers(pool, brick_to("node4")) == {peer_id(2), peer_id(4)}
    roll_back(pool, 1)
    assert "brick.vacated 1" not in steps(pool.plan(ADOPT_BRICK, **brick_to("node4")).before)


@pytest.mark.parametrize(
    ("shape", "asked", "accepted"),
    [({}, True, True), ({}, False, False), ({"replica": 3}, True, False)],
)
def test_only_a_distribute_volume_accepts_an_outdated_directory(shape, asked, accepted):
    pool = in_directories(**shape)
    pool.online.remove(peer_id(1))
    (check,) = pool.plan(ADOPT_BRICK, **brick_to("node4", accept_loss=asked)).before[0]
    assert (check.kind, check.arguments.get("accept_loss", False)) == ("brick.adopt", accepted)


def test_a_brick_is_not_adopted_at_a_place_that_would_endanger_data():
    pool = in_directories(replica=3)
    for request, code in (
        (brick_to("node1", "/b"), "same-brick"),
        (brick_to("node2"), "same-peer"),
        (brick_to("node1", "/b/inside"), "brick-in-use"),
        (brick_to("node4", "/disk/inside"), "device-in-use"),
    ):
        assert refused(pool, ADOPT_BRICK, **request).code == code
    assert pool.plan(ADOPT_BRICK, **brick_to("node2", force=True))
    pool.store(takeover.KEY, takeover.Takeover())
    assert refused(pool, ADOPT_BRICK, **brick_to("node2", "/b")).code == "not-possible"


def test_a_stale_or_managed_brick_is_neither_adopted_nor_exchanged():
    pool = in_directories(replica=3)
    for number in (2, 1):
        sound = brick_on(pool, number)
        for unfit in (generations.left_behind(sound), replace(sound, device=device(number).id)):
            change_brick(pool, unfit)
            assert refused(pool, ADOPT_BRICK, **brick_to("node2", "/b")).code == "bad-brick"
        change_brick(pool, sound)


def test_an_adopted_device_takes_its_bricks_along_after_they_were_released():
    pool = on_devices(replica=3)
    old = brick_on(pool, 1)
    pool.store(devices.device_key(old.device), device(1, lost=True))
    plan = pool.plan(ADOPT_DEVICE, **device_to("node4"))
    assert steps(plan.before) == ["device.find 4", "brick.vacated 1", "storage.release 1"]
    assert plan.before[0][0].arguments["path"] == "/found"
    assert steps(plan.after) == [f"volume.follow {int(p[:8])}" for p in peers_after(pool, 4)]
    assert {"volume/v", f"device/{old.device}", f"devices/{peer_id(4)}"} <= set(plan.locks)

    world = World(pool.state)
    world.found["device.find"] = {"mounts": "/elsewhere"}
    assert pool.do(ADOPT_DEVICE, world, **device_to("node4")).outcome == "done"
    moved = replace(device(1), peer_id=peer_id(4), path="/found", mounts="/elsewhere")
    assert devices.find(pool.view(), old.device) == moved
    assert brick_on(pool, 4) == replace(old, peer_id=peer_id(4))


@pytest.mark.parametrize("is_offline", [True, False])
def test_the_bricks_of_a_device_that_is_adopted_from_an_offline_peer_are_watched(is_offline):
    pool = on_devices(replica=3)
    old = brick_on(pool, 1)
    if is_offline:
        pool.online.remove(peer_id(1))
    assert pool.do(ADOPT_DEVICE, None, **device_to("node4")).outcome == "done"
    watched = [(each.index, each.peer_id) for each in former_bricks(pool.view(), "v")]
    assert watched == ([(old.index, peer_id(1))] if is_offline else [])


def peers_after(pool: Pool, successor: int) -> list[str]:
    peers = pool.view().volume("v").peer_ids()
    return [peer_id(successor) if peer == peer_id(1) else peer for peer in peers]


def test_two_devices_exchange_their_places_and_only_an_outdated_disk_is_stopped():
    pool = on_devices(replica=3)
    first, second = brick_on(pool, 1), brick_on(pool, 2)
    request = device_to("node2", "/disk")
    roll_back(pool, 3)
    assert set(steps(pool.plan(ADOPT_DEVICE, **request).before[1:2])) == {
        "brick.vacated 1",
        "brick.vacated 2",
    }
    roll_back(pool, 1)
    plan = pool.plan(ADOPT_DEVICE, **request)
    assert set(steps(plan.before[1:2])) == {"brick.hold 1", "brick.vacated 2"}
    assert [(step.kind, step.must) for step in plan.after[0]] == [("brick.resume", False)]
    pool.online.remove(peer_id(1))
    before = pool.plan(ADOPT_DEVICE, **request).before
    assert steps(before) == ["device.find 2", "brick.vacated 2", "storage.release 2"]

    assert pool.do(ADOPT_DEVICE, None, **request).outcome == "done"
    assert (brick_on(pool, 1).id, brick_on(pool, 2).id) == (second.id, first.id)
    assert devices.find(pool.view(), second.device).peer_id == peer_id(1)


def test_a_device_is_not_adopted_at_a_place_that_would_endanger_data():
    pool = on_devices(replica=3)
    assert refused(pool, ADOPT_DEVICE, **device_to("node1", "/disk")).code == "same-brick"
    assert refused(pool, ADOPT_DEVICE, **device_to("node2")).code == "same-peer"
    assert pool.plan(ADOPT_DEVICE, **device_to("node2", force=True))
    advice = moved_devices.way_back(pool.view(), device(1), peer_id(2), "/found")
    assert "node2:/found force" in advice.do

    space = devices.space_key(device(1).id, spaces(pool)[0].brick)
    copy = DiskCopy(id="c", peer_id=peer_id(1), owner="s", volume="v", source="/b", space=space)
    pool.store(copy.key, copy)
    assert refused(pool, ADOPT_DEVICE, **device_to("node4")).code == "not-possible"
    assert pool.plan(ADOPT_DEVICE, **device_to("node1")), "the copies stay with their peer"
    assert "adopt" not in moved_devices.way_back(pool.view(), device(1), peer_id(4), "/found").do


def test_a_distribute_volume_on_a_device_does_not_hide_a_set_that_would_share_a_peer():
    pool = on_devices(replica=3)
    assert pool.do("volume-create", None, **sized("a", limit_peers=["node1"])).outcome == "done"
    assert refused(pool, ADOPT_DEVICE, **device_to("node2")).code == "same-peer"
