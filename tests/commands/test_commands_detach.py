"""The plans for detaching and replacing peers."""

import pytest
from peers_kit import add, refused
from pool_kit import Pool, World, peer_id, peer_record, unreachable

from gd2raft.core import model
from gd2raft.core.monitoring import conditions
from gd2raft.core.plan import NotFound
from gd2raft.core.storage import devices

pytestmark = pytest.mark.fast


@pytest.mark.parametrize("name", [peer_id(2), "node2", "10.0.0.2", "10.0.0.2:24008"])
def test_a_peer_is_detached_by_any_of_its_names(name: str) -> None:
    pool = Pool()
    world = World(pool.state)
    assert pool.do("peer-remove", world, peer=name).outcome == "done"
    assert pool.view().peer(peer_id(2)) is None and world.ran == [
        ("peer.dismiss", peer_id(1), False)
    ]


@pytest.mark.parametrize("force", [False, True])
def test_a_peer_cant_detach_itself(force: bool) -> None:
    error = refused(Pool(), "peer-remove", peer="node1", force=force)
    assert "cannot detach itself" in error.message and error.http == 400


@pytest.mark.parametrize("force", [False, True])
def test_a_peer_with_bricks_cannot_be_detached_even_with_force(force: bool) -> None:
    pool = Pool()
    pool.volume("v", "node1:/b/1", "node2:/b/1", "node2:/b/2")
    error = refused(pool, "peer-remove", peer="node2", force=force)
    assert error.http == 403 and "has 2 bricks of volume v" in error.message


def test_a_peer_can_be_detached_after_its_volume_is_deleted() -> None:
    pool = Pool()
    pool.volume("v", "node2:/b/1")
    pool.do("volume-delete", None, volume="v")
    assert pool.do("peer-remove", None, peer="node2").outcome == "done"


def test_an_offline_peer_is_detached_only_with_force_and_is_notified_when_it_returns() -> None:
    pool = Pool()
    pool.online.discard(peer_id(2))
    error = refused(pool, "peer-remove", peer="node2")
    assert "is down" in error.message and "force" in error.hint
    down = World(pool.state, lambda step, undo: unreachable(step))
    assert (
        pool.do("peer-remove", down, peer="node2", force=True).outcome == "done"
        and pool.view().peer(peer_id(2)) is None
    )


def test_the_first_of_two_peers_still_works_after_the_second_is_detached() -> None:
    pool = Pool(2)
    assert pool.do("peer-remove", None, peer="node2").outcome == "done"
    assert pool.volume("v", "node1:/b/1")


@pytest.mark.parametrize("name", ["outsider", "", peer_id(7), "x" * 100_000])
def test_an_unknown_peer_is_not_found(name: str) -> None:
    for command in ("peer-remove", "peer-edit"):
        error = refused(Pool(), command, peer=name)
        assert isinstance(error, NotFound) and error.http == 404 and len(error.message) < 500


def test_a_detach_refuses_a_host_that_two_peers_share() -> None:
    pool = Pool()
    pool.store(model.peer_key(peer_id(3)), peer_record(3, addresses=("10.0.0.2:24009",)))
    error = refused(pool, "peer-remove", peer="10.0.0.2")
    assert peer_id(2) in error.message and peer_id(3) in error.message and "by its id" in error.hint


def test_a_brick_that_is_being_created_keeps_its_peer_in_the_pool() -> None:
    pool = Pool()
    life = pool.life("volume-create", name="v", bricks=["node2:/b/1"])
    begin = life.start()
    assert pool.commit(begin.commit).outcome == "done"  # type: ignore[union-attr]
    assert refused(pool, "peer-remove", peer="node2").http == 403


def test_a_create_is_replanned_if_a_peer_left_during_planning() -> None:
    pool = Pool()
    create = pool.life("volume-create", "c", name="v", bricks=["node2:/b/1"])
    assert pool.do("peer-remove", None, peer="node2").outcome == "done"
    begin = create.start()
    assert pool.commit(begin.commit).outcome == "conflict"  # type: ignore[union-attr]


def test_the_successor_of_a_replaced_peer_gets_its_devices_but_not_its_findings() -> None:
    pool, lost = Pool(), peer_id(3)
    device = devices.Device(id="d", peer_id=lost, path="/disk", provisioner="loop")
    pool.store(devices.device_key(device.id), device)
    pool.store(conditions.key_of(lost), conditions.Conditions())
    pool.online.discard(lost)
    assert pool.do("peer-replace", None, peer="node3", **add(pool)).outcome == "done"
    assert [each.peer_id for each in devices.all_devices(pool.view())] == [peer_id(9)]
    assert not pool.get(conditions.key_of(lost))
