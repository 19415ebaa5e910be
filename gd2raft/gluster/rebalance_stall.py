"""Detects a rebalance process that hangs.

A migration can hang while it holds the lock on the file's name (observed when a client renamed
another file to that name). Clients and the other peers' processes then wait behind it forever.
Killing the process releases its locks. The caller does that.
"""

from __future__ import annotations

import re
import time

from gd2raft.gluster.rebalance_process import Run
from gd2raft.process import log_errors, procfs

PATIENCE_S = 60.0
IDLE_BYTES_MAX = 128 << 10
"""Status requests stay below this. A process that reads more is moving or listing files."""
_PROGRESS = re.compile(r"^\[([^]]+)\] I .*-dht: ", re.MULTILINE)
"""The process logs each directory and file that it works on."""


class StallWatch:
    """Watches the processes of one job. Call `is_stalled` every few seconds."""

    def __init__(self) -> None:
        self._pid, self._logged_at, self._read_bytes = 0, "", 0
        self._active_at = 0.0
        self._patience_s = PATIENCE_S

    def is_stalled(self, run: Run) -> bool:
        """Return whether the process has neither logged progress nor read data for too long."""
        times = _PROGRESS.findall(log_errors.tail_since(run.log, run.log_bytes))
        logged_at = times[-1] if times else self._logged_at
        now, read_bytes = time.monotonic(), procfs.bytes_read(run.pid)
        has_read = read_bytes is None or read_bytes > self._read_bytes + IDLE_BYTES_MAX
        if has_read or (run.pid, logged_at) != (self._pid, self._logged_at):
            self._pid, self._logged_at, self._read_bytes = run.pid, logged_at, read_bytes or 0
            self._active_at = now
        if now - self._active_at < self._patience_s:
            return False
        # A brick may only be slow to flush a huge file, so the next process gets more time.
        self._patience_s *= 2
        return True
