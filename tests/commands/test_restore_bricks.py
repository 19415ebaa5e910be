"""A restored pool takes over the list of bricks that its former pool left on the disks."""

from typing import Any

import pytest
from devices_kit import device, equipped, refused, sized, spaces
from msgspec.structs import replace
from pool_kit import Pool, peer_id

from gd2raft.core import model
from gd2raft.core.pool.feature_levels import FEATURE_LEVEL
from gd2raft.core.restored_bricks import brick_lists
from gd2raft.core.restored_bricks.brick_lists import BrickList, Discovery
from gd2raft.core.storage import devices

pytestmark = pytest.mark.fast
RESTORE = "volume-restore-bricks"
LATER_PEER = peer_id(9)


def exported(**create: Any) -> Pool:
    """Return a pool that was restored just after the volume v had been created."""
    pool = equipped(4)
    create = create or {"name": "v", "bricks": ["node1:/b", "node2:/b", "node3:/b"], "replica": 3}
    assert pool.do("volume-create", None, **create).outcome == "done"
    cluster = model.Cluster(id="pool", feature_level=FEATURE_LEVEL, restored_at=pool.state.revision)
    pool.store(model.CLUSTER, cluster)
    return pool


def last_brick(pool: Pool) -> model.Brick:
    return list(pool.view().volume("v").bricks())[-1]


def later_list(pool: Pool, **fields: Any) -> BrickList:
    """Return the list after the former pool had changed these fields of the last brick."""
    last = last_brick(pool)
    volume = pool.view().volume("v")
    later = volume.with_bricks(lambda each: replace(each, **fields) if each == last else each)
    return brick_lists.of_volume(pool.view(), later, 1.0)


def discover(pool: Pool, found: BrickList) -> None:
    pool.store(brick_lists.key_of(pool.view().volume("v")), Discovery(name="v", found=found))


def restore(pool: Pool, **flags: bool) -> model.Brick:
    assert pool.do(RESTORE, None, volume="v", **flags).outcome == "done"
    assert brick_lists.unsettled(pool.view(), pool.view().volume("v")) is None
    return last_brick(pool)


def test_a_replaced_brick_gives_way_to_its_successor_with_the_listed_claim():
    pool = exported()
    assert refused(pool, RESTORE, volume="v").code == "not-stale"
    before = pool.view().volume("v")
    claims = pool.view().brick_claims(peer_id(1))
    claim = model.BrickClaim(volume="v", brick="new", fsid=99)
    found = later_list(pool, id="new", peer_id=peer_id(4), decommissioned=True)
    discover(pool, replace(found, claims={"new": claim}))
    assert restore(pool) == replace(
        list(before.bricks())[-1], id="new", peer_id=peer_id(4), host=""
    )
    assert not pool.view().brick_claims(peer_id(3))
    assert pool.view().brick_claims(peer_id(4)) == {"/b": claim}
    assert pool.view().brick_claims(peer_id(1)) == claims
    after = pool.view().volume("v")
    assert after.starts > before.starts and after.options == before.options


def test_a_new_brick_at_the_old_place_gets_the_claim():
    pool = exported()
    discover(pool, replace(later_list(pool, id="new"), claims={}))
    restore(pool)
    assert pool.view().brick_claims(peer_id(3))["/b"].brick == "new"


def test_a_peer_that_was_probed_again_is_found_by_its_name():
    pool = exported()
    found = later_list(pool, id="new", peer_id=LATER_PEER)
    discover(pool, replace(found, hosts={LATER_PEER: "node4"}))
    assert restore(pool).peer_id == peer_id(4)


@pytest.mark.parametrize(
    ("fields", "code", "stand_in"),
    [
        ({"peer_id": LATER_PEER}, "peer-not-found", 1),
        ({"peer_id": peer_id(4), "device": "later"}, "not-possible", 4),
        ({"peer_id": peer_id(4), "device": device(2).id}, "not-possible", 4),
    ],
)
def test_a_brick_on_unknown_hardware_needs_force_and_stays_offline(fields, code, stand_in):
    pool = exported()
    discover(pool, later_list(pool, id="new", size=5, **fields))
    assert refused(pool, RESTORE, volume="v").code == code
    brick = restore(pool, force=True)
    assert (brick.id, brick.peer_id, brick.reset) == ("new", peer_id(stand_in), True)
    assert (brick.path, brick.device, brick.size) == ("/lost/new", "", 0)


def test_a_known_brick_that_has_moved_follows_unless_its_peer_is_unknown():
    pool = exported()
    known = last_brick(pool)
    discover(pool, later_list(pool, peer_id=LATER_PEER))
    assert restore(pool, force=True) == known
    discover(pool, later_list(pool, path="/moved", host="elsewhere"))
    assert restore(pool) == replace(known, path="/moved", host="")


def test_a_listed_brick_does_not_take_the_directory_of_another_volume():
    pool = exported()
    pool.volume("other", "node4:/b")
    discover(pool, later_list(pool, id="new", peer_id=peer_id(4), path="/b/inside"))
    assert refused(pool, RESTORE, volume="v").code == "brick-in-use"


FIRST_BRICK = {"peerid": "node1", "path": "/b"}
BRICK_CHANGES = {
    "remove-brick-start": {"bricks": ["node1:/b"]},
    "remove-brick-commit": {"bricks": ["node1:/b"], "replica": 2, "force": True},
    "volume-expand": {"bricks": ["node1:/c", "node2:/c", "node3:/c"]},
    "volume-replace-brick": {"src_peerid": "node1", "src_brickpath": "/b"},
    "volume-reset-brick-start": FIRST_BRICK,
    "volume-reset-brick-commit": FIRST_BRICK,
    "volume-reset-brick-refill": FIRST_BRICK | {"accept_loss": True},
    "volume-reset-brick-trust": FIRST_BRICK,
}


@pytest.mark.parametrize("command", BRICK_CHANGES)
def test_a_change_of_outdated_bricks_is_refused_with_the_advice_to_restore_them(command):
    pool = exported()
    assert pool.do("volume-start", None, volume="v").outcome == "done"
    discover(pool, later_list(pool, id="new", path="/new"))
    refusal = refused(pool, command, volume="v", **BRICK_CHANGES[command])
    assert "`gd2 volume restore-bricks v`" in refusal.hint


def test_bricks_that_the_restored_pool_has_added_are_never_dropped():
    pool = exported()
    found = later_list(pool, id="new")
    more = ["node1:/c", "node2:/c", "node3:/c"]
    assert pool.do("volume-expand", None, volume="v", bricks=more).outcome == "done"
    present = last_brick(pool)
    discover(pool, found)
    assert refused(pool, RESTORE, volume="v", force=True).code == "not-possible"
    assert restore(pool, accept_loss=True) == present


def test_the_devices_get_the_spaces_of_the_list():
    pool = exported(**sized(replica=3, limit_peers=["node1", "node2", "node3"]))
    old = last_brick(pool)
    path = devices.brick_path(device(4), "new")
    space = replace(devices.space_of(pool.view(), old), brick="new", path=path)
    found = later_list(pool, id="new", peer_id=peer_id(4), device=device(4).id, path=path)
    discover(pool, replace(found, spaces={"new": space}))
    awaited = pool.plan(RESTORE, volume="v").after[0][0].arguments["bricks"]
    assert len(awaited) == 2 and path not in awaited
    assert devices.space_of(pool.view(), restore(pool)) == space
    assert [each.brick for each in spaces(pool) if each.leaving] == [old.id]


def test_a_brick_that_has_not_moved_keeps_the_host_by_which_clients_reach_it():
    pool = exported()
    named = pool.view().volume("v").with_bricks(lambda each: replace(each, host="storage"))
    pool.store(model.volume_key("v"), named)
    discover(pool, later_list(pool, epoch=1))
    assert restore(pool).host == "storage"
