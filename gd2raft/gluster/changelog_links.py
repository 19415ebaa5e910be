"""Keeps the changelogs that a brick is about to overwrite, by giving them a second name.

A brick closes its changelog whenever it loads a volfile, and names the file after the current
second. That replaces a changelog which it has closed earlier in the same second. Geo-replication
then reads the replaced one through its link (`changelog_files.overwritten`). The links are in the
directory of their day, so they are deleted together with that day's changelogs.
"""

import contextlib
import time
from pathlib import Path

from gd2raft.process.disk_calls import DISKS, Budget

DISK_S, CLOCK_TICK_S = 2.0, 0.01
IN_TURN = Budget("links to changelogs", 1)


async def make(brick: str) -> None:
    """Call this before the brick receives a volfile."""
    with contextlib.suppress(TimeoutError):
        await DISKS.run(brick, link_latest, brick, timeout_s=DISK_S, budget=IN_TURN)


def link_latest(brick: str) -> None:
    """Link the open changelog, and then the one of this second, so that no rollover hides either."""
    top, began = Path(brick, ".glusterfs/changelogs"), int(time.time() - CLOCK_TICK_S)
    _link(top / "CHANGELOG", top, began)
    for moment in {began, int(time.time())}:
        _link(top / _day(moment) / f"CHANGELOG.{moment}", top, moment)


def _link(changelog: Path, top: Path, moment: int) -> None:
    with contextlib.suppress(OSError):  # Geo-replication reports a changelog that is lost.
        if (status := changelog.stat()).st_nlink == 1:
            directory = top / _day(moment) / f"links.{moment // 60}"
            directory.mkdir(mode=0o700, parents=True, exist_ok=True)
            (directory / f"{moment}.{status.st_ino}").hardlink_to(changelog)


def _day(moment: int) -> str:
    return time.strftime("%Y/%m/%d", time.gmtime(moment))
