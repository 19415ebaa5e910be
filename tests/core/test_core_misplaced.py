"""No command gives up a brick whose directory is only in the wrong place."""

import pytest
from devices_kit import device
from msgspec.structs import replace
from pool_kit import Pool, peer_id
from shapes_kit import brick, report_brick, report_offline, shaped, with_brick

from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.core.restored_bricks import misplaced, restored_copies
from gd2raft.core.restored_bricks.generations import Generation, Rollback
from gd2raft.core.restored_bricks.misplaced import Stray, Strays
from gd2raft.core.restored_bricks.restored_copies import RestoredCopies, RestoredCopy
from gd2raft.core.storage import devices

pytestmark = pytest.mark.fast
VOLUME = shaped()


def pool_with(volume: model.Volume = VOLUME) -> Pool:
    pool = Pool(7)
    pool.store(model.volume_key(volume.name), volume)
    return pool


def find_stray(pool: Pool, finder: int, path: str, *brick_ids: str) -> None:
    found = dict.fromkeys(brick_ids, Stray(volume="v", path=path))
    pool.store(misplaced.key_of(peer_id(finder)), Strays(bricks=found))


def find_stamp(pool: Pool, place: int, owner: str) -> None:
    suspect = RestoredCopy(
        volume="v", rollback=Rollback(lacks=Generation(), held=True, owner=owner)
    )
    pool.store(
        restored_copies.key_of(peer_id(place)), RestoredCopies(bricks={f"b{place}": suspect})
    )


def hint_of_refusal(pool: Pool, volume: model.Volume = VOLUME) -> str:
    """Return the hint with which giving up the first brick is refused, or "" if it is allowed."""
    try:
        misplaced.check_not_found(pool.view().glance, volume, [next(volume.bricks())])
    except Refused as refusal:
        assert refusal.code == "misplaced"
        return refusal.hint
    return ""


@pytest.mark.parametrize("loss", ["brick offline", "peer offline", "reset"])
def test_an_absent_brick_whose_directory_was_found_is_not_given_up(loss):
    volume = with_brick(VOLUME, "b1", reset=loss == "reset")
    pool = pool_with(volume)
    if loss == "brick offline":
        report_brick(pool, 1, "BRICK_OFFLINE")
    if loss == "peer offline":
        report_offline(pool, 1)
    assert hint_of_refusal(pool, volume) == ""
    find_stray(pool, 7, "/found", "a deleted brick", "b2", "b1")
    hint = hint_of_refusal(pool, volume)
    assert "adopt-brick v node1:/b1 node7:/found" in hint and "force" not in hint


def test_a_copy_of_a_running_brick_or_a_report_about_another_is_no_obstacle():
    pool = pool_with()
    find_stray(pool, 7, "/backup", "b1", "b2")
    report_brick(pool, 2, "BRICK_OFFLINE")
    assert hint_of_refusal(pool) == ""


def test_only_online_peers_and_other_places_count():
    pool = pool_with()
    report_brick(pool, 1, "BRICK_OFFLINE")
    find_stray(pool, 1, "/b1", "b1")
    find_stray(pool, 6, "/found", "b1")
    report_offline(pool, 6)
    assert hint_of_refusal(pool) == ""
    find_stray(pool, 7, "/found", "b1")
    assert "node7:/found" in hint_of_refusal(pool)


def test_a_spare_peer_with_the_disk_of_an_offline_one_succeeds_it():
    pool = pool_with()
    report_offline(pool, 1)
    find_stray(pool, 7, "/b1", "b1")
    assert "peer replace node1 node7" in hint_of_refusal(pool)


def test_a_directory_that_no_online_peer_can_confirm_is_not_called_complete():
    pool = pool_with()
    find_stray(pool, 7, "/backup", "b1")
    report_offline(pool, 1)
    assert "No data is lost" in hint_of_refusal(pool)
    for witness in (2, 3):
        report_offline(pool, witness)
    hint = hint_of_refusal(pool)
    assert "No data is lost" not in hint and "or a backup" in hint
    assert "adopt-brick v node1:/b1 node7:/backup" in hint
    find_stray(pool, 7, "/b1", "b1")
    hint = hint_of_refusal(pool)
    assert "or a backup" in hint and "peer replace node1 node7" in hint


def test_a_directory_that_another_brick_misses_is_not_overwritten():
    pool = pool_with()
    find_stamp(pool, 2, owner="b1")
    misplaced.check_in_place(
        pool.view().glance, VOLUME, VOLUME.bricks()
    )  # It is only a copy so far.
    find_stamp(pool, 1, owner="b2")
    with pytest.raises(Refused, match="node2:/b2 is the directory of brick node1:/b1"):
        misplaced.check_in_place(pool.view().glance, VOLUME, [brick(3), brick(2)])
    assert "adopt-brick v node1:/b1 node2:/b2" in hint_of_refusal(pool)


@pytest.mark.parametrize(
    ("volume", "peer", "path", "shares"),
    [
        (VOLUME, 2, "/elsewhere", True),
        (VOLUME, 2, "/b2", False),
        (VOLUME, 1, "/elsewhere", False),
        (VOLUME, 7, "/b1", False),
        (shaped("distribute"), 2, "/elsewhere", False),
    ],
)
def test_an_adoption_knows_whether_it_puts_two_copies_on_one_peer(volume, peer, path, shares):
    assert misplaced.shares_peer(volume, brick(1), peer_id(peer), path) == shares


def test_a_brick_is_not_given_up_while_the_disk_of_its_device_is_elsewhere():
    own = device(1)
    other = device(2)
    volume = with_brick(VOLUME, "b1", device=own.id)
    pool = pool_with(volume)
    for each in (own, other):
        pool.store(devices.device_key(each.id), each)
    pool.store(misplaced.key_of(peer_id(7)), Strays(devices={other.id: "/other", own.id: "/own"}))
    with pytest.raises(Refused, match="a disk of device node1:/disk is at node7:/own"):
        misplaced.check_not_found(pool.view().glance, volume, volume.bricks())
    pool.store(misplaced.key_of(peer_id(7)), Strays(devices={other.id: "/other"}))
    assert hint_of_refusal(pool, volume) == ""


def test_an_online_peer_is_not_succeeded_and_a_shared_peer_needs_force():
    pool = pool_with()
    report_brick(pool, 1, "BRICK_OFFLINE")
    find_stray(pool, 7, "/b1", "b1")
    assert "peer replace" not in hint_of_refusal(pool)
    find_stray(pool, 2, "/found", "b1")
    assert "node2:/found force" in hint_of_refusal(pool)


def test_a_report_about_a_deleted_volume_is_no_obstacle():
    pool = Pool(7)
    report_brick(pool, 1, "BRICK_OFFLINE")
    find_stray(pool, 7, "/found", "b1")
    assert hint_of_refusal(pool) == ""


def test_only_the_disk_of_a_known_device_at_another_place_of_an_online_peer_is_astray():
    pool = pool_with()
    own = device(1)
    pool.store(devices.device_key(own.id), own)
    pool.store(misplaced.key_of(peer_id(1)), Strays(devices={own.id: own.path, "deleted": "/d"}))
    for finder in (6, 7):
        pool.store(misplaced.key_of(peer_id(finder)), Strays(devices={own.id: "/own"}))
    report_offline(pool, 6)
    assert list(misplaced.stray_devices(pool.view().glance)) == [(own, peer_id(7), "/own")]
    report_offline(pool, 1)
    for path, command in ((own.path, "peer replace"), ("/own", "device adopt")):
        assert command in misplaced.advice_for_device(pool.view(), own, peer_id(7), path).run


@pytest.mark.parametrize("path", ["/disk", "/found"])
def test_the_disk_of_a_device_is_never_called_complete_because_it_may_be_a_backup(path):
    own = device(1)
    pool = pool_with(with_brick(VOLUME, "b1", device=own.id))
    space = devices.Space(brick="b1", volume="v", path="/b1", size=1, pool=1)
    pool.store(devices.space_key(own.id, "b1"), space)
    report_offline(pool, 1)
    advice = misplaced.advice_for_device(pool.view(), own, peer_id(7), path)
    assert "No data is lost" not in advice.do and "health reports that" in advice.do
    for witness in (2, 3):
        report_offline(pool, witness)
    doubtful = misplaced.advice_for_device(pool.view(), own, peer_id(7), path)
    assert "No data is lost" not in doubtful.do and "or a backup" in doubtful.do
    assert doubtful.run == advice.run != ""


def test_a_device_is_in_use_only_while_a_started_volume_serves_a_brick_on_it():
    own = device(1)
    volume = with_brick(VOLUME, "b1", device=own.id)
    pool = pool_with(replace(volume, state=model.VolumeState.STOPPED))
    space = devices.Space(brick="b1", volume="v", path="/b1", size=1, pool=1)
    pool.store(devices.space_key(own.id, "b1"), space)
    assert not misplaced.is_in_use(pool.view(), own)
    pool.store(model.volume_key("v"), volume)
    assert misplaced.is_in_use(pool.view(), own)
    report_brick(pool, 1, "BRICK_OFFLINE")
    assert not misplaced.is_in_use(pool.view(), own)


def test_a_refill_is_advised_only_for_a_directory_that_no_other_brick_misses():
    def advised(volume: model.Volume = VOLUME) -> str:
        return misplaced.advice_for(pool.view().glance, volume, brick(2)).run

    pool = pool_with()
    assert advised() == ""
    find_stamp(pool, 2, owner="b1")
    assert advised().endswith("node2:/b2 refill")
    assert advised(shaped("distribute")) == ""
    report_brick(pool, 1, "BRICK_OFFLINE")
    assert "adopt-brick v node1:/b1 node2:/b2" in advised()


def test_the_place_of_another_volumes_brick_is_not_offered_for_adoption():
    pool = pool_with()
    report_brick(pool, 1, "BRICK_OFFLINE")
    find_stray(pool, 7, "/found", "b1")
    pool.store(model.brick_key(peer_id(7), "/found"), model.BrickClaim(volume="other", brick="x"))
    hint = hint_of_refusal(pool)
    assert "Mount that disk" in hint and "adopt-brick" not in hint


def test_a_stamp_that_was_seen_before_a_refill_is_no_obstacle():
    volume = with_brick(VOLUME, "b2", epoch=1)
    pool = pool_with(volume)
    report_brick(pool, 1, "BRICK_OFFLINE")
    find_stamp(pool, 2, owner="b1")
    assert hint_of_refusal(pool, volume) == ""
