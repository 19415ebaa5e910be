"""Detects a brick process that is running but hung.

A brick rewrites a file on its disk at each health check, unless it is stopped or its file system is
frozen. Watching that file costs the brick nothing and adds nothing to its log. This does not detect
a brick in which only the threads that serve clients are stuck.
"""

from __future__ import annotations

import math
import os
from collections.abc import Mapping
from typing import NamedTuple

from gd2raft.observe.brick_disk import WatchedBrick

FILE = ".glusterfs/health_check"
OPTION, DEFAULT_S = "storage.health-check-interval", 30
MISSED = 3
MARGIN_S = 5.0


class Pulse(NamedTuple):
    """The state of a brick's health check file.

    `written_ns` is the file's mtime, or 0 if it has not been seen. It is only compared with earlier
    values, so clock changes do no harm. `due` is when the brick is considered hung unless the file
    changes first.
    """

    hangs: bool = False
    written_ns: int = 0
    due: float = math.inf
    options: Mapping[str, str] = {}


def pulse_of(brick: WatchedBrick, before: Pulse, now: float) -> Pulse:
    """Return the brick's new pulse. This blocks. A brick without health checks never hangs."""
    option = brick.options.get(OPTION, str(DEFAULT_S))
    every_s = int(option) if option.isdecimal() else 0
    if not brick.online or not every_s:
        return Pulse()
    try:
        written_ns = os.stat(f"{brick.path}/{FILE}").st_mtime_ns
    except OSError:
        return Pulse()
    if written_ns == before.written_ns and brick.options == before.options:
        return before._replace(hangs=True, due=math.inf) if now >= before.due else before
    # A brick restarts its interval when its options change.
    hangs = before.hangs and before.written_ns in (0, written_ns)
    return Pulse(hangs, written_ns, now + MISSED * every_s + MARGIN_S, brick.options)
