"""Detects a rebalance process that hangs.

A migration can hang while it holds the lock on the file's name (observed when a client renamed
another file to that name). Clients and the other peers' processes then wait behind it forever.
Killing the process releases its locks. The caller does that.

A migration also loops forever if a sparse file's last hole begins later on another replica, as it
can after self-heal. The replica that is being read has no more data, so the request goes to the
other one, which has some. The first one then calls that offset a hole, and the search starts again.
The loop does not occur while the process reads from the replica whose data ends last.
"""

import re
import time

from gd2raft.gluster.rebalance.process import Run
from gd2raft.process import log_errors, procfs

PATIENCE_S = 60.0
IDLE_BYTES_MAX = 128 << 10
"""Status requests stay below this. A process that reads more is moving or listing files."""
_PROGRESS = re.compile(r"^\[([^]]+)\] I (?!.*:gf_defrag_status_get\]).*-dht: ", re.MULTILINE)
"""The process logs each directory and file that it works on, but also each status request."""
_SEEKS = re.compile(
    r"_seek_cbk\] \S+-client-(\d+): .*errno=6\}.* repeated (\d+) .* and \[([^]]+)\]"
)
"""GlusterFS sums up a repeated message at least every two minutes."""
SEEKS_MAX = 500


class StallWatch:
    """Watches the processes of one job. Call `is_stalled` every few seconds."""

    def __init__(self) -> None:
        self._pid, self._logged_at, self._read_bytes = 0, "", 0
        self._active_at = self._progressed_at = 0.0
        self._patience_s = PATIENCE_S
        self.exhausted: set[int] = set()
        """The indices of the bricks on which the process keeps finding no more data."""

    def is_stalled(self, run: Run) -> bool:
        """Return whether the process has logged no progress for too long, and is idle or loops."""
        times = _PROGRESS.findall(text := log_errors.tail_since(run.log, run.log_bytes))
        logged_at = times[-1] if times else self._logged_at
        now, read_bytes = time.monotonic(), procfs.bytes_read(run.pid)
        has_read = read_bytes is None or read_bytes > self._read_bytes + IDLE_BYTES_MAX
        if has_logged := (run.pid, logged_at) != (self._pid, self._logged_at):
            self._progressed_at = now
        if has_read or has_logged:
            self._pid, self._logged_at, self._read_bytes = run.pid, logged_at, read_bytes or 0
            self._active_at = now
        seeks = [(int(brick), int(n)) for brick, n, at in _SEEKS.findall(text) if at > logged_at]
        self.exhausted = {brick for brick, _ in seeks}
        if sum(n for _, n in seeks) > SEEKS_MAX and now - self._progressed_at >= PATIENCE_S:
            self._progressed_at = now
            return True
        if now - self._active_at < self._patience_s:
            return False
        # A brick may only be slow to flush a huge file, so the next process gets more time.
        self._patience_s *= 2
        return True
