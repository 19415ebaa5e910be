"""Whether a brick whose process is there still works.

A brick rewrites a file on its disk at each of its health checks. One that is stopped, or whose file
system is frozen, doesn't. Looking at that file costs the brick nothing and adds nothing to its log.
It doesn't show a brick of which only the threads that serve clients are stuck.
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
    """`written_ns`: the file's time, 0 when it was not seen yet; only ever compared with itself, so
    a clock that is set does no harm. `due`: when it hangs, unless that changes before.
    """

    hangs: bool = False
    written_ns: int = 0
    due: float = math.inf
    options: Mapping[str, str] = {}


def pulse_of(brick: WatchedBrick, before: Pulse, now: float) -> Pulse:
    """Blocks. Without health checks, or before its first one, a brick is taken to work."""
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
    # with new options a brick begins its interval anew
    hangs = before.hangs and before.written_ns in (0, written_ns)
    return Pulse(hangs, written_ns, now + MISSED * every_s + MARGIN_S, brick.options)
