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

import structlog

from bench.common import arguments, report
from bench.fleet import against, diffs, load
from bench.fleet.measurement import (
    OUTAGE,
    READ_S_MAX,
    REPEATS,
    STALL_S_MAX,
    Measurement,
    Timing,
    measure,
)
from bench.fleet.operate import run as operate
from bench.fleet.operate.jobs import JOBS
from bench.fleet.state import DEVICES_PER_PEER, VOLUMES_PER_PEER
from gd2raft.daemon.monitoring.loop_stalls import VOTER_TICK_S

PEERS, PEERS_MIN, SHOWN = 1000, 20, 6


def _slowest(timings: list[Timing]) -> list[Timing]:
    return sorted(timings, key=lambda timing: -timing.seconds)[:SHOWN]


def _tables(measured: Measurement) -> list[list[list[str]]]:
    found = measured.found
    figures = [
        ["figure", "result", "goal"],
        ["longest stall of a voter, s", f"{found['longest_stall_s']:.2f}", f"{STALL_S_MAX:g}"],
        ["slowest read, s", f"{found['slowest_read_s']:.2f}", f"{READ_S_MAX:g}"],
        [f"`gd2 health` with {OUTAGE}, s", f"{found['health_s']:.2f}", ""],
        [f"`gd2 status` with {OUTAGE}, s", f"{found['status_s']:.2f}", ""],
        ["elections", str(found["elections"]), "0"],
        ["peak memory of the leader (RSS), MiB", str(found["leader_memory_mib"]), ""],
    ]
    slowest = [["slowest reads and commands", "pool", "seconds", "leader's CPU, s"]]
    for each in (*_slowest(measured.reads), *_slowest(measured.commands)):
        slowest.append([each.what, each.phase, f"{each.seconds:.2f}", f"{each.leader_cpu_s:.2f}"])
    of_zone = [[f"a zone's reads (goal: {READ_S_MAX:g} s)", *slowest[0][1:]]]
    for each in measured.zone_reads:
        of_zone.append([each.what, each.phase, f"{each.seconds:.2f}", f"{each.leader_cpu_s:.2f}"])
    return [figures, diffs.table(found["diff_s"]), of_zone, slowest]


def _write_docs(
    measured: Measurement, peers: int, tables: list[list[list[str]]], release: str | None
) -> None:
    facts = [
        f"The state has {peers:,} peers in four zones, {peers * DEVICES_PER_PEER:,} devices and {peers * VOLUMES_PER_PEER:,} started replica 3 volumes. "
        "Three voters are real daemons with default timeouts and ordinary priority. The other peers are **simulated** by one thread. "
        "They hold leases, and answer queries for capacity, brick status, heal counts, open files and a zone's copies over TLS. "
        "A follower answers a relayed query for the peers below it, which saves one hop. They refuse other queries and run no steps.",
        f"The leader answers every GET route of the OpenAPI document ({len(measured.reads) // 2} requests, one at a time) and the usual commands of `gd2` and reads of `gluster`. "
        f"This is repeated with one zone offline, `HEAL_PENDING` on the surviving bricks of its volumes, and {load.WRITERS} clients that change volumes. "
        "A route about a snapshot, a job or another thing that the pool lacks answers 404. `volume diagnose` watches for a requested time, so only its stall counts.",
        f"The stall is the voters' own metric plus its resolution of {VOTER_TICK_S:g} s, which makes it an upper bound. The time of a command includes `gd2` itself.",
        f"`gd2 health` and `gd2 status` then run {REPEATS} more times each while the clients keep writing, and the tables show their medians. "
        "The first `gd2 health` directly follows the outage, during which the voters' metrics are scraped every second.",
        f"`gd2 diff` runs {diffs.REPEATS} times for each file, or until that has taken {diffs.ENOUGH_S:g} s. The new volumes are planned and started on the three voters before the fleet is stored.",
    ]
    if release:
        facts.append(
            f"The daemons and `gd2` of {release} did the same directly before, apart from `gd2 diff`, with this checkout's Python and libraries."
        )
    body = "\n\n".join(map(report.markdown, tables))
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
    parser.add_argument(
        "--against",
        metavar="RELEASE",
        help="first measure the daemons of a release or a commit, such as 1.4.0, and compare",
    )
    arguments.output(parser)
    options = parser.parse_args(words)
    if options.operate is not None:
        if options.against:
            parser.error("--against cannot be combined with --operate")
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
    earlier = against.measure_release(options.against, options.peers) if options.against else None
    measured = measure(options.peers)
    compared = [against.table(measured, earlier, options.against)] if earlier else []
    tables = [*compared, *_tables(measured)]
    for table in tables:
        report.show(table)
    if options.write_docs:
        _write_docs(measured, options.peers, tables, options.against)
    if options.json:
        timings = [
            each._asdict() for each in (*measured.reads, *measured.zone_reads, *measured.commands)
        ]
        theirs = {"against": options.against, "theirs": earlier.found} if earlier else {}
        print(json.dumps(measured.found | theirs | {"timings": timings}))
    return 0 if measured.has_passed() else 1
