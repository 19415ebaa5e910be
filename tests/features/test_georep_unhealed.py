"""A passive worker remembers the oldest skipped change that still awaits self-heal."""

from __future__ import annotations

import sys
import uuid
from pathlib import Path

import pytest

from gd2raft.features.georep.programs.brick_files import Brick
from gd2raft.features.georep.programs.changelog_files import CHANGELOGS, day_of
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


@pytest.mark.parametrize("is_first_healed", [False, True])
def test_a_second_skipped_period_adds_to_the_first_one_across_restarts(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_first_healed: bool
) -> None:
    monkeypatch.setattr(sys, "argv", ["gsyncd", "-c", str(tmp_path / "gsyncd.conf")])
    brick = Brick(str(tmp_path / "b"))
    gfids = unhealed_writes(tmp_path / "b", EARLY, LATE)
    Unhealed(brick, None).note_skipped(EARLY - 5, EARLY + 5)
    if is_first_healed:
        (tmp_path / "b" / HEAL_INDEX / gfids.pop(0)).unlink()
    Unhealed(brick, None).note_skipped(LATE - 5, LATE + 5)

    sent: list[str] = []
    monkeypatch.setattr(Unhealed, "_directory_changes", lambda *_: [])  # These ask the secondary.
    Unhealed(brick, None).run(sent.extend)
    assert sent == [f"D {gfid}" for gfid in gfids]
