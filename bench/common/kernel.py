"""Reads CPU time and memory from the kernel, and checks whether more processes would fit.

This file must not know what is measured.
"""

from __future__ import annotations

import contextlib
import os
import socket
import struct
from collections import Counter
from collections.abc import Iterable
from pathlib import Path

ESTABLISHED, LISTENING = "01", "0A"
"""States of a socket in /proc/net/tcp."""


def available_mib() -> float:
    """Return the memory that is still available on this machine."""
    lines = Path("/proc/meminfo").read_text().splitlines()
    return int(next(line.split()[1] for line in lines if line.startswith("MemAvailable"))) / 1024


def why_no_room(who: str, needed_mib: float, needed_pids: int, hint: str = "") -> str | None:
    """Return a one-line reason not to start this much here. `hint` is the advice for low memory."""
    available = available_mib()
    if needed_mib > 0.9 * available:
        return f"{who} need about {needed_mib / 1024:.1f} GiB of memory, {available / 1024:.1f} are free{hint}"
    pids = int(Path("/proc/sys/kernel/pid_max").read_text()) - sum(
        entry.isdigit() for entry in os.listdir("/proc")
    )
    if needed_pids > pids:
        return f"{who} need about {needed_pids} process ids, {pids} are free (kernel.pid_max)"
    return None


def accepted(port: int) -> Counter[str]:
    """Count the open IPv4 connections to this port, by local address."""
    return Counter(address for address, of_port in tcp_sockets(ESTABLISHED) if of_port == port)


def tcp_sockets(state: str, pid: int | str = "self") -> list[tuple[str, int]]:
    """List the local address and port of each IPv4 socket in this state, in a process's network."""
    return own_ends(Path(f"/proc/{pid}/net/tcp").read_text(), state)


def own_ends(table: str, state: str) -> list[tuple[str, int]]:
    """Parse /proc/net/tcp, which may repeat a socket while others open and close."""
    rows = [line.split() for line in table.splitlines()[1:]]
    own = [ends[0].split(":") for ends in {(row[1], row[2]) for row in rows if row[3] == state}]
    return [
        (socket.inet_ntoa(struct.pack("=I", int(address, 16))), int(port, 16))
        for address, port in own
    ]


def cpu_s(pids: Iterable[int]) -> float:
    """Return the CPU time of these processes, ignoring those that have exited.

    It is precise to the nanosecond, because jiffies undercount short turns.
    """
    return scheduled_s(pids)[0]


def scheduled_s(pids: Iterable[int]) -> tuple[float, float]:
    """Return how long these processes have run, and how long they have waited in a run queue."""
    ran = waited = 0
    for pid in pids:
        with contextlib.suppress(OSError):
            for task in Path(f"/proc/{pid}/task").iterdir():
                fields = (task / "schedstat").read_text().split()
                ran, waited = ran + int(fields[0]), waited + int(fields[1])
    return ran / 1e9, waited / 1e9


def pss_mib(pids: Iterable[int]) -> list[float]:
    """Return the proportional memory of each process, leaving out those that have exited."""
    found = []
    for pid in pids:
        with contextlib.suppress(OSError):
            lines = Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines()
            found.append(
                int(next(line.split()[1] for line in lines if line.startswith("Pss:"))) / 1024
            )
    return found
