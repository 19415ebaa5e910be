"""Runs a benchmark by name: `python -m bench NAME [options]`.

A benchmark is a module with `main(arguments) -> exit code`. Every benchmark also accepts
`--debian 13`, which runs it with that release's GlusterFS.
"""

import importlib
import signal
import sys
from types import FrameType

from bench import debian

MEASUREMENTS = {
    "commands": (
        "bench.commands.run",
        "Compare the speed of management commands with glusterd.",
    ),
    "peers": (
        "bench.peers.run",
        "Measure a large pool of real daemons. With --glusterd, measure glusterd.",
    ),
    "tree": (
        "bench.simulation.tree",
        "Simulate how changes and peer failures propagate among 10,000 peers.",
    ),
    "accounts": (
        "bench.resources.accounts",
        "Time `gd2 usage` with 1,000 volumes, and commands beside a full audit trail.",
    ),
    "multiplex": (
        "bench.resources.multiplex",
        "Compare the memory and cold boot of many started volumes with glusterd.",
    ),
    "reboot": (
        "bench.reboot.run",
        "Measure client errors and stalls during a rolling reboot, compared with glusterd.",
    ),
    "outage": (
        "bench.outage.run",
        "Measure how long clients wait for a dead server, a dead client or a hung disk.",
    ),
    "share": (
        "bench.share.run",
        "Measure an SMB share's pause in a failover, and compare its speed with a plain Samba.",
    ),
    "snapshot": (
        "bench.snapshot.run",
        "Time snapshots and their pause on each back end, and compare LVM with glusterd.",
    ),
    "files": (
        "bench.files.run",
        "Compare the speed of file operations under glusterd's defaults, ours and read-mostly.",
    ),
    "refill": (
        "bench.refill.run",
        "Time the refill and the comparison of a replaced brick, beside an earlier release.",
    ),
    "wsync": (
        "bench.wsync.run",
        "Measure what the bricks' mount option wsync costs clients.",
    ),
    "check": (
        "bench.check.run",
        "Compare volume checks with xxhsum and getfattr, and measure their cost to clients.",
    ),
    "size": (
        "bench.size.run",
        "Measure how checks, repairs and refills cope with many files.",
    ),
    "georep": (
        "bench.georep.run",
        "Compare the set-up time, lag and idle cost of geo-replication with glusterd.",
    ),
    "commit": (
        "bench.commit.run",
        "Compare commits on three daemons with etcd, both with fsync.",
    ),
    "growth": (
        "bench.peers.growth",
        "Measure how the load on real daemons grows from 10 to 10,000 simulated peers.",
    ),
    "volumes": (
        "bench.resources.many_volumes",
        "Compare a pool of 2,000 volumes with a pool of 20, or 100 started volumes with 10.",
    ),
    "footprint": (
        "bench.resources.footprint",
        "Compare memory use, start time and installed size with glusterd and etcd.",
    ),
}
CHECKS = {
    "volfiles": (
        "bench.volfiles.run",
        "Compare volume info and volfiles with glusterd after random commands.",
    ),
    "options": (
        "bench.options.run",
        "Check that gd2raft accepts the same option values as glusterd, and that they work.",
    ),
    "sim": (
        "bench.simulation.sim",
        "Test the store with a simulated clock, network and disk, including planted bugs.",
    ),
    "takeover": (
        "bench.takeover.run",
        "Migrate a glusterd cluster to gd2raft and back while clients write.",
    ),
    "diagnose": (
        "bench.diagnose.run",
        "Check that `volume diagnose` names the causes of slowness that are planted at random.",
    ),
    "caches": (
        "bench.files.caches",
        "Check that a client with read-mostly sees another client's changes within 3 seconds.",
    ),
    "repair": (
        "bench.repair.run",
        "Check that a repair never makes randomly damaged bricks worse, and does what it shows.",
    ),
    "integrity": (
        "bench.integrity.run",
        "Check that no operation loses or corrupts data, on every volume type.",
    ),
    "advice": (
        "bench.advice.run",
        "Check that the printed advice leads out of each permanent loss of a server or disk.",
    ),
    "admin": (
        "bench.admin.run",
        "Check that random commands, overlaps and faults lose no data and leave nothing behind.",
    ),
    "moves": (
        "bench.moves.run",
        "Grow and shrink volumes under running programs, and compare the harm with glusterd.",
    ),
    "soak": (
        "bench.soak.run",
        "Check that a busy pool loses no data and does not grow during a long run.",
    ),
    "gluster": (
        "bench.gluster.run",
        "Compare the output of the `gluster` command on glusterd and on gd2raft.",
    ),
    "upstream": (
        "bench.upstream.run",
        "Run GlusterFS's own regression tests against gd2raft, each in a sandbox.",
    ),
    "fleet": (
        "bench.fleet.run",
        "Check that no read blocks the voters of a pool with 1,000 peers and 5,000 volumes.",
    ),
    "space": (
        "bench.space.run",
        "Check that device records match the disks when daemons are killed during provisioning.",
    ),
    "openapi": (
        "bench.openapi.run",
        "Check the REST API against both OpenAPI descriptions with schemathesis.",
    ),
    "fuzz": (
        "bench.fuzz.run",
        "Check that parsers scale linearly and daemons survive malformed or oversized input.",
    ),
    "chaos": (
        "bench.chaos.run",
        "Check the guarantees under crashes, partitions, slow links and disk failures.",
    ),
}
TOOLS = {
    "publish": (
        "bench.publish",
        "Measure nothing, and generate bench/RESULTS.md from the stored records.",
    ),
}
SECTIONS = {
    "Measurements, which report figures": MEASUREMENTS,
    "Checks, which pass or fail": CHECKS,
    "Tools": TOOLS,
}
BENCHMARKS = MEASUREMENTS | CHECKS | TOOLS


def main(arguments: list[str]) -> int:
    if not arguments or arguments[0] in ("-h", "--help"):
        print("usage: bench NAME [--json] [--debian 12|13] [options]")
        for title, section in SECTIONS.items():
            print(f"\n{title}:")
            for name, (_, about) in section.items():
                print(f"  {name:12} {about}")
        return 0 if arguments else 2
    if arguments[0] not in BENCHMARKS:
        print(
            f"bench: no benchmark {arguments[0]!r}; there are: {', '.join(BENCHMARKS)}",
            file=sys.stderr,
        )
        return 2
    from bench import publish  # Imported late, so that listing needs no .venv.
    from bench.rig.waiting import NotDone

    name, *rest = arguments
    release, options = debian.chosen(rest)
    try:
        debian.restart_in(release, [sys.executable, "-m", "bench", *arguments])
    except debian.DebianError as error:
        print(f"bench {name}: {error}", file=sys.stderr)
        return 1

    def run() -> int:
        return int(importlib.import_module(BENCHMARKS[name][0]).main(options))

    signal.signal(signal.SIGTERM, _end)  # Let the benchmark clean up.
    try:
        return publish.record(name, rest, run) if "--write-docs" in rest else run()
    except NotDone as error:
        print(f"bench {arguments[0]}: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print("bench: interrupted", file=sys.stderr)
        return 130


def _end(number: int, frame: FrameType | None) -> None:
    raise SystemExit(128 + number)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
