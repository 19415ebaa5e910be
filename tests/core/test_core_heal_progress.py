"""Which entries of a heal index count as stalled."""

from collections.abc import Callable

import pytest

from gd2raft.core.copies.heal_progress import PASSES_MAX, Listed, Progress, Reading, advance

pytestmark = pytest.mark.fast

IDLE, OPEN = Listed((0,)), Listed((0,), is_open=True)


def stalled(
    reading: Callable[[int], Reading], *, passed: bool = True, readings: int = 20
) -> list[str]:
    progress = Progress()
    for number in range(readings):
        progress = advance(progress, reading(number), passed=passed, sequential=True)
    return progress.stalled


def test_an_entry_is_stalled_only_after_enough_finished_passes() -> None:
    assert stalled(lambda n: Reading({"a": IDLE}), readings=PASSES_MAX + 1) == ["a"]
    assert stalled(lambda n: Reading({"a": IDLE}), readings=PASSES_MAX) == []
    assert stalled(lambda n: Reading({"a": IDLE}), passed=False) == []


def test_a_large_file_that_is_being_healed_explains_the_entries_behind_it() -> None:
    assert stalled(lambda n: Reading({"large": OPEN, "next": IDLE})) == []
    assert stalled(lambda n: Reading({"written": Listed((n,), is_open=True), "next": IDLE})) == []


def test_busy_files_are_not_stalled_and_do_not_hide_a_stalled_one() -> None:
    def busy(n: int) -> Reading:
        return Reading({"image": Listed((n,), True, missed=False), f"new{n}": IDLE, "a": IDLE})

    assert stalled(busy) == ["a"]


def test_nothing_is_stalled_while_other_entries_are_healed() -> None:
    assert stalled(lambda n: Reading({str(k): IDLE for k in range(n, 50)})) == []
    assert stalled(lambda n: Reading({"a": IDLE}, further=5000 - n)) == []


def test_an_entry_is_no_longer_stalled_once_self_heal_works_on_it() -> None:
    assert stalled(lambda n: Reading({"a": OPEN if n == 19 else IDLE})) == []


@pytest.mark.parametrize(
    ("file", "passed", "is_busy"),
    [
        (lambda n: OPEN._replace(changed_ns=n), True, True),
        (lambda n: Listed((n,), changed_ns=n), True, True),
        (lambda n: OPEN._replace(changed_ns=n), False, False),
        (lambda n: OPEN._replace(changed_ns=min(n, 18)), True, False),
        (lambda n: IDLE._replace(changed_ns=n), True, False),
    ],
    ids=["grows in shards", "written", "being healed", "paused", "touched by self-heal"],
)
def test_a_file_is_busy_if_it_outlasts_finished_passes_while_it_changes(file, passed, is_busy):
    progress = Progress()
    for number in range(20):
        progress = advance(progress, Reading({"a": file(number)}), passed=passed)
    assert progress.busy == (["a"] if is_busy else [])
