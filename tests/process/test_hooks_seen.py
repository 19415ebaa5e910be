"""New hook scripts are detected at run time, even without kernel notifications.

Unchanged directories are not scanned.
"""

import asyncio
import os
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from waiting import until

from gd2raft.gluster import hooks

pytestmark = pytest.mark.fast
DEADLINE_S = 10.0


def test_without_kernel_notifications_a_script_is_detected_by_directory_timestamps(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    looked_into: list[str] = []
    times_read: list[object] = []
    never: Any = None

    def listed(directory: str, directories: list[str]) -> list[str]:
        looked_into.append(directory)
        return listed_really(directory, directories)

    def times(hook_scripts: hooks.Hooks) -> dict[str, int] | None:
        times_read.append(found := times_really(hook_scripts))
        return found

    listed_really, times_really = hooks._listed, hooks.Hooks._times
    monkeypatch.setattr(hooks, "_listed", listed)
    monkeypatch.setattr(hooks.Hooks, "_times", times)
    monkeypatch.setattr(hooks.DirectoryWatch, "watch", lambda watch, directories: False)
    monkeypatch.setattr(hooks, "LOOK_EVERY_S", 0.01)
    directory = tmp_path / "hooks"
    post = directory / "1" / "start" / "post"
    post.mkdir(parents=True)
    for path in (tmp_path, directory, directory / "1", directory / "1" / "start", post):
        os.utime(path, (time.time() - 60, time.time() - 60))

    async def scenario() -> None:
        changes: list[tuple[str, ...]] = []
        hook_scripts = hooks.Hooks(
            directory=directory,
            state=tmp_path,
            membership=never,
            on_change=lambda: changes.append(hook_scripts.names),
        )
        hook_scripts.start()
        try:
            await until(lambda: len(times_read) > 2)
            looks = len(looked_into)
            await until(lambda: len(times_read) > 8)
            assert len(looked_into) == looks, "unchanged directories were read"
            (post / "S10new").write_text("")
            await until(lambda: changes == [("start/post",)])
            (post / "S10new").unlink()
            await until(lambda: changes == [("start/post",), ()])
        finally:
            await hook_scripts.close()

    asyncio.run(scenario())


def test_a_running_script_reads_complete_files_while_they_are_rewritten_for_the_next_script(
    tmp_path: Path,
) -> None:
    def texts(number: int) -> dict[str, str]:
        return {"info": f"{number}\n" * 1000, f"bricks/{number % 2}": "a brick"}

    hooks.write_files(tmp_path / "v", texts(0))
    with ThreadPoolExecutor(1) as beside:
        written = beside.submit(
            lambda: [hooks.write_files(tmp_path / "v", texts(number)) for number in range(300)]
        )
        while not written.done():
            lines = (tmp_path / "v" / "info").read_text().splitlines()
            assert len(lines) == 1000 and len(set(lines)) == 1
        written.result()
    assert sorted(str(p.relative_to(tmp_path)) for p in tmp_path.rglob("*")) == [
        "v",
        "v/bricks",
        "v/bricks/1",
        "v/info",
    ]
    hooks.write_files(tmp_path / "v", {})
    assert not (tmp_path / "v").exists()
