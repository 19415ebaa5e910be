"""`bench volumes`: a pool of three daemons with 2,000 replica 3 volumes, beside one with 20.

The volumes are created for real, and not started, because 6,000 bricks would not fit on one machine.
--started compares 100 started volumes with 10 instead, and measures an idle pool with one.
"""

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
from bench.resources import multiplex
from bench.rig import sides
from bench.rig.ours import Gd2raft
from bench.rig.rest_client import RestClient
from bench.rig.sides import fresh_bricks
from bench.rig.waiting import NotDone, wait_for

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
Changes = dict[str, Callable[[Gd2raft, str], object]]
CHANGES: Changes = {
    "create": lambda pool, name: pool.create(name, fresh_bricks(pool.hosts, name)),
    "set": lambda pool, name: pool.set(name, "performance.cache-size", "48MB"),
    "delete": lambda pool, name: pool.delete(name),
}
IDLE, IDLE_S = "one idle second", 10.0
MANY, MANY_STARTED, FEW_STARTED = 2000, 100, 10
LIFE: Changes = {
    "create": CHANGES["create"],
    "start": Gd2raft.start,
    "set": CHANGES["set"],
    "stop": Gd2raft.stop,
    "delete": CHANGES["delete"],
}
LIVES, REST_S, IDLE_GOAL_PERCENT = 12, 10.0, 0.2
HEALTH_CHECK_S = 30.0
"""An idle brick writes a file at this interval, so a shorter measurement could miss that work."""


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
    wait_for("it answers", peer.answers, every=0.02)
    peer.call("GET", f"/v1/volumes/{FIRST}?consistency=linearizable")
    return time.monotonic() - began


def _cpu_s(pool: Gd2raft) -> float:
    return sum(kernel.whole_cpu_s(peer.pid) for peer in pool.peers)


def _measure_changes(
    pools: dict[str, Gd2raft], samples: Samples, changes: Changes, count: int
) -> None:
    """Note each command's time and the mean CPU time, which also counts rare, expensive work."""
    used_s = {(label, what): 0.0 for label in pools for what in changes}
    for _ in range(count):
        name = f"more{time.monotonic_ns()}"
        for label, what in used_s:
            before_s, began = _cpu_s(pools[label]), time.perf_counter()
            changes[what](pools[label], name)
            samples.add(label, f"volume {what}", time.perf_counter() - began)
            time.sleep(APART_S)
            used_s[label, what] += _cpu_s(pools[label]) - before_s
    for (label, what), total_s in used_s.items():
        samples.add(label, what, total_s / count)


def _measure_idle(pools: dict[str, Gd2raft], samples: Samples, seconds: float) -> None:
    before = {label: _cpu_s(pool) for label, pool in pools.items()}
    time.sleep(seconds)
    for label, pool in pools.items():
        samples.add(label, IDLE, (_cpu_s(pool) - before[label]) / seconds)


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
        _measure_changes(pools, samples, CHANGES, COMMANDS)
        _measure_idle(pools, samples, IDLE_S)
    for _ in range(ROUNDS):
        for label, pool in pools.items():
            samples.add(label, RESTART, _restart_s(pool))
            time.sleep(SETTLED_S)
            memory[label].append(psutil.Process(pool.peers[-1].pid).memory_info().rss / 1e6)
    return samples, {label: statistics.median(each) for label, each in memory.items()}


def _measure_started(sizes: dict[str, int], directory: str) -> Samples:
    """Grow one pool through the sizes. A second pool's bricks would disturb the smaller one."""
    samples, started = Samples(), 0
    with Gd2raft(PEERS, directory) as pool:
        for label, size in sizes.items():
            pool.reconnect()
            for name in (f"v{number:05}" for number in range(started, size)):
                pool.create(name, fresh_bricks(pool.hosts, name))
                pool.start(name)
            started = size
            time.sleep(REST_S)
            _measure_idle({label: pool}, samples, HEALTH_CHECK_S)
            if label != "one":
                pool.reconnect()
                _measure_changes({label: pool}, samples, LIFE, LIVES)
            if (running := sides.count(pool.hosts, sides.BRICK)) != PEERS * size:
                raise NotDone(f"{running} of {PEERS * size} bricks are running")
            print(f"  measured with {size} started", file=sys.stderr)
    return samples


def _medians(samples: Samples, changes: Changes, *timed: str) -> dict[str, list[float]]:
    units = dict.fromkeys((*changes, IDLE), "CPU ms")
    units |= dict.fromkeys((*(f"volume {what}" for what in changes), *timed), "ms")
    return {
        f"{name}, {unit}": [samples.median_ms(label, name) for label in ("many", "few")]
        for name, unit in units.items()
    }


def _table(found: dict[str, list[float]], many: int, few: int) -> list[list[str]]:
    rows = ([name, *map(report.milliseconds, (a, b, a / b))] for name, (a, b) in found.items())
    return [["", f"{many} volumes", f"{few} volumes", "ratio"], *rows]


def _compare_started(options: argparse.Namespace) -> int:
    bricks = PEERS * options.volumes
    needs = bricks * multiplex.MIB_PER_BRICK, bricks * multiplex.THREADS_PER_BRICK
    if why := kernel.why_no_room(f"{bricks} bricks", *needs):
        raise NotDone(why)
    sizes = {"one": 1, "few": FEW_STARTED, "many": options.volumes}
    samples = _measure_started(sizes, options.directory)
    found, percent = _medians(samples, LIFE), samples.median_ms("one", IDLE) / PEERS / 10
    missed = [name for name, (a, b) in found.items() if a / b > GOAL and IDLE not in name]
    verdicts = [
        f"The goal of a ratio of at most {GOAL:g} is met in {2 * len(LIFE) - len(missed)} of the {2 * len(LIFE)} rows of commands.",
        f"With one started volume, an idle daemon used {percent:.2f} % of a core, as the mean of the {PEERS}. "
        f"The goal of {IDLE_GOAL_PERCENT:g} % is {'met' if percent <= IDLE_GOAL_PERCENT else 'MISSED'}.",
    ]
    report.show(rows := _table(found, options.volumes, FEW_STARTED))
    print(*verdicts, sep="\n", file=sys.stderr)
    if options.write_docs:
        facts = [
            f"One pool of {PEERS} daemons grows from one size to the next. The volumes are replica 3, and all bricks are on one file system. Each size is left idle for {HEALTH_CHECK_S:g} s first.",
            f"A time is the median of {LIVES} commands. A CPU time is their mean, for all daemons until {APART_S:g} s after the answer, so it includes their background work. "
            "It also includes all CPU time of a brick or self-heal daemon that exits meanwhile.",
            *verdicts,
        ]
        title = "Commands among many started volumes"
        report.write_section("volumes-started", title, facts, report.markdown(rows))
    if options.json:
        about = {"name": "volumes", "volumes": options.volumes, "idle_percent": percent}
        print(json.dumps(about | found))
    return 0


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bench volumes", description=__doc__)
    parser.add_argument(
        "--volumes", type=arguments.count, help=f"[{MANY}; with --started {MANY_STARTED}]"
    )
    parser.add_argument("--started", action="store_true", help="start the volumes")
    parser.add_argument(
        "--folder",
        dest="directory",
        type=arguments.directory,
        default="/var/tmp",
        help="[%(default)s]",
    )
    arguments.output(parser)
    options = parser.parse_args(words)
    options.volumes = options.volumes or (MANY_STARTED if options.started else MANY)
    if options.started:
        if options.volumes < FEW_STARTED:
            parser.error(f"with --started, --volumes must be at least {FEW_STARTED}")
        return _compare_started(options)
    with Gd2raft(PEERS, options.directory) as many, Gd2raft(PEERS, options.directory) as few:
        _fill(many, options.volumes)
        few.reconnect()
        _fill(few, FEW)
        many.reconnect()
        samples, memory = _measure({"many": many, "few": few})
    found = _medians(samples, CHANGES, *QUESTIONS, RESTART)
    found["memory after it (RSS), MB"] = list(memory.values())
    ratios = {w: samples.median_ms("many", w) / samples.median_ms("few", w) for w in CHANGES}
    verdict = (
        f"The goal of at most {GOAL:g} times the CPU time for create, set and delete is "
        f"{'met' if max(ratios.values()) <= GOAL else 'MISSED'}."
    )
    rows = _table(found, options.volumes, FEW)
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
