"""Self-heal guesses the source of a dirty file, so a repair guards the majority and verifies it."""

import os
from pathlib import Path

import pytest
from repair_kit import Volume, served

from gd2raft.brick import marks
from gd2raft.core.copies.entries import RANGE_BYTES
from gd2raft.core.volumes.brick_layout import DIRTY_INDEX, KEPT
from gd2raft.features.check import explanations
from gd2raft.features.check.scan import requests
from gd2raft.features.check.scan.reader import Reader

pytestmark = pytest.mark.root
GOOD, BAD = b"data", b"dat?"


@pytest.fixture
def volume(tmp_path, monkeypatch):
    yield from served(tmp_path, monkeypatch)


def outvote(volume: Volume, name: str, good=GOOD, bad=BAD, *, dirty: bool = False) -> None:
    """Give brick 2 other data than the others, and check the file."""
    volume.put("01", name, good)
    gfid = volume.put("2", name, bad)
    for brick in "012":
        if dirty:
            os.setxattr(volume.root / brick / name, marks.against("dirty"), b"\0\0\0\1" + bytes(8))
            (volume.root / brick / DIRTY_INDEX).mkdir(parents=True, exist_ok=True)
            (volume.root / brick / DIRTY_INDEX / gfid).touch()
    volume.plan(f"/{name}")


def overwrite(volume: Volume, name: str, data: bytes) -> None:
    for brick in "012":
        (volume.root / brick / name).write_bytes(data)


def test_a_dirty_file_is_marked_before_the_first_pass_of_self_heal(volume):
    outvote(volume, "a")
    outvote(volume, "z", GOOD * RANGE_BYTES, BAD * RANGE_BYTES, dirty=True)
    assert volume.repair_all() == []
    assert volume.copies("z") == [GOOD * RANGE_BYTES] * 3


def test_a_check_keeps_the_majority_only_where_self_heal_would_guess(volume):
    outvote(volume, "a", b"other")
    assert volume.changes == []
    outvote(volume, "z", dirty=True)
    assert (volume.kept("0"), volume.copies("z")) == ({GOOD}, [GOOD, GOOD, BAD])


def test_a_check_continues_if_it_cannot_keep_the_majority(volume):
    volume.put("012", "a")
    Path(volume.root / "0" / KEPT).touch()
    outvote(volume, "z", dirty=True)
    assert not volume.findings[0].site.majority.kept


@pytest.mark.parametrize(("dirty", "advice"), [(True, "kept v restore /f"), (False, "a backup")])
def test_a_repair_reports_that_the_outvoted_data_has_spread(volume, dirty, advice):
    outvote(volume, "f", dirty=dirty)
    overwrite(volume, "f", BAD)
    (left,) = volume.repair_all()
    assert (left.problem.detail, left.problem.repairable) == (explanations.OVERWRITTEN, False)
    assert advice in left.problem.plan and left.site.failed
    assert volume.ledger.run.progress.repaired == 0


def test_the_next_check_reports_spread_data_and_the_one_after_it_does_not(volume):
    outvote(volume, "f")
    overwrite(volume, "f", BAD)
    volume.findings = volume.check_earlier_problems()
    assert [each.problem.detail for each in volume.findings] == [explanations.OVERWRITTEN]
    assert volume.check_earlier_problems() == []


@pytest.mark.parametrize(("bad", "written"), [(BAD, b"new!"), (BAD, GOOD), (b"", b"")])
def test_what_a_client_has_written_since_is_not_taken_for_spread_data(volume, bad, written):
    outvote(volume, "f", bad=bad)
    overwrite(volume, "f", written)
    assert volume.repair_all() == []


def test_an_administrator_may_choose_the_outvoted_copy(volume):
    outvote(volume, "f")
    assert volume.repair_all(paths=("/f",), source=list(volume.record.bricks())[2].id) == []
    assert volume.copies("f") == [BAD] * 3


def test_a_check_keeps_every_range_that_differs(volume):
    same = bytes(RANGE_BYTES)
    first = GOOD.ljust(RANGE_BYTES, b"1")
    outvote(volume, "f", first + same + GOOD, BAD.ljust(RANGE_BYTES, b"1") + same + BAD, dirty=True)
    assert [change.offset for change in volume.changes] == [0, 2 * RANGE_BYTES]
    assert volume.findings[0].site.majority.kept


def test_ranges_that_self_heal_overwrites_meanwhile_do_not_count_as_kept(volume):
    def heal_first(request) -> None:
        if isinstance(request, requests.Change):
            overwrite(volume, "f", BAD)

    volume.before = heal_first
    outvote(volume, "f", dirty=True)
    assert not volume.findings[0].site.majority.kept


def test_a_file_that_a_client_has_deleted_is_not_taken_for_spread_data(volume):
    outvote(volume, "f")
    for file in list(volume.root.rglob("*")):
        if file.is_file() and file.read_bytes() in (GOOD, BAD):
            file.unlink()
    assert volume.check_earlier_problems() == []


@pytest.mark.parametrize(("free_ranges", "kept"), [(10, {GOOD}), (9, set())])
def test_a_check_leaves_most_of_the_free_space_to_the_clients(
    volume, monkeypatch, free_ranges, kept
):
    monkeypatch.setattr(Reader, "_free", lambda _: free_ranges * RANGE_BYTES)
    outvote(volume, "f", dirty=True)
    assert volume.kept("0") | volume.kept("1") == kept
