"""`bench peers --against COMMIT`: the same experiments on this code and on an earlier commit.

Each side runs its own version of the benchmark in a new process, because the benchmark forks the
daemons from itself. The sides run one after the other, since each needs the whole machine.
"""

import argparse
import contextlib
import io
import json
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from bench.common import old_sources, report
from bench.peers import child_run
from bench.peers.child_run import ROOT
from bench.peers.experiments import USUAL
from bench.rig.waiting import NotDone

FULL_PEERS, QUICK_PEERS = 1000, 100
ROWS = {
    "form_s": "form the pool, s",
    "join_ms": "one more peer joins, ms",
    "start_ms": "volume start, ms",
    "spread_p99_ms": "a change reaches every peer, p99, ms",
    "leader_kill_s": "leader killed, writes work again, s",
    "cluster_status_ms": "`cluster status`, ms",
    "idle_cores": "cores used at rest",
    "idle_messages_per_s": "messages per second at rest",
    "memory_gib": "memory, GiB",
}
ONLY_ROWS = {
    "form": {"form_s": ROWS["form_s"], "form_cpu_s": "CPU time of all daemons for that, s"},
    "rest": {name: ROWS[name] for name in ("idle_cores", "idle_messages_per_s")},
}
"""The rows of each experiment that can be compared alone."""


def compare(options: argparse.Namespace) -> int:
    try:
        with tempfile.TemporaryDirectory(prefix="gd2-against-") as directory:
            unpack(options.against, Path(directory))
            theirs = _measure(Path(directory), options.against, options)
        ours = _measure(ROOT, "this code", options)
    except NotDone as error:
        print(f"bench peers: {error}", file=sys.stderr)
        return 1
    ratios = {name: ours[name] / theirs[name] for name in _rows(options)}
    rows = [["", "now", options.against, "ratio"]]
    rows += [
        [text, f"{ours[name]:.3g}", f"{theirs[name]:.3g}", f"{ratios[name]:.2f}"]
        for name, text in _rows(options).items()
    ]
    report.show(rows)
    if options.write_docs:
        report.write_section(
            "peers-against",
            "Many peers, against an earlier commit",
            [
                f"Each side ran once, with {options.peers} real daemons on one machine, and with "
                "its own version of the benchmark.",
                "Forming the pool and the leader's death are single samples. Forming leaves out the "
                "last five peers, or the last one with 0.8.0 and earlier.",
            ],
            report.markdown(rows),
            repeat=f"peers --against {options.against} --peers {options.peers}"
            + (f" --only {options.only}" if options.only else ""),
        )
    if options.json:
        other = {name: theirs[name] for name in ratios}
        print(
            json.dumps(
                ours | {"against": options.against, "theirs": other, "ours_over_theirs": ratios}
            )
        )
    return 0


def _rows(options: argparse.Namespace) -> dict[str, str]:
    return ONLY_ROWS[options.only] if options.only else ROWS


def unpack(commit: str, directory: Path) -> None:
    """Extract the sources of a commit, or of a recorded release such as 0.8.0."""
    if (recorded := ROOT / "tests" / "released" / commit / "commit").is_file():
        commit = recorded.read_text().strip()
    command = ["git", "-C", str(ROOT), "archive", "--end-of-options", commit]
    done = subprocess.run(command, capture_output=True, check=False)
    if done.returncode:
        raise NotDone(
            f"cannot read commit {commit}: {done.stderr.decode().strip()}; check its name, and "
            "run `git fetch --unshallow` in a shallow clone"
        )
    with tarfile.open(fileobj=io.BytesIO(done.stdout)) as archive:
        archive.extractall(directory)
    old_sources.adapt(directory)


@contextlib.contextmanager
def environment_of(commit: str | None) -> Iterator[dict[str, str]]:
    """Yield the environment in which `gd2raft` and `gd2` are those of a commit or a release."""
    if commit is None:
        yield dict(os.environ)
        return
    with tempfile.TemporaryDirectory(prefix="gd2-against-") as directory:
        source = Path(directory)
        unpack(commit, source)
        shutil.rmtree(source / "bench")
        path = os.pathsep.join(map(str, (source, source / "cli", source / "volgen")))
        yield os.environ | {"PYTHONPATH": path}


def _measure(root: Path, side: str, options: argparse.Namespace) -> dict[str, Any]:
    print(f"bench peers: measuring {side} with {options.peers} peers", file=sys.stderr)
    found = child_run.measure(root, options.peers, options, "--only", options.only or USUAL)
    if "failed" in found:
        raise NotDone(f"the run of {side} failed; the messages above give the cause")
    if missing := [name for name in _rows(options) if not found.get(name)]:
        raise NotDone(f"{side} did not measure {', '.join(missing)}; choose a later commit")
    return found
