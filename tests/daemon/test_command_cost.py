"""The work that a command causes in a daemon with all features does not grow with the pool."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from bench.rig.daemon import settings
from bench.rig.machine_kinds import NETWORK, claimed_net

pytestmark = pytest.mark.root

SLACK = {"records": 100, "reconcile calls": 10, "disk calls": 100, "lines": 900}
"""Timers and threads make a function's counts vary. One unit for each of 990 items exceeds this."""


def test_a_command_causes_the_same_work_with_ten_and_a_thousand_volumes_and_peers(
    tmp_path: Path,
) -> None:
    program, file = Path(__file__).with_name("counted_daemon.py"), tmp_path / "gd2raft.toml"
    flags = [f"--config={file}", f"--hooksdir={tmp_path}/hooks", "--glusterdsocket="]
    with claimed_net() as net:
        file.write_text(settings(tmp_path, f"{NETWORK}.{net}.1"))
        done = subprocess.run(
            [sys.executable, program, tmp_path, *flags],
            env=os.environ | {"PYTHONPATH": str(program.parents[2])},
            capture_output=True,
            text=True,
        )
    assert done.returncode == 0 and "Traceback" not in done.stderr, done.stderr
    found = json.loads(done.stdout)
    assert {what.partition(" of ")[0] for what in found["many"]["create"]} == SLACK.keys()
    grown = [
        f"{command}: the {what} grew from {few} to {many}"
        for command in ("create", "set", "delete")
        for what, many in found["many"][command].items()
        if many > (few := found["few"][command].get(what, 0)) + SLACK[what.partition(" of ")[0]]
    ]
    assert not grown, "\n".join(grown)
