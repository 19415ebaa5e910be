"""Whether a brick's list shows a restored pool that its volume's bricks have changed since."""

from typing import Any

import pytest
from msgspec.structs import replace
from pool_kit import Pool
from shapes_kit import replaced, shaped, with_brick

from gd2raft.core import model
from gd2raft.core.restored_bricks import brick_lists
from gd2raft.core.restored_bricks.brick_lists import BrickList, Discovery

pytestmark = pytest.mark.fast
EXPORTED = shaped()


def listing(volume: model.Volume, **fields: Any) -> BrickList:
    """Return the list that the former pool wrote just after the export."""
    plain = BrickList(volume=volume.id, pool="former", revision=51, at=10.0, subvols=volume.subvols)
    return replace(plain, **fields)


def restored(revision: int = 50) -> Pool:
    pool = Pool(7)
    pool.store(model.CLUSTER, model.Cluster(id="pool", restored_at=revision))
    return pool


@pytest.mark.parametrize(
    ("later", "difference"),
    [
        (replaced(EXPORTED), "it got node7:/b7 and it gave up node3:/b3"),
        (shaped(width=2), "it gave up node3:/b3"),
        (with_brick(EXPORTED, "b1", epoch=1), "a brick was reset, refilled or restored"),
        (with_brick(EXPORTED, "b1", reset=True), "a brick was reset, refilled or restored"),
    ],
)
def test_any_later_change_of_the_copies_is_news(later, difference):
    view = restored().view()
    found = listing(later, hosts={peer.id: peer.name for peer in view.peers()})
    assert brick_lists.is_news(view, EXPORTED, found)
    assert brick_lists.differences(view, EXPORTED, found) == difference


def test_other_lists_are_no_news():
    changed = listing(replaced(EXPORTED))
    assert not brick_lists.is_news(restored(0).view(), EXPORTED, changed)
    for found in (
        None,
        listing(EXPORTED),
        replace(changed, revision=50),
        replace(changed, pool="pool"),
        replace(changed, volume="a clone"),
    ):
        assert not brick_lists.is_news(restored().view(), EXPORTED, found), found


def test_only_a_later_list_with_other_bricks_adds_to_a_known_one():
    pool = restored()
    known = listing(replaced(EXPORTED), revision=60)
    pool.store(brick_lists.key_of(EXPORTED), Discovery(name="v", found=known, settled=True))

    def is_news(volume: model.Volume, **fields: Any) -> bool:
        return brick_lists.is_news(pool.view(), EXPORTED, listing(volume, **fields))

    assert is_news(EXPORTED, revision=61) and is_news(EXPORTED, pool="third", at=11.0)
    assert not is_news(EXPORTED, revision=60, at=11.0)
    assert not is_news(EXPORTED, pool="third", revision=61)
    assert not is_news(replaced(EXPORTED), revision=61)


def test_a_list_keeps_its_volume_offline_until_it_is_settled():
    pool = restored()
    assert brick_lists.unsettled(pool.view(), EXPORTED) is None
    found = listing(replaced(EXPORTED))
    for settled, expected in ((False, found), (True, None)):
        pool.store(brick_lists.key_of(EXPORTED), Discovery(name="v", found=found, settled=settled))
        assert brick_lists.unsettled(pool.view(), EXPORTED) == expected


def test_only_unlisted_bricks_that_were_claimed_after_the_export_are_the_pools_own():
    pool = Pool(7)
    revisions = []
    for brick in EXPORTED.bricks():
        pool.store(
            model.brick_key(brick.peer_id, brick.path), model.BrickClaim(volume="v", brick=brick.id)
        )
        revisions.append(pool.state.revision)
    pool.store(model.CLUSTER, model.Cluster(id="pool", restored_at=revisions[0]))
    pool.store(brick_lists.key_of(EXPORTED), Discovery(name="v", found=listing(shaped(width=2))))
    assert [b.id for b in brick_lists.changed_since_restore(pool.view(), EXPORTED)] == ["b3"]
    pool.store(brick_lists.key_of(EXPORTED), Discovery(name="v", found=listing(shaped(width=1))))
    pool.store(model.CLUSTER, model.Cluster(id="pool", restored_at=revisions[1]))
    assert [b.id for b in brick_lists.changed_since_restore(pool.view(), EXPORTED)] == ["b3"]


def test_a_list_names_its_pool_and_the_revision_of_its_volume():
    pool = restored()
    pool.store(model.volume_key("v"), EXPORTED)
    written = brick_lists.of_volume(pool.view(), EXPORTED, 1.0)
    assert (written.pool, written.revision) == ("pool", pool.state.revision)
