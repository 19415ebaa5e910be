"""`bench volumes`: a pool of three daemons with 5,000 replica 3 volumes, beside one with a single
volume. The volumes are created for real, and not started: 15,000 bricks would not fit here.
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

from bench.common import arguments, report
from bench.common.report import Samples
from bench.rig.ours import Gd2raft
from bench.rig.rest_client import RestClient
from bench.rig.sides import NotDone, fresh_bricks, wait_for

PEERS, ROUNDS, ASKED, PAGE = 3, 3, 50, 100
CREATED = 7
SETTLED_S = 3.0
FIRST = "v00000"
CREATE = "volume create"
RESTART = "kill -9, start, until a linearizable read"
QUESTIONS: dict[str, Callable[[Gd2raft], object]] = {
    "volume info V": lambda pool: pool.info(FIRST),
    "the same by gluster's RPC": lambda pool: pool.connection.info(FIRST),
    "a page of one volume": lambda pool: pool.peers[0].call("GET", "/v1/volumes?limit=1"),
    "volume set": lambda pool: pool.set(FIRST, "user.at", str(time.monotonic())),
}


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


def _create_s(pool: Gd2raft) -> float:
    """Time the creation of one more volume, and delete it so that the pool keeps its size."""
    name = f"more{time.monotonic_ns()}"
    began = time.perf_counter()
    pool.create(name, fresh_bricks(pool.hosts, name))
    took_s = time.perf_counter() - began
    pool.delete(name)
    time.sleep(SETTLED_S / 10)  # The work that follows a delete belongs to neither pool's create.
    return took_s


def _measure(pools: dict[str, Gd2raft]) -> tuple[Samples, dict[str, float]]:
    """Times, and MB of the restarted daemon."""
    samples = Samples()
    memory: dict[str, list[float]] = {label: [] for label in pools}
    for _ in range(ROUNDS):
        for name, ask in QUESTIONS.items():
            for label, pool in ASKED * list(pools.items()):
                began = time.perf_counter()
                ask(pool)
                samples.add(label, name, time.perf_counter() - began)
        for label, pool in CREATED * list(pools.items()):
            samples.add(label, CREATE, _create_s(pool))
        for label, pool in pools.items():
            samples.add(label, RESTART, _restart_s(pool))
            time.sleep(SETTLED_S)
            memory[label].append(
                psutil.Process(pool.peers[-1].process.inner_pid).memory_info().rss / 1e6
            )
    return samples, {label: statistics.median(each) for label, each in memory.items()}


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bench volumes", description=__doc__)
    parser.add_argument("--volumes", type=arguments.count, default=5000, help="[%(default)s]")
    parser.add_argument(
        "--folder",
        dest="directory",
        type=arguments.directory,
        default="/var/tmp",
        help="[%(default)s]",
    )
    arguments.output(parser)
    options = parser.parse_args(words)
    with Gd2raft(PEERS, options.directory) as many, Gd2raft(PEERS, options.directory) as one:
        _fill(many, options.volumes)
        one.reconnect()
        _fill(one, 1)
        samples, memory = _measure({"many": many, "one": one})
    found = {
        f"{name}, ms": [samples.median_ms(label, name) for label in memory]
        for name in (*QUESTIONS, CREATE, RESTART)
    }
    found["memory after it (RSS), MB"] = list(memory.values())
    rows = [["", f"{options.volumes} volumes", "one volume", "ratio"]]
    rows += [[name, *map(report.milliseconds, (a, b, a / b))] for name, (a, b) in found.items()]
    report.show(rows)
    if options.write_docs:
        fact = (
            f"Two pools of {PEERS} daemons are queried alternately. The table shows medians of {ROUNDS} rounds. "
            "The volumes are replica 3 and are not started, and each daemon has one brick of each."
        )
        report.write_section("volumes", "Many volumes", [fact], report.markdown(rows))
    if options.json:
        ratio = samples.median_ms("many", CREATE) / samples.median_ms("one", CREATE)
        about = {"name": "volumes", "volumes": options.volumes, "many_over_one": {"create": ratio}}
        print(json.dumps(about | found))
    return 0
