"""Health names the files that a refill has set aside, and `purge` keeps them while they are needed."""

from types import SimpleNamespace

import pytest
from msgspec.structs import replace
from pool_kit import Pool, host, peer_id
from shapes_kit import report_brick, shaped

from gd2raft.core import model
from gd2raft.core.copies import new_copies
from gd2raft.core.monitoring.bricks import old_files
from gd2raft.core.monitoring.bricks.codes import BRICK_LINKS_BROKEN
from gd2raft.core.plan import Refused
from gd2raft.core.restored_bricks import restored_copies
from gd2raft.core.restored_bricks.restored_copies import OldFiles, RestoredCopies
from gd2raft.daemon.controllers.restored_bricks.old_files import NoProof, RoomMaker

pytestmark = pytest.mark.fast


@pytest.fixture
def pool() -> Pool:
    pool = Pool(3)
    pool.store(model.volume_key("v"), shaped())
    return pool


def first_brick(pool: Pool) -> model.Brick:
    return next(iter(pool.view().volume("v").bricks()))


def test_the_old_files_of_an_unfinished_refill_stay_while_its_sources_are_offline(pool) -> None:
    brick = first_brick(pool)
    purge = {"volume": "v", "peerid": host(1), "path": brick.path}
    pool.online -= {peer_id(2), peer_id(3)}
    assert pool.plan("volume-reset-brick-purge", **purge).after
    pool.store(new_copies.FILLING + "v", new_copies.Filling(volume="v", bricks=(brick.index,)))
    with pytest.raises(Refused, match="may be the only ones left"):
        pool.plan("volume-reset-brick-purge", **purge)
    pool.online.add(peer_id(2))
    assert pool.plan("volume-reset-brick-purge", **purge).after


@pytest.mark.parametrize("position", [0, 1], ids=["the brick", "a source"])
def test_a_new_brick_is_complete_once_it_has_been_compared_unless_it_is_damaged(
    pool, position: int
) -> None:
    bricks = list(pool.view().volume("v").bricks())
    purge = {"volume": "v", "peerid": host(1), "path": bricks[0].path}
    indices = tuple(brick.index for brick in bricks)
    pool.store(new_copies.FILLING + "v", new_copies.Filling(volume="v", bricks=indices))
    with pytest.raises(Refused, match="may be the only ones left"):
        pool.plan("volume-reset-brick-purge", **purge)
    passed = replace(new_copies.comparison_of(pool.view(), "v", bricks[position]), walked=True)
    pool.store(new_copies.COMPARISONS + "v", new_copies.Comparisons(bricks=(passed,)))
    assert pool.plan("volume-reset-brick-purge", **purge).after
    report_brick(pool, position + 1, BRICK_LINKS_BROKEN.name)
    with pytest.raises(Refused, match="may be the only ones left"):
        pool.plan("volume-reset-brick-purge", **purge)


def test_a_new_brick_proves_old_files_equal_once_it_has_been_compared(pool) -> None:
    volume = pool.view().volume("v")
    own, *others = volume.bricks()
    indices = tuple(brick.index for brick in volume.bricks())
    pool.store(new_copies.FILLING + "v", new_copies.Filling(volume="v", bricks=indices))
    local = SimpleNamespace(volume=volume, brick=own, witnesses=others)
    maker = RoomMaker(SimpleNamespace(view=lambda: pool.view().glance), local, "/old")
    with pytest.raises(NoProof):
        maker._sources()
    passed = replace(new_copies.comparison_of(pool.view(), "v", others[0]), walked=True)
    pool.store(new_copies.COMPARISONS + "v", new_copies.Comparisons(bricks=(passed,)))
    assert [member.path for member in maker._sources()] == [others[0].path]


def test_old_files_are_a_notice_until_their_brick_is_full(pool) -> None:
    old = OldFiles(volume="v", files=2, size=1 << 20, examples=("1/a",))
    pool.store(
        restored_copies.key_of(peer_id(1)), RestoredCopies(old_files={first_brick(pool).id: old})
    )
    (found,) = old_files.find(pool.view().glance)
    assert found.code.name == "OLD_FILES" and "2 old files" in found.what and "'1/a'" in found.what
    report_brick(pool, 1, "BRICK_FULL", percent=99)
    (found,) = old_files.find(pool.view().glance)
    assert found.code.name == "OLD_FILES_FILL_BRICK" and found.run.endswith(" purge")
