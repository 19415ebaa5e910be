"""`bench peers --against COMMIT`: the same experiments on this code and on an earlier commit.

Each side runs its own version of the benchmark in a new process, because the benchmark forks the
daemons from itself. The sides run one after the other, since each needs the whole machine.
"""

from __future__ import annotations

import argparse
import io
import json
import os
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path
from typing import Any

from bench.common import report
from bench.rig.sides import NotDone

ROOT = Path(__file__).resolve().parents[2]
EXPERIMENTS = "memory,rest,commands,spread,lists,leader"
FULL_PEERS, QUICK_PEERS = 1000, 100
ROWS = {
    "form_s": "form the pool, s",
    "join_ms": "one more peer joins, ms",
    "start_ms": "volume start, ms",
    "spread_p99_ms": "a change reaches every peer, p99, ms",
    "leader_kill_s": "leader killed, writes work again, s",
    "cluster_status_ms": "`cluster status`, ms",
    "idle_cores": "cores used at rest",
    "memory_gib": "memory, GiB",
}
GOALS_COMMIT = "5cbd5c9"
"""The last commit before TLS and health checks. The goals are ratios to it, with FULL_PEERS."""
GOALS = {
    "form_s": 1.5,
    "join_ms": 2.0,
    "start_ms": 1.25,
    "spread_p99_ms": 1.1,
    "leader_kill_s": 1.25,
    "cluster_status_ms": 1.5,
    "idle_cores": 1.25,
}


def compare(options: argparse.Namespace) -> int:
    try:
        with tempfile.TemporaryDirectory(prefix="gd2-against-") as directory:
            unpack(options.against, Path(directory))
            theirs = _measure(Path(directory), options.against, options)
        ours = _measure(ROOT, "this code", options)
    except NotDone as error:
        print(f"bench peers: {error}", file=sys.stderr)
        return 1
    ratios = {name: ours[name] / theirs[name] for name in ROWS}
    rows = [["", "now", options.against, "ratio"]]
    rows += [
        [text, f"{ours[name]:.3g}", f"{theirs[name]:.3g}", f"{ratios[name]:.2f}"]
        for name, text in ROWS.items()
    ]
    if options.against.startswith(GOALS_COMMIT) and options.peers == FULL_PEERS:
        goals = ["goal", *(_verdict(name, ratios[name]) for name in ROWS)]
        rows = [[*row, goal] for row, goal in zip(rows, goals, strict=True)]
    report.show(rows)
    if options.write_docs:
        report.write_section(
            "peers-against",
            "Many peers, against an earlier commit",
            [
                f"Each side ran once, with {options.peers} real daemons on one machine, and with "
                "its own version of the benchmark.",
                "The join, the leader's death and the status are single samples.",
                f"`--quick` uses {QUICK_PEERS} peers and takes about six minutes.",
            ],
            report.markdown(rows),
            repeat=f"peers --against {options.against} --peers {options.peers}",
        )
    if options.json:
        other = {name: theirs[name] for name in ROWS}
        print(
            json.dumps(
                ours | {"against": options.against, "theirs": other, "ours_over_theirs": ratios}
            )
        )
    return 0


def _verdict(name: str, ratio: float) -> str:
    goal = GOALS.get(name)
    return "" if goal is None else f"{goal:g} {'met' if ratio <= goal else 'MISSED'}"


def unpack(commit: str, directory: Path) -> None:
    command = ["git", "-C", str(ROOT), "archive", "--end-of-options", commit]
    done = subprocess.run(command, capture_output=True, check=False)
    if done.returncode:
        raise NotDone(
            f"cannot read commit {commit}: {done.stderr.decode().strip()}; check its name, and "
            "run `git fetch --unshallow` in a shallow clone"
        )
    with tarfile.open(fileobj=io.BytesIO(done.stdout)) as archive:
        archive.extractall(directory)


def _measure(root: Path, side: str, options: argparse.Namespace) -> dict[str, Any]:
    print(f"bench peers: measuring {side} with {options.peers} peers", file=sys.stderr)
    command = [sys.executable, "-m", "bench", "peers", "--json", "--only", EXPERIMENTS]
    command += ["--peers", str(options.peers), "--seed", str(options.seed)]
    command += ["--folder", str(options.directory.resolve())] if options.directory else []
    path = os.pathsep.join(map(str, (root, root / "cli", root / "volgen")))
    with subprocess.Popen(
        command, cwd=root, env=os.environ | {"PYTHONPATH": path}, stdout=subprocess.PIPE, text=True
    ) as process:
        try:
            output = process.communicate()[0]
        finally:
            process.terminate()  # Unlike SIGKILL, this lets it stop its daemons.
    if process.returncode:
        raise NotDone(f"the run of {side} failed; the messages above give the cause")
    found: dict[str, Any] = json.loads(output.splitlines()[-1])
    if missing := [name for name in ROWS if not found.get(name)]:
        raise NotDone(f"{side} did not measure {', '.join(missing)}; choose a later commit")
    return found
