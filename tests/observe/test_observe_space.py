"""The bricks of one file system share the call that checks their space after a write."""

import asyncio
import threading
from pathlib import Path

import pytest
from waiting import until

from gd2raft.observe.bricks import brick_disk, disk_watch
from gd2raft.observe.bricks.brick_disk import Disk, WatchedBrick
from gd2raft.tasks import cancel_tasks


@pytest.mark.parametrize("first_hangs", [False, True])
def test_a_brick_that_fills_up_alone_is_found_without_polling(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, first_hangs: bool
) -> None:
    first, second = paths = [str(tmp_path / name) for name in "ab"]
    answers, percents = threading.Event(), dict.fromkeys(paths, 0)

    def percent_if_full(path: str, before: Disk) -> tuple[int, bool]:
        if path == first:
            answers.wait()
        return percents[path], False

    for path in paths:
        Path(path, brick_disk.INDEX).mkdir(parents=True)
    for module in (brick_disk, disk_watch):
        monkeypatch.setattr(module, "percent_if_full", percent_if_full)
    for name, seconds in (("POLL_S", 3600), ("WRITTEN_S", 0), ("PAUSE_S", 0)):
        monkeypatch.setattr(disk_watch, name, seconds)

    async def scenario() -> None:
        watch = disk_watch.DiskWatch(lambda _: 0, lambda: asyncio.sleep(0, ()), lambda: None)
        watch.watch([WatchedBrick(path, "v", {}, True, False, frozenset()) for path in paths])
        running, write = asyncio.create_task(watch.run()), watch._written.set
        try:
            answers.set()
            await until(lambda: len(watch.disks) == 2)
            await until(lambda: write() or watch._neighbours == {first: paths}, "they share a call")
            if first_hangs:
                answers.clear()
            percents[second] = 95
            await until(lambda: write() or watch.disks[second].percent == 95, "it is full")
            assert watch.disks[first].percent == 0
        finally:
            answers.set()
            await cancel_tasks(running)

    asyncio.run(scenario())
