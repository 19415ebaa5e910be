"""Reads CPU time and memory from the kernel, and checks whether more processes would fit.

This file must not know what is measured.
"""

import contextlib
import os
import socket
import struct
import time
from collections import Counter
from collections.abc import Iterable
from pathlib import Path

ESTABLISHED, LISTENING = "01", "0A"
"""States of a socket in /proc/net/tcp."""


def available_mib() -> float:
    """Return the memory that is still available on this machine."""
    lines = Path("/proc/meminfo").read_text().splitlines()
    return int(next(line.split()[1] for line in lines if line.startswith("MemAvailable"))) / 1024


def why_no_room(who: str, needed_mib: float, needed_pids: int) -> str | None:
    """Return a one-line reason not to start this much here."""
    available = available_mib()
    if needed_mib > 0.9 * available:
        return f"{who} need about {needed_mib / 1024:.1f} GiB of memory, {available / 1024:.1f} are free"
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


def with_descendants(pids: Iterable[int]) -> set[int]:
    """Return these processes, their children, and so on."""
    found: set[int] = set()
    waiting = list(pids)
    while waiting:
        pid = waiting.pop()
        found.add(pid)
        with contextlib.suppress(OSError):  # The process may have exited.
            for task in Path(f"/proc/{pid}/task").iterdir():
                waiting.extend(map(int, (task / "children").read_text().split()))
    return found


def are_idle(pids: Iterable[int], window_s: float, cores_max: float) -> bool:
    """Watch these processes and their descendants, and return whether they stay idle."""
    roots = list(pids)
    before = with_descendants(roots)
    used_before_s = cpu_s(before)
    time.sleep(window_s)
    after = with_descendants(roots)
    return after == before and cpu_s(after) - used_before_s <= cores_max * window_s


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


def whole_cpu_s(pid: int) -> float:
    """Return a process's CPU time with that of its ended threads and children, or 0 if it is gone."""
    try:
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].split()
        own_s = time.clock_gettime(~pid << 3 | 2)  # See clock_getcpuclockid(3).
    except OSError:
        return 0.0
    return own_s + (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")


def threads(pid: int) -> int:
    return _status(f"/proc/{pid}", "Threads")


def anonymous_mib(pid: int) -> float:
    """Return a process's anonymous memory, which does not shrink with more processes as PSS does."""
    return _status(f"/proc/{pid}", "RssAnon") / 1024


def wakeups(pid: int) -> int:
    tasks = Path(f"/proc/{pid}/task").glob("*")
    return sum(_status(str(task), "voluntary_ctxt_switches") for task in tasks)


def _status(directory: str, name: str) -> int:
    with contextlib.suppress(OSError, IndexError):
        return int(Path(directory, "status").read_text().partition(f"\n{name}:")[2].split()[0])
    return 0


def sockets(pid: int) -> set[int]:
    """Return the inodes of a process's sockets."""
    found = set()
    for descriptor in Path(f"/proc/{pid}/fd").glob("*"):
        with contextlib.suppress(OSError):
            if (target := os.readlink(descriptor)).startswith("socket:["):
                found.add(int(target[8:-1]))
    return found


def established_inodes() -> set[int]:
    """Return the inodes of the open TCP connections."""
    tables = (Path("/proc/self/net", name) for name in ("tcp", "tcp6"))
    lines = (line for t in tables if t.exists() for line in t.read_text().splitlines()[1:])
    return {int(row[9]) for row in map(str.split, lines) if row[3] == ESTABLISHED}
