"""One run of `bench fleet`: every read and the usual commands, without and with a zone's outage."""

import compileall
import json
import statistics
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import NamedTuple

from bench.common import report
from bench.common.findings import Findings
from bench.crowd.crowd import Crowd
from bench.fleet import diffs, load, routes, zone_reads
from bench.fleet.pool import VOTERS, FleetPool
from bench.rig.rest import token
from bench.rig.waiting import NotDone
from gd2raft.daemon.monitoring.loop_stalls import VOTER_TICK_S, WINDOW_S
from gd2raft.daemon.monitoring.metrics import LONGEST_STALL

STALL_S_MAX, READ_S_MAX = 0.25, 2.0
HEALTHY, OUTAGE = "healthy", "a zone offline"
REPEATS = 5


class Timing(NamedTuple):
    """One read or command. `leader_cpu_s` includes the leader's other work during that time."""

    phase: str
    what: str
    seconds: float
    leader_cpu_s: float


class Measurement(Findings):
    def __init__(self, pool: FleetPool) -> None:
        super().__init__(name="fleet", simulated=True, peers=pool.size, diff_s={})
        self._pool = pool
        self.reads: list[Timing] = []
        self.zone_reads: list[Timing] = []
        self.commands: list[Timing] = []
        self._longest_stall_s = 0.0
        self._stalls_read_at = 0.0

    def run(self) -> None:
        pool = self._pool
        self.say("the fleet is stored")
        # Storing 40,000 records at once is no read, so its stalls may leave the metric's window.
        pool.crowd.until("the voters have settled", self._is_calm, every=2.0, seconds=2 * WINDOW_S)
        self._leader = pool.leader()
        first_term = pool.status(self._leader)["term"]
        self._use(HEALTHY)
        with load.writers(pool):
            pool.lose_zone()
            self.note(first_health_s=self._gd2_s("health"))
            self._use(OUTAGE)
            for word in ("health", "status"):
                times = [self._gd2_s(word) for _ in range(REPEATS)]
                self.note(**{f"{word}_s": statistics.median(times)})
        self._note_stalls()
        self.note(
            # The metric can miss the time from the start of a stall to the next tick.
            longest_stall_s=round(self._longest_stall_s + VOTER_TICK_S, 3),
            slowest_read_s=max(read.seconds for read in (*self.reads, *self.zone_reads)),
            elections=max(pool.status(n)["term"] for n in range(VOTERS)) - first_term,
            leader_memory_mib=round(_peak_memory_mib(pool.crowd.pids[self._leader])),
        )

    def time_diffs(self, kind: str) -> None:
        self.say(f"gd2 diff with {kind}")
        self.found["diff_s"][kind] = diffs.measure(self._pool, kind)

    def has_passed(self) -> bool:
        found = self.found
        is_quick = found["longest_stall_s"] <= STALL_S_MAX and found["slowest_read_s"] <= READ_S_MAX
        return bool(is_quick and not found["elections"])

    def _gd2_s(self, word: str) -> float:
        command = partial(load.run_gd2, self._pool, self._leader, [word])
        return self._timed(OUTAGE, f"gd2 {word}", command).seconds

    def _stall_s(self) -> float:
        return max(self._pool.metric(number, LONGEST_STALL) for number in range(VOTERS))

    def _is_calm(self) -> bool:
        self._stalls_read_at = self._stalls_read_at or time.monotonic()
        has_waited = time.monotonic() > self._stalls_read_at + WINDOW_S
        return has_waited or self._stall_s() + VOTER_TICK_S <= STALL_S_MAX

    def _note_stalls(self) -> None:
        self._stalls_read_at = time.monotonic()
        self._longest_stall_s = max(self._longest_stall_s, self._stall_s())

    def _use(self, phase: str) -> None:
        pool = self._pool
        self.say(f"{phase}: reads")
        self._note_stalls()
        document = json.loads(pool.download(self._leader, "/openapi.json"))
        for route, path in routes.reads(document, pool.fleet):
            timing = self._timed(phase, f"GET {path}", partial(self._read, route, path))
            if route not in routes.WATCHES:
                self.reads.append(timing)
        for read in zone_reads.READS:
            self.zone_reads.append(self._timed(phase, read.title, partial(self._read_zone, read)))
        self.say(f"{phase}: commands")
        together = partial(load.read_at_once, pool, self._leader)
        self.commands.append(
            self._timed(phase, f"{len(load.AT_ONCE)} large reads at once", together)
        )
        for words in load.usual_commands(pool, f"real{len(self.commands)}"):
            command = partial(load.run_gd2, pool, self._leader, words)
            name = " ".join(word for word in words if "/" not in word)
            self.commands.append(self._timed(phase, f"gd2 {name}", command))
        for words in load.stock_reads(pool):
            command = partial(load.run_gluster, pool, self._leader, words)
            self.commands.append(self._timed(phase, f"gluster {' '.join(words)}", command))

    def _timed(self, phase: str, what: str, action: Callable[[], None]) -> Timing:
        crowd = self._pool.crowd
        cpu_s = crowd.cpu_s([self._leader])
        began = time.monotonic()
        action()
        seconds = time.monotonic() - began
        cpu_s = crowd.cpu_s([self._leader]) - cpu_s
        if time.monotonic() > self._stalls_read_at + WINDOW_S / 4:
            self._note_stalls()
        if seconds > READ_S_MAX:
            self.say(f"{what} took {seconds:.1f} s, with {cpu_s:.1f} s of the leader's CPU time")
        return Timing(phase, what, round(seconds, 3), round(cpu_s, 3))

    def _read_zone(self, read: zone_reads.ZoneRead) -> None:
        body = self._pool.download(self._leader, read.path)
        if not read.is_complete(json.loads(body), self._pool.fleet):
            raise NotDone(f"GET {read.path} gave an incomplete answer: {body[:500]!r}")

    def _read(self, route: str, path: str) -> None:
        """Read a route. It may refuse, for example because the fleet has no snapshots."""
        signed = token(self._pool.crowd.secret(), "GET", path.partition("?")[0])
        with self._pool.connect(self._leader) as connection:
            connection.request("GET", path, headers={"Authorization": f"Bearer {signed}"})
            reply = connection.getresponse()
            body = b"" if route in routes.STREAMS else reply.read()
        is_broken = reply.status in (401, 403, 504) or b'"code":"internal"' in body[:1000]
        if is_broken and not route.startswith("/ui"):  # The dashboard's routes need a session.
            raise NotDone(f"GET {path} failed with {reply.status}: {body[:500]!r}")


def _peak_memory_mib(pid: int) -> float:
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("VmHWM:")) / 1024


def measure(peers: int, sources: Path | None = None) -> Measurement:
    """Measure the daemons of this checkout, or those of the unpacked `sources`."""
    for package in ("gd2raft", "cli", "volgen"):  # An installed `gd2` compiles nothing either.
        compileall.compile_dir((sources or report.ROOT) / package, quiet=1)
    with (
        tempfile.TemporaryDirectory(prefix="gd2-fleet-") as directory,
        Crowd(VOTERS, Path(directory) / "p", sources=sources) as crowd,
    ):
        pool = FleetPool(crowd, peers)
        measured = Measurement(pool)
        pool.form()
        if sources is None:
            measured.time_diffs(diffs.NEW)
        with pool.running():
            measured.run()
            if sources is None:
                measured.time_diffs(diffs.EXISTING)
    return measured
