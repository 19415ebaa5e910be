"""The metrics that change even on an idle peer: peer RPC traffic, CPU time and memory."""

import os
import resource
import time
from collections.abc import Iterator
from pathlib import Path

from gd2raft.core.monitoring.exposition import gauge, head, sample
from gd2raft.rpc.traffic import Traffic

STARTED = time.time()
CPU = "gd2raft_process_cpu_seconds_total"
FAMILIES = (
    ("gd2raft_rpc_frames_total", "Messages between daemons.", "frames"),
    ("gd2raft_rpc_bytes_total", "Bytes of messages between daemons.", "bytes"),
)


def usage(traffic: Traffic) -> str:
    """Render the current values."""
    return "".join((*_of_rpc(traffic), *_of_process()))


def _of_rpc(traffic: Traffic) -> Iterator[str]:
    for family, text, unit in FAMILIES:
        yield head(family, "counter", text)
        for method, tally in sorted(traffic.by_method.items()):
            for direction in ("in", "out"):
                value = getattr(tally, f"{unit}_{direction}")
                yield sample(family, value, method=method, direction=direction)


def _of_process() -> Iterator[str]:
    yield head(CPU, "counter", "User and system CPU time in seconds.")
    yield sample(CPU, round(time.process_time(), 3))
    pages = Path("/proc/self/statm").read_text().split()
    virtual, resident = (int(count) * resource.getpagesize() for count in pages[:2])
    for name, text, value in (
        ("start_time_seconds", "Start time in seconds since the epoch.", STARTED),
        ("virtual_memory_bytes", "Virtual memory.", virtual),
        ("resident_memory_bytes", "Resident memory.", resident),
        ("open_fds", "Open file descriptors.", len(os.listdir("/proc/self/fd"))),
        ("max_fds", "Limit of open file descriptors.", _descriptor_limit()),
    ):
        yield gauge(f"gd2raft_process_{name}", text, value)


def _descriptor_limit() -> int:
    return resource.getrlimit(resource.RLIMIT_NOFILE)[0]
