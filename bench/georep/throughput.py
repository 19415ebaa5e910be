"""`./dev bench georep-speed`: compare how fast two versions send a backlog of changes.

Each version has a primary and a secondary of one peer. The secondary's brick is on XFS, on a loop
device in the temporary directory. The time runs from the first name that arrives on that brick
until the primary has recorded the whole backlog as sent.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import statistics
import time
from collections.abc import Iterator
from unittest.mock import patch

from bench.common import arguments as common
from bench.common import report
from bench.georep import machine, sessions
from bench.georep.measure import ARRIVAL_S, MIB, POLL_S
from bench.georep.sites import GD2RAFT, Site, sites
from bench.peers.against import environment_of
from bench.rig import namespaces, ours
from bench.rig.sides import NotDone, wait_for

BACKLOGS = {"300 files of 4 KiB": (300, 4096), "4 files of 64 MiB": (4, 64 * MIB)}
ROLLOVER_S = 4.0
MAKE_DISK = 'truncate -s 8G "$0"; mkfs.xfs -q "$0"; mount -o loop "$0" "$1"'


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bench georep-speed", description=__doc__)
    parser.add_argument("--against", default="0.9.0", help="a release or commit (default: 0.9.0)")
    parser.add_argument("--rounds", type=common.count, default=3, help="repetitions (default: 3)")
    parser.add_argument("--json", action="store_true", help="also print all times as JSON")
    options = parser.parse_args(arguments)
    if reason := namespaces.why_not() or ours.why_not():
        raise NotDone(reason)
    times: dict[str, dict[str, list[float]]] = {name: {} for name in BACKLOGS}
    with _session(None) as now, _session(options.against) as other:
        sides = [("now", now), (options.against, other)]
        for number in range(options.rounds):
            for name, backlog in BACKLOGS.items():
                for label, pair in sides[:: -1 if number % 2 else 1]:
                    times[name].setdefault(label, []).append(_send(*pair, *backlog))
    rows = [[name, *map(_spread, found.values())] for name, found in times.items()]
    report.show([["seconds: median (least - most)", "now", options.against], *rows])
    if options.json:
        print(json.dumps(times))
    return 0


def _spread(values: list[float]) -> str:
    return f"{statistics.median(values):.1f} ({min(values):.1f} - {max(values):.1f})"


@contextlib.contextmanager
def _session(version: str | None) -> Iterator[tuple[Site, Site]]:
    with contextlib.ExitStack() as stack:
        with patch.dict(os.environ, stack.enter_context(environment_of(version))):
            primary, secondary = stack.enter_context(sites(GD2RAFT, GD2RAFT))
        for site in (primary, secondary):
            site.run("sh", "-ec", MAKE_DISK, site.hosts[0].directory / "disk", machine.BRICKS)
            site.volume("v")
        sessions.with_token(primary, secondary, "v", "v")
        yield primary, secondary


def _send(primary: Site, secondary: Site, count: int, size_bytes: int) -> float:
    """Write files while the session is paused, and return the seconds that it takes to send them."""
    primary.gd2("georep", "pause", "v")
    directory = primary.mount("v") / str(time.time_ns())
    directory.mkdir()
    for number in range(count):
        (directory / str(number)).write_bytes(os.urandom(size_bytes))
    written = int(time.time())
    for site in (primary, secondary):
        site.run("sync", "--file-system", machine.BRICKS)
    time.sleep(ROLLOVER_S)
    source, copy = (site.hosts[0].path(f"{machine.BRICKS}/v") for site in (primary, secondary))
    (mark,) = (name for name in os.listxattr(source) if name.endswith(".stime"))

    def is_sent() -> bool:
        return int.from_bytes(os.getxattr(source, mark)[:4]) >= written

    primary.gd2("georep", "resume", "v")
    wait_for("the first name arrives", (copy / directory.name).exists, ARRIVAL_S, every=POLL_S)
    began = time.monotonic()
    wait_for("the backlog is sent", is_sent, ARRIVAL_S, every=POLL_S)
    return time.monotonic() - began
