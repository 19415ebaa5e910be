"""`bench footprint`: compares idle memory, start time and installed size with glusterd and etcd.

Three servers of each kind form an empty pool.
"""

import argparse
import contextlib
import functools
import json
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import psutil

from bench.commit import etcd_build
from bench.commit.commit_sides import SIZE, Etcd, Ours
from bench.common import arguments, report
from bench.resources import release_footprint
from bench.rig import theirs
from bench.rig.waiting import wait_for

ROUNDS, REST_S, POLL_S = 3, 10.0, 0.01
MIB = 1 << 20


def _start_s(side: Ours | Etcd | theirs.RealGlusterd) -> float:
    """Time a killed follower from its restart to its first response."""
    if isinstance(side, theirs.RealGlusterd):
        return side.restart_s(SIZE - 1)
    side.wait_ready()
    number = (side.targets()["leader"] + 1) % SIZE
    side.kill(number)
    side.start(number)
    return wait_for(f"{side.label} answers", functools.partial(side.answers, number), every=POLL_S)


def _output_of(*words: str | Path) -> str:
    return subprocess.run(words, capture_output=True, text=True, check=True, timeout=900).stdout


def _installed_mib(package: Path, etcd: Path) -> list[float]:
    """glusterd is its package and the xlator that holds its code; etcd its server alone."""
    ours = int(_output_of("dpkg-deb", "--field", package, "Installed-Size")) / 1024
    server = int(_output_of("dpkg-query", "-Wf", "${Installed-Size}", "glusterfs-server")) / 1024
    (xlator,) = Path("/usr/lib").glob("*/glusterfs/*/xlator/mgmt/glusterd.so")
    return [ours, server + xlator.stat().st_size / MIB, etcd.stat().st_size / MIB]


def _against_release(options: argparse.Namespace) -> int:
    """Return 1 if a measure has grown by more than the allowed ratio."""
    found = release_footprint.compare(options.against, options.program)
    ratios = {name: ours / before for name, (ours, before) in found.items()}
    rows = [["", "now", options.against, "ratio"]]
    rows += [[name, *(f"{x:.3g}" for x in (*found[name], ratios[name]))] for name in found]
    report.show(rows)
    if options.write_docs:
        program = " --program PROGRAM" if options.program else ""
        report.write_section(
            "footprint-release",
            f"Memory and start time compared with {options.against}",
            [
                "Each side runs three daemons. The pool is empty, except in the last row, where a replicated volume has been mounted and healed.",
                f"The goal is a ratio of at most {release_footprint.RATIO_MAX}.",
                f"The release runs with {'its own' if options.program else 'the same'} Python and libraries.",
            ],
            report.markdown(rows),
            repeat=f"footprint --against {options.against}{program}",
        )
    if options.json:
        print(json.dumps({"name": "footprint", "against": options.against, "ratios": ratios}))
    return int(max(ratios.values()) > release_footprint.RATIO_MAX)


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bench footprint", description=__doc__)
    parser.add_argument("--package", type=Path, help="our .deb (default: built now)")
    parser.add_argument(
        "--against", metavar="RELEASE", help="compare with a release, such as 0.8.0, instead"
    )
    parser.add_argument(
        "--program", type=Path, help="that release's installed gd2raft, with its own Python"
    )
    arguments.output(parser)
    options = parser.parse_args(words)
    if options.against:
        return _against_release(options)
    etcd = etcd_build.newest()
    with contextlib.ExitStack() as stack:
        directory = Path(
            stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-footprint-"))
        )
        package = options.package or directory / "gd2raft.deb"
        if not options.package:
            _output_of(sys.executable, report.DOCS / "deploy/package/debian.py", package)
        sides = (
            stack.enter_context(Ours(directory / "ours")),
            stack.enter_context(theirs.RealGlusterd(SIZE)),
            stack.enter_context(Etcd(directory / "etcd", etcd)),
        )
        time.sleep(REST_S)
        memory = [
            statistics.median(psutil.Process(pid).memory_info().rss / MIB for pid in side.pids)
            for side in sides
        ]
        rounds = [[_start_s(side) for side in sides] for _ in range(ROUNDS)]
        found = {
            "memory at rest (RSS), MiB": memory,
            "start until it answers, s": [statistics.median(s) for s in zip(*rounds, strict=True)],
            "installed, MiB": _installed_mib(package, etcd),
        }
    rows = [
        ["", "gd2raft", sides[1].label, f"etcd {etcd_build.VERSION}", "ours/glusterd", "ours/etcd"]
    ]
    for name, (ours, *others) in found.items():
        rows.append([name, *(f"{x:.3g}" for x in (ours, *others, *(ours / o for o in others)))])
    report.show(rows)
    if options.write_docs:
        facts = [
            f"Each system runs three daemons in an empty pool, and memory is their median. The start time is that of a killed daemon, as the median of {ROUNDS} alternating rounds.",
            "The installed size of gd2raft is its .deb, with its own Python and libraries. "
            "For glusterd it is glusterfs-server and glusterd.so, without GlusterFS's libraries. For etcd it is the stripped server.",
        ]
        report.write_section(
            "footprint", "Memory, start time and size", facts, report.markdown(rows)
        )
    if options.json:
        print(json.dumps({"name": "footprint", "sides": rows[0][1:4], **found}))
    return 0
