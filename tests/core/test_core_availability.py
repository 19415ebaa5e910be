"""The availability model: which bricks a volume can spare, and why not."""

import pytest

from gd2raft.core import model
from gd2raft.core.copies.availability import Copy, Level, Reason, level, shortages
from gd2raft.core.copies.heal_sources import Marks, stale_bricks

STATES = {"C": Copy.COMPLETE, "J": Copy.JOINING, "S": Copy.STALE, "O": Copy.OFFLINE}


def volume_of(kind: str, **options: str) -> model.Volume:
    count = {"distribute": 1, "replica2": 2, "disperse": 6}.get(kind, 3)
    bricks = tuple(
        model.Brick(
            id=str(n),
            peer_id=f"p{n}",
            path="/b",
            index=n,
            type=model.BrickType.ARBITER if (kind, n) == ("arbiter", 2) else model.BrickType.BRICK,
        )
        for n in range(count)
    )
    if kind == "disperse":
        subvol = model.Subvolume(
            type=model.SubvolumeType.DISPERSE, bricks=bricks, disperse_count=6, redundancy_count=2
        )
    elif kind == "distribute":
        subvol = model.Subvolume(type=model.SubvolumeType.DISTRIBUTE, bricks=bricks)
    else:
        subvol = model.Subvolume(type=model.SubvolumeType.REPLICATE, bricks=bricks)
    return model.Volume(
        id="i",
        name="v",
        state=model.VolumeState.STARTED,
        username="u",
        password="p",
        subvols=(subvol,),
        options={f"cluster.quorum-{name}": value for name, value in options.items()},
    )


def copies_of(letters: str) -> dict[str, Copy]:
    return {str(n): STATES.get(letter, Copy.UNKNOWN) for n, letter in enumerate(letters)}


@pytest.mark.parametrize(
    ("kind", "states", "leaving", "reason"),
    [
        ("replica3", "CCC", "0", None),
        ("replica3", "SCC", "0", None),
        ("replica3", "OOC", "0", None),
        ("replica3", "CCC", "01", Reason.NO_REDUNDANCY),
        ("replica3", "COC", "0", Reason.CLIENT_QUORUM),
        ("replica3", "COC", "01", Reason.CLIENT_QUORUM),
        ("replica3", "C?C", "0", Reason.UNKNOWN),
        ("replica3", "CSC", "0", Reason.HEAL_PENDING),
        ("replica3", "CSS", "0", Reason.HEAL_SOURCE),
        ("replica3", "CJC", "0", Reason.RECONNECTING),
        ("arbiter", "CSC", "0", Reason.HEAL_SOURCE),
        ("arbiter", "CCS", "0", Reason.HEAL_PENDING),
        ("replica2", "CC", "0", None),
        ("replica2", "CS", "0", Reason.HEAL_SOURCE),
        ("replica2", "CO", "0", Reason.CLIENT_QUORUM),
        ("disperse", "CSCCCC", "0", None),
        ("disperse", "COOCCC", "0", Reason.DISPERSE_REDUNDANCY),
        ("disperse", "COSCCC", "0", Reason.HEAL_SOURCE),
        ("disperse", "CCCCCC", "012", Reason.NO_REDUNDANCY),
        ("distribute", "C", "0", Reason.NO_REDUNDANCY),
    ],
)
def test_a_subvolume_spares_bricks_only_if_enough_complete_ones_remain(
    kind: str, states: str, leaving: str, reason: Reason | None
) -> None:
    found = shortages(volume_of(kind), copies_of(states), set(leaving))
    assert [shortage.reason for shortage in found] == ([reason] if reason else [])


def test_the_quorum_options_decide_which_of_two_replicas_can_be_spared() -> None:
    auto, fixed = volume_of("replica2", type="auto"), volume_of("replica2", type="fixed", count="2")
    assert not list(shortages(auto, {}, {"1"}))
    assert [s.reason for s in shortages(auto, {}, {"0"})] == [Reason.NO_REDUNDANCY]
    assert [s.reason for s in shortages(fixed, {}, {"1"})] == [Reason.NO_REDUNDANCY]


def test_a_volume_with_a_missing_or_stale_copy_is_degraded() -> None:
    levels = [level(volume_of("replica3"), copies_of(s)) for s in ("CCC", "CSC", "C??", "COO")]
    assert levels == [Level.HEALTHY, Level.DEGRADED, Level.DEGRADED, Level.UNAVAILABLE]


def test_a_fragment_is_stale_if_it_stays_behind_but_not_while_a_write_is_in_flight() -> None:
    (subvol,) = volume_of("disperse").subvols
    before = {"0": Marks(versions={"f": (5, 1), "deleted": (1, 1)}), "1": Marks(), "2": Marks()}
    now = {
        "0": Marks(versions={"f": (7, 1)}),
        "1": Marks(versions={"f": (6, 1)}),
        "2": Marks(versions={"f": (4, 1)}),
    }
    assert stale_bricks(subvol, before, now) == {"2"}
