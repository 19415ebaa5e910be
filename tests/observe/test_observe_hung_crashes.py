"""A crashed process is killed only once it is silent, and never while it writes a core file."""

import asyncio
import os
import signal
import socket
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace

import pytest

from gd2raft.observe.bricks import hung_crashes
from gd2raft.process import procfs
from gd2raft.process.command_line import CommandLine

pytestmark = pytest.mark.fast

FLOOD = "frame : type(0) op(0)\n"


@pytest.mark.parametrize(
    ("log", "state", "expected"),
    [
        (FLOOD, "silent", ["killed"]),
        (FLOOD, "silent in-handler", ["killed"]),
        (FLOOD, "silent dumping", []),
        (FLOOD, "in-handler", ["reported"]),
        (FLOOD, "", []),
        ("an ordinary line\n", "silent", []),
    ],
)
def test_the_log_alone_decides_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, log: str, state: str, expected: list[str]
) -> None:
    monkeypatch.chdir(tmp_path)  # The path of a socket must be short.
    monkeypatch.setattr(hung_crashes, "ANSWER_S", 0.01 if "silent" in state else 5.0)
    monkeypatch.setattr(procfs, "is_dumping_core", lambda _: "dumping" in state)
    earlier_run = "pending frames:\n"
    Path("log").write_text(earlier_run + log)
    line = CommandLine(log_file="log", socket="socket")
    done = []
    processes = SimpleNamespace(
        gluster_processes=lambda: {os.getpid(): (line, len(earlier_run))},
        kill_crashed=lambda _: done.append("killed"),
        report_crash=lambda *_: done.append("reported"),
    )

    async def watch() -> None:
        watcher = hung_crashes.HungCrashes(processes)
        for _ in range(hung_crashes.LOOKS):
            assert not done
            await watcher.look()

    # The mask gets a thread of its own, because the threads that the watch starts would inherit it.
    with ThreadPoolExecutor(1) as thread, socket.socket(socket.AF_UNIX) as listener:
        if "in-handler" in state:
            thread.submit(signal.pthread_sigmask, signal.SIG_BLOCK, [signal.SIGBUS]).result()
        listener.bind("socket")
        if "silent" in state:
            listener.listen()
        asyncio.run(watch())
    assert done == expected
