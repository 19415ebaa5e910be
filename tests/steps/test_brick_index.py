"""A peer with many bricks neither lists nor examines all of them for a new one."""

import asyncio
from pathlib import Path
from unittest.mock import Mock

import msgspec
import pytest
from memory_store import MemoryStore

from gd2raft.core import model
from gd2raft.core.plan import Change, View, make_commit
from gd2raft.core.volumes.peer_bricks import NO_BRICKS
from gd2raft.steps import brick_paths
from gd2raft.store.state_watch import StateWatch

pytestmark = pytest.mark.fast

MANY = range(100)
CLAIM = model.BrickClaim(volume="v", brick="b")


@pytest.mark.parametrize(
    ("path", "overlaps"),
    [
        ("b/new", False),
        ("link/new", False),
        ("link/77", True),
        ("link/77/in", True),
        ("link", True),
    ],
)
def test_few_bricks_are_examined_and_even_a_missing_one_is_found_through_a_link(
    tmp_path: Path, path: str, overlaps: bool
) -> None:
    (tmp_path / "b").mkdir()
    (tmp_path / "link").symlink_to("b")
    bricks = NO_BRICKS.with_claims({f"{tmp_path}/b/{n}": CLAIM for n in MANY})
    suspects = list(brick_paths.suspects(f"{tmp_path}/{path}", bricks))
    assert len(suspects) < 5
    assert bool(brick_paths.overlapped(f"{tmp_path}/{path}", suspects)) == overlaps


def test_a_directory_with_contents_is_compared_with_every_brick(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    bricks = NO_BRICKS.with_claims({f"/b/{n}": CLAIM for n in MANY})
    assert set(brick_paths.suspects(str(tmp_path), bricks)) == {f"/b/{n}" for n in MANY}


def test_the_index_follows_every_change_without_a_listing() -> None:
    store = MemoryStore()
    reader = Mock(wraps=store)
    view = model.View(reader, changed_keys=StateWatch(store, Mock()).changed_keys)
    for claims, lists in (
        ({f"/b/{n}": CLAIM for n in MANY}, True),
        ({"/b/new": model.BrickClaim(volume="w", brick="b"), "/c/new": CLAIM}, False),
        ({"/b/3": model.BrickClaim(volume="v", brick="b", leaving=True)}, False),
        ({"/b/3": CLAIM}, False),
        ({"/b/new": CLAIM}, False),
        ({"/c/new": model.BrickClaim(volume="x", brick="b", alias="/a", leaving=True)}, False),
        ({"/c/new": None, "/b/3": None}, False),
    ):
        changes = [
            Change(model.brick_key("p", at), c and msgspec.to_builtins(c))
            for at, c in claims.items()
        ]
        asyncio.run(store.commit(make_commit(store, (), changes), timeout_s=5))
        reader.reset_mock()
        assert view.brick_index("p") == model.View(store).brick_index("p")
        grouped = {
            at: name for name, paths in view.brick_index("p").by_volume.items() for at in paths
        }
        assert grouped == {at: claim.volume for at, claim in view.brick_claims("p").items()}
        assert reader.list.called == lists


def test_a_plan_updates_the_index_without_a_listing_and_depends_only_on_its_guard() -> None:
    store, cache = MemoryStore(), {}
    reader, history = Mock(wraps=store), StateWatch(store, Mock())
    for paths in ([f"/b/{n}" for n in MANY], ["/b/new"]):
        changes = [Change(model.brick_key("p", at), msgspec.to_builtins(CLAIM)) for at in paths]
        asyncio.run(store.commit(make_commit(store, (), changes), timeout_s=5))
        reader.reset_mock()
        view = View(reader, cache, changed_keys=history.changed_keys)
        assert view.brick_index("p") == model.View(store).brick_index("p")
    assert not reader.list.called
    assert [each.key for each in view.expectations] == [model.guard_of(changes[0].key)]
