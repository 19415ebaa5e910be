"""Runs `bench peers` in a new process, so that no run inherits another's code or priority."""

import argparse
import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

from bench.rig.waiting import NotDone

ROOT = Path(__file__).resolve().parents[2]


def measure(root: Path, peers: int, options: argparse.Namespace, *more: str) -> dict[str, Any]:
    """Return the results of the benchmark in `root`, with "failed" if it stopped early."""
    command = [sys.executable, "-m", "bench", "peers", "--json", *more]
    command += ["--peers", str(peers), "--seed", str(options.seed)]
    command += ["--folder", str(options.directory.resolve())] if options.directory else []
    path = os.pathsep.join(map(str, (root, root / "cli", root / "volgen")))
    with subprocess.Popen(
        command, cwd=root, env=os.environ | {"PYTHONPATH": path}, stdout=subprocess.PIPE, text=True
    ) as process:
        try:
            output = process.communicate()[0]
        finally:
            process.terminate()  # Unlike SIGKILL, this lets it stop its daemons.
    try:
        return dict(json.loads(output.splitlines()[-1]))
    except IndexError, ValueError:
        raise NotDone("the run gave no results; the messages above give the cause") from None
