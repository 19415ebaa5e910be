"""What the daemon counts besides its REST requests, for Prometheus: the log, the pool, bricks,
messages between daemons.

Numbers only, read when they are asked for. Labels are names from the code (methods of the RPC),
never of volumes or peers: a pool of a thousand peers must not make a thousand time series a peer.
"""

from __future__ import annotations

import os
import resource
import sys
import time
import weakref
from collections import Counter
from typing import NamedTuple

from gd2raft.core import model, mutes
from gd2raft.core.exposition import gauge, head, sample, series
from gd2raft.core.findings import ALWAYS_TOLD, CODES, ON_REQUEST, Seen, findings
from gd2raft.core.phases import Phase, Transaction
from gd2raft.peers.pool_membership import PoolMembership
from gd2raft.process import ProcessManager
from gd2raft.rpc.traffic import Tally, Traffic

MEMORY_S = 60.0
"""Memory and descriptors are read so often at most: /proc costs as much as the rest of a scrape."""
PAGE_BYTES = resource.getpagesize()
STARTED = time.time()
CPU = "gd2raft_process_cpu_seconds_total"
HEALTH = "gd2raft_health_findings"


class Number(NamedTuple):
    name: str
    text: str
    value: float


class DaemonMetrics:
    """Implements rest.metrics.OfDaemon."""

    def __init__(self, pool: PoolMembership, processes: ProcessManager, traffic: Traffic) -> None:
        self._pool = pool
        self._processes = processes
        self._traffic = traffic
        self._proc: ProcFiles | None = None
        self._memory = b""
        self._memory_due = 0.0
        self._template = b""
        self._methods = -1  # that the template has lines for
        self._tallies: list[Tally] = []
        self._fields: list[str] = []  # which of each tally

    def state(self) -> object:
        member, keys = self._pool.member, self._processes.keys()
        status = member.store.status()
        leads = status.role == "leader"
        running = keys and self._running(keys)
        # as member.online(), which would ask for the status again
        online = member.online_peers.online(time.monotonic(), leads=leads, members=member.members)
        return member, member.current, status, online, running, leads and self._muted()

    def _running(self, keys: list[str]) -> object:
        return [(s.key, s.online, s.restarts) for s in map(self._processes.status, keys)]

    def gauges(self) -> str:
        numbers = (*self._of_log(), *self._of_pool(), *self._of_processes())
        lines = [gauge(f"gd2raft_{name}", text, value) for name, text, value in numbers]
        return "".join([*lines, self._of_health()])

    def _muted(self) -> set[str]:
        return {mute.code for mute in mutes.holding(self._pool.view(), time.time())} - ALWAYS_TOLD

    def _of_health(self) -> str:
        """Only the leader's: a thousand peers would all say the same."""
        text = "Findings of `gd2 health` that aren't muted, by code. Only the leader says it."
        family = head(HEALTH, "gauge", text)
        if not self._pool.leads():
            return family
        status, view = self._pool.store.status(), self._pool.view()
        seen = Seen(
            quorum=status.quorum,
            leader=status.leader,
            voters=len(status.voters),
            online=self._pool.online(),
        )
        number = Counter(finding.code for finding in findings(view, seen))
        muted = self._muted()
        return family + "".join(
            sample(HEALTH, number[code.name], code=code.name, severity=code.severity.value)
            for code in CODES
            if code.name not in muted and code.name not in ON_REQUEST
        )

    def _of_log(self) -> list[Number]:
        status = self._pool.store.status()
        return [
            Number("leader", "1 while this peer leads.", status.role == "leader"),
            Number("voter", "1 while this peer votes.", self._pool.peer_id in status.voters),
            Number(
                "quorum",
                "1 while this peer knows a leader with a majority of the voters.",
                status.quorum,
            ),
            Number("term", "Term of the log.", status.term),
            Number("log_index", "Index of the last entry of this peer's log.", status.log_index),
            Number(
                "applied_index",
                "Index of the last entry that is in this peer's state.",
                status.applied,
            ),
            Number("disk_full", "1 while the disk of the log is full.", status.disk_full),
        ]

    def _of_pool(self) -> list[Number]:
        view = self._pool.view()
        found = [
            model.load(key, item.value, Transaction)
            for key, item in view.reader.list(model.TRANSACTIONS)
        ]
        left = sum(key.count("/") == 2 for key, _ in view.reader.list(model.LEFTOVERS))
        volumes = view.volumes()
        return [
            Number("peers", "Peers of the pool.", len(self._pool.member.members())),
            Number("peers_online", "Peers that are online.", len(self._pool.online())),
            Number("volumes", "Volumes of the pool.", len(volumes)),
            Number(
                "volumes_started",
                "Volumes that are started.",
                sum(v.state is model.VolumeState.STARTED for v in volumes),
            ),
            Number("transactions", "Commands that are under way.", len(found)),
            Number(
                "transactions_stuck",
                "Commands that could not be undone and hold locks.",
                sum(t.phase is Phase.STUCK for t in found),
            ),
            Number("undos_left", "Undos that peers still have to do.", left),
        ]

    def _of_processes(self) -> list[Number]:
        statuses = [self._processes.status(key) for key in self._processes.keys()]
        bricks = [s for s in statuses if s.key.startswith("/")]
        services = [s for s in statuses if not s.key.startswith("/")]
        return [
            Number("bricks", "Bricks that should run here, or still do.", len(bricks)),
            Number(
                "bricks_online", "Bricks of this peer that serve.", sum(s.online for s in bricks)
            ),
            Number(
                "services",
                "Services (self-heal and the like) that should run here, or still do.",
                len(services),
            ),
            Number("services_online", "Those of them that run.", sum(s.online for s in services)),
            Number(
                "restarts",
                "Unasked-for restarts of these processes since the daemon started.",
                sum(s.restarts for s in statuses),
            ),
        ]

    def counters(self) -> bytes:
        if (now := time.monotonic()) >= self._memory_due:
            self._proc = self._proc or ProcFiles()
            self._memory = self._proc.text()
            self._memory_due = now + MEMORY_S
        if (methods := len(self._traffic.by_method)) != self._methods:
            self._template = self._counters_template().encode() + b"%b"
            self._methods = methods
        cpu_ms = time.process_time_ns() // 1_000_000
        traffic = map(getattr, self._tallies, self._fields)
        return self._template % (*traffic, cpu_ms // 1000, cpu_ms % 1000, self._memory)

    def _counters_template(self) -> str:
        lines, self._tallies, self._fields = [], [], []
        for unit, text in (
            ("frames", "Messages between daemons."),
            ("bytes", "Bytes of messages between daemons."),
        ):
            name = f"gd2raft_rpc_{unit}_total"
            lines.append(head(name, "counter", text))
            for method, tally in sorted(self._traffic.by_method.items()):
                for direction in ("in", "out"):
                    lines.append(f"{series(name, method=method, direction=direction)} %d.0\n")
                    self._tallies.append(tally)
                    self._fields.append(sys.intern(f"{unit}_{direction}"))
        return "".join([*lines, head(CPU, "counter", "User and system time."), f"{CPU} %d.%03d\n"])


def _memory_template() -> bytes:
    lines = [gauge("gd2raft_process_start_time_seconds", "Start, since the epoch.", STARTED)]
    for name, text in (
        ("gd2raft_process_virtual_memory_bytes", "Virtual memory."),
        ("gd2raft_process_resident_memory_bytes", "Resident memory."),
        ("gd2raft_process_open_fds", "Open file descriptors."),
        ("gd2raft_process_max_fds", "Limit of open file descriptors."),
    ):
        lines += head(name, "gauge", text), f"{name} %d.0\n"
    return "".join(lines).encode()


class ProcFiles:
    """Kept open: finding them in /proc costs more than reading them."""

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
        # since Linux 6.2 the size of the folder is their number
        fds = os.fstat(self._fds).st_size or len(os.listdir(self._fds))
        fds_max, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
        return self._template % (
            int(virtual) * PAGE_BYTES,
            int(resident) * PAGE_BYTES,
            fds,
            fds_max,
        )
