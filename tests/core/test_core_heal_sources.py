"""Whether brick a may leave the set a, b, c."""

import pytest

from gd2raft.core.copies.heal_sources import Found, Marks, fragments_behind, replicas_behind
from gd2raft.core.model import Brick, Subvolume, SubvolumeType

pytestmark = pytest.mark.fast

BRICKS = tuple(
    Brick(id=name, peer_id="p", path=f"/{name}", index=i) for i, name in enumerate("abc")
)


@pytest.mark.parametrize(
    ("found", "behind"),
    [
        ({"b": Marks()}, ""),
        ({"a": Marks()}, "bc"),
        ({"a": Marks(pending=["b"]), "b": Marks(), "c": Marks()}, ""),
        ({"a": Marks(lost=True), "b": Marks(pending=["a", "c"])}, ""),
        ({"a": Marks(pending=["b", "c"]), "b": Marks(), "c": Marks()}, "bc"),
        ({"a": Marks(pending=["b"]), "b": Marks(), "c": Marks(lost=True)}, "bc"),
    ],
)
def test_one_whole_replica_has_to_stay(found: Found, behind: str) -> None:
    subvol = Subvolume(type=SubvolumeType.REPLICATE, bricks=BRICKS, replica_count=3)
    assert [b.id for b in replicas_behind(subvol, ["a"], found)] == list(behind)


@pytest.mark.parametrize(
    ("found", "doubted", "behind"),
    [
        ({"b": Marks()}, "b", "bc"),
        ({"a": Marks(lost=True), "b": Marks(), "c": Marks()}, "bc", "bc"),
        ({"b": Marks(), "c": Marks()}, "b", ""),
        ({"a": Marks(), "b": Marks()}, "b", ""),
        ({"a": Marks(), "b": Marks(), "c": Marks()}, "abc", ""),
    ],
)
def test_a_replica_that_was_out_of_service_needs_a_witness(
    found: Found, doubted: str, behind: str
) -> None:
    subvol = Subvolume(type=SubvolumeType.REPLICATE, bricks=BRICKS, replica_count=3)
    assert [b.id for b in replicas_behind(subvol, ["a"], found, set(doubted))] == list(behind)


def versions(digits: str) -> Found:
    return {
        name: Marks(versions={} if digit == "-" else {"file": (int(digit), 0)})
        for name, digit in zip("abc", digits, strict=True)
    }


@pytest.mark.parametrize(
    ("before", "now", "behind"),
    [
        pytest.param("212", "434", "", id="a write in flight"),
        pytest.param("222", "---", "", id="deleted meanwhile"),
        pytest.param("122", "122", "", id="the stale one leaves"),
        pytest.param("212", "212", "b", id="another is stale"),
        pytest.param("2-2", "2-2", "b", id="another is empty"),
    ],
)
def test_enough_fragments_have_to_stay(before: str, now: str, behind: str) -> None:
    subvol = Subvolume(
        type=SubvolumeType.DISPERSE, bricks=BRICKS, disperse_count=3, redundancy_count=1
    )
    found = fragments_behind(subvol, ["a"], versions(before), versions(now))
    assert [b.id for b in found] == list(behind)
