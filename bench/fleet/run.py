"""`bench fleet`: check that no read and no periodic task blocks the voters of a large pool.

Three voters are real daemons with default timeouts and ordinary priority. The other peers are
SIMULATED (bench/peers/stand_ins.py), and so are their devices and bricks.

With --operate, it runs an administrator's jobs on a smaller pool in which everything is real.
"""

import argparse
import json
import logging
import os
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import NamedTuple

import structlog

from bench.common import arguments, report
from bench.common.findings import Findings
from bench.crowd.crowd import Crowd
from bench.fleet import load, routes, zone_reads
from bench.fleet.operate import run as operate
from bench.fleet.operate.jobs import JOBS
from bench.fleet.pool import VOTERS, FleetPool
from bench.fleet.state import DEVICES_PER_PEER, VOLUMES_PER_PEER
from bench.rig.ours import token
from bench.rig.sides import NotDone
from gd2raft.daemon.monitoring.loop_stalls import VOTER_TICK_S, WINDOW_S
from gd2raft.daemon.monitoring.metrics import LONGEST_STALL

STALL_S_MAX, READ_S_MAX = 0.25, 2.0
PEERS, PEERS_MIN, SHOWN = 1000, 20, 6
HEALTHY, OUTAGE = "healthy", "a zone offline"


class Timing(NamedTuple):
    """One read or command. `leader_cpu_s` includes the leader's other work during that time."""

    phase: str
    what: str
    seconds: float
    leader_cpu_s: float


class Measurement(Findings):
    def __init__(self, pool: FleetPool) -> None:
        super().__init__(name="fleet", simulated=True, peers=pool.size)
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
            self._use(OUTAGE)
        self._note_stalls()
        self.note(
            # The metric can miss the time from the start of a stall to the next tick.
            longest_stall_s=round(self._longest_stall_s + VOTER_TICK_S, 3),
            slowest_read_s=max(read.seconds for read in (*self.reads, *self.zone_reads)),
            elections=max(pool.status(n)["term"] for n in range(VOTERS)) - first_term,
            leader_memory_mib=round(_peak_memory_mib(pool.crowd.pids[self._leader])),
        )

    def has_passed(self) -> bool:
        found = self.found
        is_quick = found["longest_stall_s"] <= STALL_S_MAX and found["slowest_read_s"] <= READ_S_MAX
        return bool(is_quick and not found["elections"])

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


def _slowest(timings: list[Timing]) -> list[Timing]:
    return sorted(timings, key=lambda timing: -timing.seconds)[:SHOWN]


def _tables(measured: Measurement) -> list[list[list[str]]]:
    found = measured.found
    figures = [
        ["figure", "result", "goal"],
        ["longest stall of a voter, s", f"{found['longest_stall_s']:.2f}", f"{STALL_S_MAX:g}"],
        ["slowest read, s", f"{found['slowest_read_s']:.2f}", f"{READ_S_MAX:g}"],
        ["elections", str(found["elections"]), "0"],
        ["peak memory of the leader (RSS), MiB", str(found["leader_memory_mib"]), ""],
    ]
    slowest = [["slowest reads and commands", "pool", "seconds", "leader's CPU, s"]]
    for each in (*_slowest(measured.reads), *_slowest(measured.commands)):
        slowest.append([each.what, each.phase, f"{each.seconds:.2f}", f"{each.leader_cpu_s:.2f}"])
    of_zone = [[f"a zone's reads (goal: {READ_S_MAX:g} s)", *slowest[0][1:]]]
    for each in measured.zone_reads:
        of_zone.append([each.what, each.phase, f"{each.seconds:.2f}", f"{each.leader_cpu_s:.2f}"])
    return [figures, of_zone, slowest]


def _write_docs(measured: Measurement, peers: int) -> None:
    facts = [
        f"The state has {peers:,} peers in four zones, {peers * DEVICES_PER_PEER:,} devices and {peers * VOLUMES_PER_PEER:,} started replica 3 volumes. "
        "Three voters are real daemons with default timeouts and ordinary priority. The other peers are **simulated** by one thread. "
        "They hold leases, and answer queries for capacity, brick status, heal counts, open files and a zone's copies over TLS. "
        "A follower answers a relayed query for the peers below it, which saves one hop. They refuse other queries and run no steps.",
        f"The leader answers every GET route of the OpenAPI document ({len(measured.reads) // 2} requests, one at a time) and the usual commands. "
        f"This is repeated with one zone offline, `HEAL_PENDING` on the surviving bricks of its volumes, and {load.WRITERS} clients that change volumes. "
        "A route about a snapshot, a job or another thing that the pool lacks answers 404. `volume diagnose` watches for a requested time, so only its stall counts.",
        f"The stall is the voters' own metric plus its resolution of {VOTER_TICK_S:g} s, which makes it an upper bound. The time of a command includes `gd2` itself.",
    ]
    body = "\n\n".join(map(report.markdown, _tables(measured)))
    report.write_section("fleet", "Reads in a pool of a thousand peers", facts, body)


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bench fleet", description=__doc__)
    parser.add_argument(
        "--peers",
        type=arguments.count,
        help=f"size of the pool [{PEERS}, each with four devices and five volumes; "
        f"{operate.PEERS} with --operate]",
    )
    parser.add_argument(
        "--operate",
        nargs="*",
        choices=list(JOBS),
        metavar="JOB",
        help=f"run an administrator's jobs on real daemons instead: {', '.join(JOBS)} [all]",
    )
    arguments.output(parser)
    options = parser.parse_args(words)
    if options.operate is not None:
        if (peers := options.peers or operate.PEERS) < operate.PEERS_MIN:
            parser.error(f"--peers must be at least {operate.PEERS_MIN}")
        jobs = options.operate or list(JOBS)
        return operate.main(peers, jobs, write_docs=options.write_docs, as_json=options.json)
    options.peers = options.peers or PEERS
    if options.peers < PEERS_MIN:
        parser.error(f"--peers must be at least {PEERS_MIN}")
    if os.geteuid() != 0:
        print("bench fleet: needs root for the real bricks of one volume", file=sys.stderr)
        return 2
    # The stand-ins' servers would log every abandoned handshake among the results.
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.ERROR))
    with (
        tempfile.TemporaryDirectory(prefix="gd2-fleet-") as directory,
        Crowd(VOTERS, Path(directory) / "p") as crowd,
    ):
        pool = FleetPool(crowd, options.peers)
        measured = Measurement(pool)
        with pool.running():
            measured.run()
    for table in _tables(measured):
        report.show(table)
    if options.write_docs:
        _write_docs(measured, options.peers)
    if options.json:
        timings = [
            each._asdict() for each in (*measured.reads, *measured.zone_reads, *measured.commands)
        ]
        print(json.dumps(measured.found | {"timings": timings}))
    return 0 if measured.has_passed() else 1
