"""The metrics that change even on an idle peer: peer RPC traffic, CPU time and memory.

They are read at every scrape, but on an idle peer only the heartbeat methods' counters advance. The
text is therefore a template that contains the other methods' values, and it is rebuilt when one of
those changes.
"""

from __future__ import annotations

import os
import resource
import time
import weakref
from time import process_time_ns

from gd2raft.core.monitoring.exposition import gauge, head, series
from gd2raft.rpc.traffic import Tally, Traffic

MEMORY_CPU_MS = 50
"""CPU time after which memory and descriptor usage are read again.

They do not grow while the daemon is idle, and reading /proc costs as much as the rest of a scrape.
"""
PAGE_BYTES = resource.getpagesize()
STARTED = time.time()
CPU = "gd2raft_process_cpu_seconds_total"
FAMILIES = (
    ("gd2raft_rpc_frames_total", "Messages between daemons.", "frames_in", "frames_out"),
    ("gd2raft_rpc_bytes_total", "Bytes of messages between daemons.", "bytes_in", "bytes_out"),
)


class Usage:
    def __init__(self, traffic: Traffic) -> None:
        self._traffic = traffic
        self._proc: ProcFiles | None = None
        self._memory = b""
        self._memory_due = 0
        self._template = b""
        self._frames: dict[str, tuple[int, int]] = {}  # Counts when the template was built.
        self._quiet_frames = -1  # The sum of the counts that are fixed in the template.
        self._busy: tuple[Tally, ...] = ()

    def text(self) -> bytes:
        cpu_ms = process_time_ns() // 1_000_000
        if cpu_ms >= self._memory_due:
            self._proc = self._proc or ProcFiles()
            self._memory = self._proc.text()
            self._memory_due = cpu_ms + MEMORY_CPU_MS
        frames: tuple[int, ...] = ()
        sizes: tuple[int, ...] = ()
        total = self._quiet_frames
        for tally in self._busy:
            total += tally.frames_in + tally.frames_out
            frames += tally.frames_in, tally.frames_out
            sizes += tally.bytes_in, tally.bytes_out
        if total != self._traffic.frames:
            self._make_template()
            return self.text()
        # Format digit by digit, because "%03d" is not on Python's fast path.
        rest = cpu_ms // 1000, cpu_ms // 100 % 10, cpu_ms // 10 % 10, cpu_ms % 10, self._memory
        return self._template % (frames + sizes + rest)

    def _make_template(self) -> None:
        """Rebuild the template, with placeholders for the methods used since the last rebuild."""
        methods = sorted(self._traffic.by_method.items())
        before = self._frames
        self._frames = {name: (tally.frames_in, tally.frames_out) for name, tally in methods}
        busy = {name for name, frames in before.items() if frames != self._frames[name]}
        lines = []
        for family, text, *of_directions in FAMILIES:
            lines.append(head(family, "counter", text))
            for name, tally in methods:
                for direction, field in zip(("in", "out"), of_directions, strict=True):
                    value = "%d" if name in busy else getattr(tally, field)
                    lines.append(f"{series(family, method=name, direction=direction)} {value}.0\n")
        lines += (
            head(CPU, "counter", "User and system CPU time in seconds."),
            f"{CPU} %d.%d%d%d\n%b",
        )
        self._template = "".join(lines).encode()
        self._busy = tuple(tally for name, tally in methods if name in busy)
        self._quiet_frames = self._traffic.frames - sum(sum(self._frames[name]) for name in busy)


def _memory_template() -> bytes:
    lines = [gauge("Start time in seconds since the epoch.", "Start, since the epoch.", STARTED)]
    for name, text in (
        ("gd2raft_process_virtual_memory_bytes", "Virtual memory."),
        ("gd2raft_process_resident_memory_bytes", "Resident memory."),
        ("gd2raft_process_open_fds", "Open file descriptors."),
        ("gd2raft_process_max_fds", "Limit of open file descriptors."),
    ):
        lines += head(name, "gauge", text), f"{name} %d.0\n"
    return "".join(lines).encode()


class ProcFiles:
    """Keeps the /proc files open, because opening them costs more than reading them."""

    def __init__(self) -> None:
        self._template = _memory_template()
        self._statm = self._open("/proc/self/statm")
        self._fds = self._open("/proc/self/fd")

    def _open(self, path: str) -> int:
        descriptor = os.open(path, os.O_RDONLY)
        weakref.finalize(self, os.close, descriptor)
        return descriptor

    def text(self) -> bytes:
        virtual, resident, _ = os.pread(self._statm, 200, 0).split(None, 2)
        # Since Linux 6.2, the directory's size is the number of open descriptors.
        fds = os.fstat(self._fds).st_size or len(os.listdir(self._fds))
        fds_max, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
        return self._template % (
            int(virtual) * PAGE_BYTES,
            int(resident) * PAGE_BYTES,
            fds,
            fds_max,
        )
