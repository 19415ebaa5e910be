"""The work of every read is linear in the size of the pool, and runs beside the event loop."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from bench.rig.daemon import settings
from bench.rig.machine_kinds import NETWORK, claimed_net

pytestmark = [pytest.mark.root, pytest.mark.system]

FEW, MANY = 72, 144
"""Some routes work differently while up to 50 peers are online."""
LOOP_LINES_PER_PEER_MAX = 100
"""A peer comes with 5 volumes, 4 devices and 15 bricks. Describing any of those exceeds this."""
COMPARE_LOGS = ("/v1/cluster/recovery", "/v1/cluster/histories/{peer}")
"""These routes read the Raft log on the loop, and the test stores its pool in that log."""
LINEAR, SLACK_LINES = 1.4 * MANY / FEW, 2000
"""Linear work doubles, and quadratic work grows fourfold."""


def test_every_read_is_linear_and_leaves_the_event_loop_free(tmp_path: Path) -> None:
    program, file = Path(__file__).with_name("counted_reads.py"), tmp_path / "gd2raft.toml"
    flags = [f"--config={file}", f"--hooksdir={tmp_path}/hooks", "--glusterdsocket="]
    with claimed_net() as net:
        file.write_text(settings(tmp_path, f"{NETWORK}.{net}.1", restauth=False))
        done = subprocess.run(
            [sys.executable, program, f"{FEW},{MANY}", *flags],
            env=os.environ | {"PYTHONPATH": str(program.parents[2])},
            capture_output=True,
            text=True,
        )
    assert done.returncode == 0 and "Traceback" not in done.stderr, done.stderr
    few, many = json.loads(done.stdout)
    for route in ("/metrics", "/v1/health", "/v1/capacity", "/v1/volumes", "/db/dump"):
        assert many[route]["status"] == 200
        assert sum(many[route]["by_function"].values()) > 1.5 * sum(
            few[route]["by_function"].values()
        )

    faults = []
    for route, work in many.items():
        per_peer = (work["on_loop"] - few[route]["on_loop"]) / (MANY - FEW)
        if per_peer > LOOP_LINES_PER_PEER_MAX and route not in COMPARE_LOGS:
            faults.append(f"{route} runs {per_peer:.0f} lines on the loop for each peer")
        for function, lines in work["by_function"].items():
            before = few[route]["by_function"].get(function, 0)
            if lines > LINEAR * before + SLACK_LINES:
                faults.append(f"{route}: the lines of {function} grew from {before} to {lines}")
    assert not faults, "\n".join(faults)
