"""`bench fleet --against RELEASE`: this benchmark with the daemons and the `gd2` of a release."""

import tempfile
from pathlib import Path

from bench.fleet.measurement import OUTAGE, Measurement, measure
from bench.peers.against import unpack

ROWS = (
    ("health_s", f"`gd2 health` with {OUTAGE}, s", 1 / 4),
    ("first_health_s", "the first `gd2 health` of that outage, s", None),
    ("status_s", f"`gd2 status` with {OUTAGE}, s", 1 / 4),
    ("longest_stall_s", "longest stall of a voter, s", 1 / 3),
    ("leader_memory_mib", "peak memory of the leader (RSS), MiB", None),
)
"""Each figure with its title and the goal for its ratio, which was set against 1.4.0."""


def measure_release(release: str, peers: int) -> Measurement:
    with tempfile.TemporaryDirectory(prefix="gd2-against-") as directory:
        sources = Path(directory)
        unpack(release, sources)
        return measure(peers, sources)


def table(ours: Measurement, theirs: Measurement, release: str) -> list[list[str]]:
    rows = [["figure", "now", release, "ratio", "goal"]]
    for name, title, goal in ROWS:
        now = ours.found[name]
        before = theirs.found[name]
        ratio = now / before
        verdict = "" if goal is None else f"{goal:.2f} {'met' if ratio <= goal else 'MISSED'}"
        rows.append([title, f"{now:.3g}", f"{before:.3g}", f"{ratio:.2f}", verdict])
    return rows
