"""The long benchmarks run to completion and report plausible figures."""

import json
import subprocess
import sys

import pytest
from searches import long_only

from bench.common import report

pytestmark = [
    pytest.mark.real,
    pytest.mark.timeout(900),
    long_only,
]


def figures(*words):
    command = [sys.executable, "-m", "bench", *words, "--json"]
    done = subprocess.run(command, cwd=report.DOCS.parent, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout.splitlines()[-1])


def test_a_fleet_keeps_its_leader_under_every_read() -> None:
    command = [sys.executable, "-m", "bench", "fleet", "--peers", "60", "--json"]
    done = subprocess.run(command, cwd=report.DOCS.parent, capture_output=True, text=True)
    assert done.stdout.endswith("}\n"), done.stderr  # The exit status also judges elapsed times.
    found = json.loads(done.stdout.splitlines()[-1])
    assert found["elections"] == 0
    assert min(found["longest_stall_s"], found["slowest_read_s"], found["leader_memory_mib"]) > 0
    timed = {(each["phase"], each["what"]) for each in found["timings"]}
    assert {("healthy", "GET /v1/capacity"), ("a zone offline", "GET /metrics")} <= timed


def test_in_a_larger_pool_a_join_sends_more_only_to_the_new_peer():
    small, large = figures("growth", "--sizes", "10,1000")["by_peers"].values()
    assert large["join_kib"] > 2 * small["join_kib"]
    assert large["join_learner_kib"] < 2 * small["join_learner_kib"]


def test_the_footprint_covers_three_programs():
    found = figures("footprint")
    assert [name.split()[0] for name in found["sides"]] == ["gd2raft", "glusterd", "etcd"]
    assert min(*found["memory at rest (RSS), MiB"], *found["installed, MiB"]) > 1
