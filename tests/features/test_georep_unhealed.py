"""A passive worker remembers the oldest skipped change that still awaits self-heal."""

import sys
import uuid
from pathlib import Path
from types import SimpleNamespace

import pytest

from gd2raft.features.georep.programs import unhealed
from gd2raft.features.georep.programs.brick_files import Brick
from gd2raft.features.georep.programs.changelog_files import CHANGELOGS, day_of
from gd2raft.features.georep.programs.delivery import Found
from gd2raft.features.georep.programs.unhealed import HEAL_INDEX, Unhealed

pytestmark = pytest.mark.fast

EARLY, LATE = 1_700_000_010, 1_700_000_110
HEADER = "GlusterFS Changelog | version: v1.2 | encoding : 2\n"


def unhealed_writes(brick: Path, *moments: int) -> list[str]:
    """Record a write to a new file at each moment, and list the files for self-heal."""
    index = brick / CHANGELOGS / "htime" / f"HTIME.{moments[0] - 10}"
    for directory in (index.parent, brick / HEAL_INDEX, day_of(str(brick), moments[0])):
        directory.mkdir(parents=True)
    gfids = [str(uuid.uuid4()) for _ in moments]
    changelogs = [day_of(str(brick), moment) / f"CHANGELOG.{moment}" for moment in moments]
    for gfid, changelog in zip(gfids, changelogs, strict=True):
        changelog.write_text(f"{HEADER}D{gfid}\0")
        (brick / HEAL_INDEX / gfid).touch()
    index.write_text("".join(f"{changelog}\0" for changelog in changelogs))
    return gfids


@pytest.fixture
def brick(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Brick:
    monkeypatch.setattr(sys, "argv", ["gsyncd", "-c", str(tmp_path / "gsyncd.conf")])
    monkeypatch.setattr(Unhealed, "_directory_changes", lambda *_: [])  # These ask the secondary.
    return Brick(str(tmp_path / "b"))


def sent_by_new_worker(brick: Brick) -> list[str]:
    sent: list[str] = []
    Unhealed(brick, None).run(sent.extend)
    return sent


@pytest.mark.parametrize("is_first_healed", [False, True])
def test_a_second_skipped_period_adds_to_the_first_one_across_restarts(
    tmp_path: Path, brick: Brick, is_first_healed: bool
) -> None:
    gfids = unhealed_writes(tmp_path / "b", EARLY, LATE)
    Unhealed(brick, None).note_skipped(EARLY - 5, EARLY + 5)
    if is_first_healed:
        (tmp_path / "b" / HEAL_INDEX / gfids.pop(0)).unlink()
    Unhealed(brick, None).note_skipped(LATE - 5, LATE + 5)
    assert sent_by_new_worker(brick) == [f"D {gfid}" for gfid in gfids]
    assert not sent_by_new_worker(brick)


def test_a_change_that_is_healed_before_the_worker_becomes_active_is_not_sent(
    tmp_path: Path, brick: Brick
) -> None:
    first, second = unhealed_writes(tmp_path / "b", EARLY, LATE)
    Unhealed(brick, None).note_skipped(EARLY - 5, LATE + 5)
    (tmp_path / "b" / HEAL_INDEX / second).unlink()
    assert sent_by_new_worker(brick) == [f"D {first}"]


def test_a_period_that_could_not_be_read_in_time_is_kept(
    tmp_path: Path, brick: Brick, monkeypatch: pytest.MonkeyPatch
) -> None:
    healed, waiting = unhealed_writes(tmp_path / "b", EARLY, LATE)
    (tmp_path / "b" / HEAL_INDEX / healed).unlink()
    with monkeypatch.context() as patch:
        patch.setattr(unhealed, "ROUND_S", -1.0)
        Unhealed(brick, None).note_skipped(EARLY - 5, LATE + 5)
    assert sent_by_new_worker(brick) == [f"D {waiting}"]


def test_a_worker_that_fails_continues_after_the_last_batch_that_it_sent(
    tmp_path: Path, brick: Brick, monkeypatch: pytest.MonkeyPatch
) -> None:
    def send(records: list[str]) -> None:
        if f"D {gfids[1]}" in records:
            raise ConnectionError

    gfids = unhealed_writes(tmp_path / "b", EARLY, EARLY + 1, LATE)
    monkeypatch.setattr(unhealed, "BATCH_MAX", 1)
    Unhealed(brick, None).note_skipped(EARLY - 5, LATE + 5)
    with pytest.raises(ConnectionError):
        Unhealed(brick, None).run(send)
    assert sent_by_new_worker(brick) == [f"D {gfid}" for gfid in gfids[1:]]


@pytest.mark.parametrize("awaiting", ["the parent", "only the directory"])
@pytest.mark.parametrize("is_in_place", [False, True])
def test_directory_operations_are_repeated_only_if_the_secondary_may_lack_them(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, awaiting: str, is_in_place: bool
) -> None:
    parent, made, deleted = (str(uuid.uuid4()) for _ in range(3))
    records = [f"E {deleted} RMDIR {parent}/d", f"E {made} MKDIR 16877 0 0 {parent}/d"]
    changelog = (EARLY, [f"{record}\n".encode() for record in records])
    monkeypatch.setattr(sys, "argv", ["gsyncd", "-c", str(tmp_path / "gsyncd.conf")])
    monkeypatch.setattr(unhealed, "changelogs_between", lambda *_: [changelog])
    monkeypatch.setattr(unhealed, "corrections", lambda suspects, brick: [])
    (tmp_path / HEAL_INDEX).mkdir(parents=True)
    (tmp_path / HEAL_INDEX / (parent if awaiting == "the parent" else made)).touch()
    brick = SimpleNamespace(
        path=str(tmp_path),
        directory=lambda gfid: "/d" if gfid == made else "",
        names=lambda gfid: [f"{parent}/d"],
        entries=lambda gfid: [],
    )
    owner = made if is_in_place else deleted
    secondary = SimpleNamespace(look_up=lambda names: [Found(name, owner, True) for name in names])
    worker = Unhealed(brick, secondary)
    worker.note_skipped(EARLY - 5, EARLY + 5)
    sent: list[str] = []
    worker.run(sent.extend)
    assert sent == (records if awaiting == "the parent" and not is_in_place else [])
