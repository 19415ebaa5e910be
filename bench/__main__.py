"""`python -m bench NAME [options]`: the benchmarks by name.

A benchmark is a module with `main(arguments) -> exit code`.
"""

from __future__ import annotations

import importlib
import signal
import sys
from types import FrameType

BENCHMARKS = {
    "commands": (
        "bench.commands.run",
        "the commands that both have, against the real glusterd: where do we lose?",
    ),
    "volfiles": (
        "bench.volfiles.run",
        "random volumes, options and commands: volume info and volfiles equal to the real glusterd's",
    ),
    "options": (
        "bench.options.run",
        "values of every option: does the real glusterd take the same, and can a volume be used with them?",
    ),
    "sim": (
        "bench.simulation.sim",
        "the store on a simulated clock, network and disk: thousands of lives, and bugs planted to be found",
    ),
    "peers": (
        "bench.peers.run",
        "a pool of many real daemons: forming, cost of commands, spread, deaths (--glusterd: of the real glusterd)",
    ),
    "observe": (
        "bench.observe.run",
        "what an open dashboard and a scrape of every peer every 15 s cost a pool at rest",
    ),
    "tree": (
        "bench.simulation.tree",
        "10,000 peers, simulated: how a change and the news of a lost peer go through the tree",
    ),
    "multiplex": (
        "bench.resources.multiplex",
        "many bricks: a process for each, or one for all of them (the real glusterd can do both)",
    ),
    "takeover": (
        "bench.takeover.run",
        "a cluster of real glusterds goes over to gd2raft and back under clients that write: what differs?",
    ),
    "reboot": (
        "bench.reboot.run",
        "a rolling reboot under a writing client, beside the real glusterd: errors and the longest write",
    ),
    "gluster": (
        "bench.gluster.run",
        "the stock command `gluster` on the real glusterd and on gd2raft: which answers differ?",
    ),
    "commit": ("bench.commit.run", "commits of three daemons with fsync, against etcd"),
    "commit-path": ("bench.commit.commit_path", "where the time of one commit goes"),
    "growth": (
        "bench.peers.growth",
        "real daemons among 10 to 10,000 simulated peers: what grows?",
    ),
    "volumes": (
        "bench.resources.many_volumes",
        "a pool with 5,000 volumes beside one with a single volume",
    ),
    "footprint": (
        "bench.resources.footprint",
        "memory, start and installed size, beside glusterd and etcd",
    ),
    "life": (
        "bench.life.run",
        "a volume with files is grown, balanced, shrunk and repaired under a writer and kill -9 of daemons",
    ),
    "space": (
        "bench.space.run",
        "volumes by size come, grow and go under kill -9 of daemons: do the records say what the disks say?",
    ),
    "openapi": (
        "bench.openapi.run",
        "schemathesis on both descriptions of REST: is it what it says?",
    ),
    "fuzz": (
        "bench.fuzz.run",
        "malformed and oversized input: do the parsers scale linearly, and does a daemon survive?",
    ),
    "chaos": (
        "bench.chaos.run",
        "kills, cuts, slow links and broken disks on real daemons under load: is what was promised kept?",
    ),
}


def main(arguments: list[str]) -> int:
    if not arguments or arguments[0] in ("-h", "--help"):
        print("usage: bench NAME [--json] [options]\n")
        for name, (_, about) in BENCHMARKS.items():
            print(f"  {name:12} {about}")
        return 0 if arguments else 2
    if arguments[0] not in BENCHMARKS:
        print(
            f"bench: no benchmark {arguments[0]!r}; there are: {', '.join(BENCHMARKS)}",
            file=sys.stderr,
        )
        return 2
    from bench.rig.sides import NotDone  # here: the list above needs no .venv

    signal.signal(signal.SIGTERM, _end)  # so that what a benchmark set up is taken down
    try:
        return int(importlib.import_module(BENCHMARKS[arguments[0]][0]).main(arguments[1:]))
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
