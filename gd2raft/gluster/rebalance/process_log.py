"""Determines from its log whether a rebalance process listed directories on a complete subvolume.

GlusterFS's rebalance lists each directory on only one subvolume: the one that connected first,
measured in whole seconds, with ties going to the first in the volume. If a process's connections
straddle a second boundary, it may list the most recently added subvolume.

Directories are only created there when they are looked up, so those that have not been used since
are missing. Their files are not moved, yet the process reports "completed" without failures.
glusterd does not notice this. The log shows when each subvolume connected. This module must not
depend on jobs or on who runs the process.
"""

import math
import re
from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path

BEFORE_BYTES, AFTER_BYTES = 1 << 18, 1 << 20
"""How much of the log is read around its size at the time when the process was first seen.

The process starts logging before that and connects within milliseconds.
"""
LATE_S = 0.05
"""On a busy machine, a connection may be counted this much later than it is logged."""
COARSE_S = 0.02
"""The clock used for counting may lag by this much, because time(2) ticks up to every 10 ms."""

STARTED = "Pid of current running process is {pid}\n"
CONNECTED = re.compile(
    r"^\[(?P<at>\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d+) \+0000\] .*-client-(?P<index>\d+): Connected, attached to remote volume",
    re.M,
)
CRAWLS = re.compile(
    r"^\[(?P<at>\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d+) \+0000\] .* gf_defrag_start_crawl using commit hash",
    re.M,
)


def part_of(path: str, at: int) -> str:
    """Return the part of the log around offset `at`, or "" if it cannot be read."""
    try:
        with Path(path).open("rb") as file:
            file.seek(max(0, at - BEFORE_BYTES))
            return file.read(BEFORE_BYTES + AFTER_BYTES).decode(errors="replace")
    except OSError:
        return ""


def lists_the_first_set(log: str, pid: int, sets: Sequence[Sequence[int]]) -> bool | None:
    """Return whether the process lists the first subvolume, or None if the log does not say.

    `sets` holds the brick indexes of each DHT subvolume, in the volume's order. A doubtful case,
    within a few milliseconds of a second boundary, returns False. A replicated subvolume is taken
    as connected when all its bricks are, or at the latest when the crawl began.

    >>> line = "[2026-01-01 00:00:{}.{} +0000] I [x] 0-v-client-{}: Connected, attached to remote volume [{{}}]\\n".format
    >>> log = "Pid of current running process is 7\\n{}{}[2026-01-01 00:00:02.9 +0000] I [x] 0-: gf_defrag_start_crawl using commit hash 1\\n"
    >>> lists_the_first_set(log.format(line("01", 5, 1), line("01", 6, 0)), 7, [[0], [1]])
    True
    >>> lists_the_first_set(log.format(line("01", 99, 1), line("02", "01", 0)), 7, [[0], [1]])
    False
    """
    started = log.rfind(STARTED.format(pid=pid))
    crawls = CRAWLS.search(log, max(started, 0))
    if started < 0 or crawls is None:
        return None
    found = {
        int(m["index"]): seconds(m["at"]) for m in CONNECTED.finditer(log, started, crawls.start())
    }
    first, *others = sets
    counted = (
        max(found[index] for index in first)
        if found.keys() >= set(first)
        else seconds(crawls["at"])
    )
    rivals = [
        max(times)
        for other in others
        if (times := [found[index] for index in other if index in found])
    ]
    return math.floor(counted + LATE_S) <= min(
        (math.floor(at - COARSE_S) for at in rivals), default=math.inf
    )


def seconds(at: str) -> float:
    """Convert a log timestamp to seconds since the epoch."""
    return datetime.fromisoformat(at).replace(tzinfo=UTC).timestamp()
