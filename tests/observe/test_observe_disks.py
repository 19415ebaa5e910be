"""What a peer sees of its bricks' disks."""

from __future__ import annotations

import os
from pathlib import Path
from types import SimpleNamespace

import pytest

from gd2raft.observe import disk_watch
from gd2raft.observe.disk_watch import INDEX, Disk, WatchedBrick, look_at


@pytest.mark.parametrize(("lists_writes", "heals"), [(False, "01110"), (True, "00100")])
def test_a_file_waits_to_be_healed_when_no_write_explains_it(
    tmp_path: Path, lists_writes: bool, heals: str
) -> None:
    brick, index = WatchedBrick(str(tmp_path), "v", {}, True, lists_writes), tmp_path / INDEX
    index.mkdir(parents=True)
    told, seen = "", Disk()
    for now, name in ((0, "a"), (0.3, "a"), (20, "a"), (21, "b"), (22, "xattrop-base")):
        (index / name).touch()
        seen = look_at(brick, seen, now)
        told += str(int(seen.heals))
        (index / name).unlink()
    assert told == heals


def test_a_disk_is_nearly_full_from_90_percent_until_it_has_space_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def used(share: float) -> None:
        free = round(1000 * (1 - share))
        disk = SimpleNamespace(f_blocks=1000, f_bfree=free, f_bavail=free)
        monkeypatch.setattr(
            disk_watch, "os", SimpleNamespace(statvfs=lambda _: disk, scandir=os.scandir)
        )

    told, seen, brick = [], Disk(), WatchedBrick(str(tmp_path), "v", {}, True, False)
    for share in (0.5, 0.89, 0.9, 0.89, 0.87, 0.89):
        used(share)
        seen = look_at(brick, seen, 0.0)
        told.append(seen.percent > 0)
    assert told == [False, False, True, True, False, False]
