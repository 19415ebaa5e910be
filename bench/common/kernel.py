"""What the kernel says of processes and of this machine: processor time, memory, and whether so
many processes have room.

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
    """What processes of this machine could still take."""
    lines = Path("/proc/meminfo").read_text().splitlines()
    return int(next(line.split()[1] for line in lines if line.startswith("MemAvailable"))) / 1024


def why_no_room(who: str, needed_mib: float, needed_pids: int, hint: str = "") -> str | None:
    """Why so much must not be started here, in one line for a person; `hint`: what may help when it
    is memory.
    """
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
    """Address -> how many connections to this port of it are open (IPv4)."""
    return Counter(address for address, of_port in tcp_sockets(ESTABLISHED) if of_port == port)


def tcp_sockets(state: str, pid: int | str = "self") -> list[tuple[str, int]]:
    """Own address and port of each that is in this state, in the network of a process (IPv4)."""
    return own_ends(Path(f"/proc/{pid}/net/tcp").read_text(), state)


def own_ends(table: str, state: str) -> list[tuple[str, int]]:
    """The same from the text of /proc/net/tcp, in which a socket may stand more than once: the
    kernel repeats some when others open and close.
    """
    rows = [line.split() for line in table.splitlines()[1:]]
    own = [ends[0].split(":") for ends in {(row[1], row[2]) for row in rows if row[3] == state}]
    return [
        (socket.inet_ntoa(struct.pack("=I", int(address, 16))), int(port, 16))
        for address, port in own
    ]


def cpu_s(pids: Iterable[int]) -> float:
    """Time on a core of these so far, precise to the nanosecond (jiffies undercount short turns).

    Those that have ended count nothing.
    """
    total = 0
    for pid in pids:
        with contextlib.suppress(OSError):
            for task in Path(f"/proc/{pid}/task").iterdir():
                total += int((task / "schedstat").read_text().split()[0])
    return total / 1e9


def pss_mib(pids: Iterable[int]) -> list[float]:
    """Of each: a page that several processes share counts in parts.

    Those that have ended are left out.
    """
    found = []
    for pid in pids:
        with contextlib.suppress(OSError):
            lines = Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines()
            found.append(
                int(next(line.split()[1] for line in lines if line.startswith("Pss:"))) / 1024
            )
    return found
