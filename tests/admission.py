"""A plugin of the workers: a real test begins when the cores have time for it, as a job of
`make --load-average` does.

Real tests mostly wait, so there are more workers than cores. But when all compute at once, each takes
longer, and its writers, pollers and heartbeats go on for as long: that costs up to twice the CPU
time, and daemons that starve call elections.
"""

from __future__ import annotations

import fcntl
import os
import time
from collections.abc import Generator
from pathlib import Path

import pytest

CORES = os.cpu_count() or 1
RUNNABLE_MAX = 2 * CORES
"""Threads, on average over LOOKS."""
LOOKS, LOOK_EVERY_S = 10, 0.03
WAIT_S_MAX = 30.0
NEVER_WAIT = 2 * CORES
"""So many workers, and the others not for ever: the load may be somebody else's."""
ADMITTED = pytest.StashKey[str]()


@pytest.hookimpl(wrapper=True, tryfirst=True)  # outside of the test's timeout
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """A group (conftest.py) waits once: its fixtures run meanwhile."""
    config, group = item.config, item.nodeid.rpartition("@")[2]
    spare = int(config.workerinput["workerid"].removeprefix("gw")) >= NEVER_WAIT
    if spare and item.get_closest_marker("real") and config.stash.get(ADMITTED, "") != group:
        wait_for_cores(Path(config.option.basetemp).parent)
        config.stash[ADMITTED] = group
    return (yield)


def wait_for_cores(queue: Path) -> None:
    """One worker at a time, so that each sees the load of the one before. `queue`: their folder."""
    deadline = time.monotonic() + WAIT_S_MAX
    descriptor = os.open(queue, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        while time.monotonic() < deadline and _runnable() > RUNNABLE_MAX:
            pass
    finally:
        os.close(descriptor)


def _runnable() -> float:
    """Without this thread. The load averages of the same file are of a minute and more."""
    seen = 0
    for _ in range(LOOKS):
        time.sleep(LOOK_EVERY_S)
        seen += int(Path("/proc/loadavg").read_text().split()[3].partition("/")[0]) - 1
    return seen / LOOKS
