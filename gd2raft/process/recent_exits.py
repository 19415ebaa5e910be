"""Remembers which processes have just exited, because two processes can write to one log.

A shared process keeps the log of the brick that started it. If that brick later runs in another
process, both write to the same file, and the lines do not say who wrote them.
"""

import math
import time

KEPT_S = 60.0


class RecentExits:
    def __init__(self) -> None:
        self._times: dict[tuple[str, int], float] = {}

    def add(self, log_file: str, pid: int) -> None:
        now = time.monotonic()
        self._times = {key: at for key, at in self._times.items() if now - at < KEPT_S}
        self._times[log_file, pid] = now

    def since_another_s(self, log_file: str, pid: int) -> float:
        """Return the time since another process with this log exited, or infinity."""
        times = (at for (log, other), at in self._times.items() if log == log_file and other != pid)
        return time.monotonic() - max(times, default=-math.inf)
