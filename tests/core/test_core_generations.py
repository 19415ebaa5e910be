"""Brick generations distinguish a rollback from a crash, however the brick continues afterwards."""

from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.restored_bricks import generations
from gd2raft.core.restored_bricks.generations import Generation, Memory, Stamp
from gd2raft.core.volumes.brick_layout import STAMP
from gd2raft.gluster.restored_bricks import stamp_file

pytestmark = pytest.mark.fast

BRICK = model.Brick(id="a", peer_id="1", path="/a", index=0)
RESTARTS = st.lists(st.booleans(), max_size=12)


def history(stamp: Stamp, restarts: list[bool], name: str) -> list[Stamp]:
    """Return the stamps of a brick that starts, and then restarts or continues at each step."""
    stamps = []
    for step, restart in enumerate([True, *restarts]):
        stamp = stamp.started(f"{name}{step}", 0) if restart else stamp
        stamps.append(stamp := stamp.advanced(at=stamp.own.at + 1, source=False, port=0))
    return stamps


@given(RESTARTS, RESTARTS, st.data())
def test_a_brick_has_exactly_the_generations_up_to_its_backup(before, after, data) -> None:
    original = history(Stamp(brick="a"), before, "old")
    backup = data.draw(st.integers(0, len(original) - 1))
    for stamp in (original[backup], *history(original[backup], after, "new")):
        included = [stamp.includes(each.own) for each in original]
        assert included == [number <= backup for number in range(len(original))]


def test_a_witness_that_missed_more_restarts_than_are_kept_raises_no_alarm() -> None:
    stamps = history(Stamp(brick="a"), [True] * 2 * generations.RUNS_KEPT, "run")
    assert all(stamps[-1].includes(each.own) for each in stamps)


def test_only_a_command_lets_a_brick_start_again_without_its_history() -> None:
    old, new = history(Stamp(brick="a"), [False], "run")

    def accepted(brick: model.Brick, found: Stamp | None, empty: bool = False) -> bool:
        return generations.valid_stamp(brick, found, empty=empty).includes(new.own)

    assert not accepted(BRICK, None) and not accepted(BRICK, None, empty=True)
    assert accepted(generations.emptied(BRICK), None, empty=True)
    assert not accepted(generations.emptied(BRICK), None)
    assert not accepted(generations.emptied(BRICK), old)
    assert accepted(generations.rewritten(BRICK), old)


def test_a_brick_is_left_behind_only_until_it_is_emptied() -> None:
    left = generations.left_behind(BRICK)
    assert generations.is_left_behind(left)
    assert not generations.is_left_behind(generations.emptied(left))
    assert not generations.is_left_behind(replace(generations.rewritten(BRICK), reset=True))


@pytest.mark.parametrize(
    ("proof", "redundant", "heard", "held"),
    [
        ("witnessed", True, True, True),
        ("witnessed", False, True, False),
        ("last", True, False, True),
        ("last", True, True, False),
        ("last", False, False, False),
        ("lost", True, False, False),
    ],
)
def test_a_brick_is_held_only_if_another_copy_may_be_newer(proof, redundant, heard, held) -> None:
    old, new = history(Stamp(brick="a"), [False], "run")
    memory = Memory(**{proof: new.own})
    assert generations.rollback_of(old, memory, redundant=redundant, heard=heard).held is held
    assert generations.rollback_of(new, memory, redundant=redundant, heard=heard) is None


def test_a_torn_write_leaves_the_previous_stamp(tmp_path: Path) -> None:
    (tmp_path / ".glusterfs").mkdir()
    path, stamps = tmp_path / STAMP, history(Stamp(brick="a"), [False, True, False], "run")
    stamp_file.write(str(tmp_path), stamps[0])
    for previous, stamp in zip(stamps, stamps[1:], strict=False):  # noqa: RUF007
        before = path.read_bytes()
        stamp_file.write(str(tmp_path), stamp)
        after = path.read_bytes()
        changed = [at for at in range(len(after)) if before[at] != after[at]]
        for cut in changed:
            path.write_bytes(after[:cut] + before[cut:])
            assert stamp_file.latest(path)[1] == previous
        path.write_bytes(after)
        assert stamp_file.latest(path)[1] == stamp


def test_the_stamp_of_the_widest_disperse_set_fits(tmp_path: Path) -> None:
    (tmp_path / ".glusterfs").mkdir()
    big = Generation(epoch=999, run="f" * 12, number=10**10, at=2e9 + 0.1, source=True, port=60999)
    runs = (("f" * 12, 10**10),) * generations.RUNS_KEPT
    stamp = Stamp(brick="a" * 36, own=big, runs=runs, seen={f"{n:036}": big for n in range(30)})
    stamp_file.write(str(tmp_path), stamp)
    assert stamp_file.latest(tmp_path / STAMP)[1] == stamp


@given(RESTARTS, RESTARTS, st.data())
def test_an_extended_stamp_has_the_proven_generation_and_no_later_one(before, after, data) -> None:
    original = history(Stamp(brick="a"), before, "old")
    backup = data.draw(st.integers(0, len(original) - 1))
    proven = data.draw(st.integers(backup, len(original) - 1))
    extended = original[backup].extended_to(original[proven].own)
    for stamp in (extended, *history(extended, after, "new")):
        assert stamp.includes(original[proven].own) and stamp.includes(original[backup].own)
        assert not any(stamp.includes(each.own) for each in original[proven + 1 :])


@given(RESTARTS, RESTARTS, st.data())
def test_a_brick_that_ran_alone_is_extended_to_what_each_witness_knows(before, alone, data) -> None:
    original = history(Stamp(brick="a"), before, "old")
    since_backup = history(data.draw(st.sampled_from(original)), alone, "alone")
    stamp = since_backup[-1]
    remembered = data.draw(st.lists(st.sampled_from(original), max_size=3))
    for each in remembered:
        stamp = stamp.extended_to(each.own)
    assert all(stamp.includes(each.own) for each in (*remembered, *since_backup))
