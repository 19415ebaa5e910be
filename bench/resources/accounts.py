"""`bench accounts`: time `gd2 usage` with 1,000 volumes, and commands beside a full audit trail.

The volumes are created for real, and not started. Their bricks are measured all the same. The trail
is filled by real commands, and its pool takes turns with one whose trail is short.
"""

import argparse
import sys
import time
from collections.abc import Callable
from pathlib import Path

from bench.common import arguments, report
from bench.common.report import Samples
from bench.rig.ours import Gd2raft
from bench.rig.sides import fresh_bricks
from bench.rig.waiting import NotDone, wait_for
from gd2raft.core import audit, events

PEERS, VOLUMES, READS, COMMANDS = 3, 1000, 10, 200
GD2 = Path(sys.executable).with_name("gd2")


def _timed(samples: Samples, label: str, what: str, work: Callable[[], object]) -> None:
    began = time.perf_counter()
    work()
    samples.add(label, what, time.perf_counter() - began)


def _usage(count: int, directory: str) -> list[list[str]]:
    samples = Samples()
    with Gd2raft(PEERS, directory) as pool:
        for name in (f"v{number:05}" for number in range(count)):
            pool.create(name, fresh_bricks(pool.hosts, name))
        peer = pool.peers[0]
        login = peer.gd2_options

        def typed() -> None:
            shown = peer.host.run([GD2, *login, "usage"]).stdout.splitlines()
            if len(shown) != count + 1:
                raise NotDone(f"gd2 usage printed {len(shown)} lines: {shown[-1]}")

        for _ in range(READS):
            _timed(samples, "", "GET /v1/usage", lambda: peer.call("GET", "/v1/usage"))
            _timed(samples, "", "gd2 usage", typed)
    return [
        [f"{what}, {count} volumes", report.milliseconds(samples.median_ms("", what))]
        for what in ("GET /v1/usage", "gd2 usage")
    ]


def _change(pool: Gd2raft, number: int) -> None:
    pool.peers[0].call("POST", "/v1/volumes/v/edit", {"metadata": {"number": str(number)}})


def _trail(directory: str) -> list[list[str]]:
    samples = Samples()
    with Gd2raft(PEERS, directory) as full, Gd2raft(PEERS, directory) as short:
        pools = {"a full trail": full, "a short trail": short}
        for pool, count in ((full, audit.KEPT + events.SLACK), (short, events.KEPT)):
            pool.reconnect()
            pool.create("v", fresh_bricks(pool.hosts, "v"))
            for number in range(count):
                _change(pool, number)
        first = "/v1/audit?user=nobody"
        full.reconnect()
        wait_for(
            "the events are archived", lambda: _event_count(full) <= events.KEPT + events.SLACK
        )
        short.reconnect()
        for number in range(COMMANDS):
            for label, pool in pools.items():
                _timed(samples, label, "volume edit", lambda: _change(pool, number))  # noqa: B023
        for _ in range(READS):
            for label, pool in pools.items():
                _timed(samples, label, "searching it", lambda: pool.peers[0].call("GET", first))  # noqa: B023
    return [
        [f"{what}, {label}", report.milliseconds(samples.median_ms(label, what))]
        for what in ("volume edit", "searching it")
        for label in pools
    ]


def _event_count(pool: Gd2raft) -> int:
    count, since = 0, "0"
    while page := pool.peers[0].call("GET", f"/v1/events?since={since}"):
        count, since = count + len(page), page[-1]["id"]
    return count


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bench accounts", description=__doc__)
    parser.add_argument("--volumes", type=arguments.count, default=VOLUMES, help="[%(default)s]")
    parser.add_argument("--only", choices=("usage", "audit"), help="measure only this")
    parser.add_argument(
        "--folder",
        dest="directory",
        type=arguments.directory,
        default="/var/tmp",
        help="[%(default)s]",
    )
    options = parser.parse_args(words)
    heading = ["", "median ms"]
    if options.only != "audit":
        report.show([heading, *_usage(options.volumes, options.directory)])
    if options.only != "usage":
        report.show([heading, *_trail(options.directory)])
    return 0
