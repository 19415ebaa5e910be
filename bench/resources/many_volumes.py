"""`bench volumes`: a pool of three daemons with 2,000 replica 3 volumes, beside one with 20.

The volumes are created for real, and not started, because 6,000 bricks would not fit on one machine.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import statistics
import sys
import time
from collections.abc import Callable

import psutil

from bench.common import arguments, kernel, report
from bench.common.report import Samples
from bench.rig.ours import Gd2raft
from bench.rig.rest_client import RestClient
from bench.rig.sides import NotDone, fresh_bricks, wait_for

PEERS, ROUNDS, ASKED, PAGE = 3, 3, 50, 100
FEW, COMMANDS, APART_S = 20, 20, 0.3
"""A command's CPU time includes all that the daemons do in the APART_S after its answer."""
GOAL = 1.5
SETTLED_S = 3.0
FIRST = "v00000"
RESTART = "kill -9, start, until a linearizable read"
QUESTIONS: dict[str, Callable[[Gd2raft], object]] = {
    "volume info V": lambda pool: pool.info(FIRST),
    "the same by gluster's RPC": lambda pool: pool.connection.info(FIRST),
    "a page of one volume": lambda pool: pool.peers[0].call("GET", "/v1/volumes?limit=1"),
}
CHANGES: dict[str, Callable[[Gd2raft, str], object]] = {
    "create": lambda pool, name: pool.create(name, fresh_bricks(pool.hosts, name)),
    "set": lambda pool, name: pool.set(name, "performance.cache-size", "48MB"),
    "delete": lambda pool, name: pool.delete(name),
}
IDLE, IDLE_S = "one idle second", 10.0


def _fill(pool: Gd2raft, count: int) -> None:
    """Create the volumes. Raises NotDone unless the pages list each of them exactly once."""
    names = [f"v{number:05}" for number in range(count)]
    for name in names:
        pool.create(name, fresh_bricks(pool.hosts, name))
        if name.endswith("999"):
            print(f"  created {name}", file=sys.stderr)
    listed: list[str] = []
    cursor: str | None = ""
    with contextlib.closing(RestClient(pool.peers)) as client:
        while cursor is not None:
            page = client.ask(pool.peers[0], "GET", f"/v1/volumes?limit={PAGE}&cursor={cursor}")
            listed += [volume["name"] for volume in page.body]
            cursor = page.headers.get("X-Gluster-Next-Cursor")
    if listed != names:
        raise NotDone(f"{count} volumes were created, the pages have {len(listed)}")


def _restart_s(pool: Gd2raft) -> float:
    peer = pool.peers[-1]
    peer.kill()
    began = time.monotonic()
    peer.start()
    wait_for("it answers", peer.ping, every=0.02)
    peer.call("GET", f"/v1/volumes/{FIRST}?consistency=linearizable")
    return time.monotonic() - began


def _cpu_s(pool: Gd2raft) -> float:
    return sum(kernel.whole_cpu_s(peer.process.inner_pid) for peer in pool.peers)


def _measure_changes(pools: dict[str, Gd2raft], samples: Samples) -> None:
    """Note each command's time and the mean CPU time, which also counts rare, expensive work."""
    used_s = {(label, what): 0.0 for label in pools for what in CHANGES}
    for _ in range(COMMANDS):
        name = f"more{time.monotonic_ns()}"
        for label, what in used_s:
            before_s, began = _cpu_s(pools[label]), time.perf_counter()
            CHANGES[what](pools[label], name)
            samples.add(label, f"volume {what}", time.perf_counter() - began)
            time.sleep(APART_S)
            used_s[label, what] += _cpu_s(pools[label]) - before_s
    for (label, what), total_s in used_s.items():
        samples.add(label, what, total_s / COMMANDS)
    before = {label: _cpu_s(pool) for label, pool in pools.items()}
    time.sleep(IDLE_S)
    for label, pool in pools.items():
        samples.add(label, IDLE, (_cpu_s(pool) - before[label]) / IDLE_S)


def _measure(pools: dict[str, Gd2raft]) -> tuple[Samples, dict[str, float]]:
    """Return the times, and the MB of the restarted daemon."""
    samples = Samples()
    memory: dict[str, list[float]] = {label: [] for label in pools}
    for _ in range(ROUNDS):
        for name, ask in QUESTIONS.items():
            for label, pool in ASKED * list(pools.items()):
                began = time.perf_counter()
                ask(pool)
                samples.add(label, name, time.perf_counter() - began)
        _measure_changes(pools, samples)
    for _ in range(ROUNDS):
        for label, pool in pools.items():
            samples.add(label, RESTART, _restart_s(pool))
            time.sleep(SETTLED_S)
            memory[label].append(
                psutil.Process(pool.peers[-1].process.inner_pid).memory_info().rss / 1e6
            )
    return samples, {label: statistics.median(each) for label, each in memory.items()}


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bench volumes", description=__doc__)
    parser.add_argument("--volumes", type=arguments.count, default=2000, help="[%(default)s]")
    parser.add_argument(
        "--folder",
        dest="directory",
        type=arguments.directory,
        default="/var/tmp",
        help="[%(default)s]",
    )
    arguments.output(parser)
    options = parser.parse_args(words)
    with Gd2raft(PEERS, options.directory) as many, Gd2raft(PEERS, options.directory) as few:
        _fill(many, options.volumes)
        few.reconnect()
        _fill(few, FEW)
        many.reconnect()
        samples, memory = _measure({"many": many, "few": few})
    units = dict.fromkeys((*CHANGES, IDLE), "CPU ms")
    units |= dict.fromkeys((*(f"volume {what}" for what in CHANGES), *QUESTIONS, RESTART), "ms")
    found = {
        f"{name}, {unit}": [samples.median_ms(label, name) for label in memory]
        for name, unit in units.items()
    }
    found["memory after it (RSS), MB"] = list(memory.values())
    ratios = {w: samples.median_ms("many", w) / samples.median_ms("few", w) for w in CHANGES}
    verdict = (
        f"The goal of at most {GOAL:g} times the CPU time for create, set and delete is "
        f"{'met' if max(ratios.values()) <= GOAL else 'MISSED'}."
    )
    rows = [["", f"{options.volumes} volumes", f"{FEW} volumes", "ratio"]]
    rows += [[name, *map(report.milliseconds, (a, b, a / b))] for name, (a, b) in found.items()]
    report.show(rows)
    print(verdict, file=sys.stderr)
    if options.write_docs:
        fact = (
            f"Two pools of {PEERS} daemons are queried alternately. The table shows medians of {ROUNDS} rounds. "
            "The volumes are replica 3 and are not started, and each daemon has one brick of each. "
            f"A round's CPU time is the mean of {COMMANDS} commands, for all daemons until {APART_S:g} s after the answer."
        )
        report.write_section("volumes", "Many volumes", [fact, verdict], report.markdown(rows))
    if options.json:
        about = {"name": "volumes", "volumes": options.volumes, "many_over_few": ratios}
        print(json.dumps(about | found))
    return 0
