"""Real daemons whose disks stall together, with the fault of `bench chaos`."""

import random
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from bench.chaos import faults
from bench.chaos.pool import Daemon, Pool
from bench.rig.rest import request_once
from bench.rig.waiting import wait_for
from gd2raft.store.raft.settings import Settings

STALL_S = 1.5 * Settings().election_max_s


def commit(daemon: Daemon) -> None:
    """Make a change over a connection whose timeout outlasts the stall."""
    request_once(daemon.host, daemon.state, "POST", "/v1/cluster/voters", {"voters": 3})


@pytest.mark.real
@pytest.mark.timeout(180)
def test_the_leader_stays_when_the_disks_of_all_voters_stall(tmp_path: Path) -> None:
    dice = random.Random(1)
    with Pool(3, tmp_path, dice) as pool, ThreadPoolExecutor(1) as client:
        first = pool.daemons[0]
        wait_for("all vote", lambda: len((first.status() or {}).get("voters", ())) == 3, 60, 0.2)
        pool.wait_caught_up(pool.daemons)
        term = first.status()["term"]
        with faults.stall_all_disks(pool, dice):
            change = client.submit(commit, first)
            time.sleep(STALL_S)  # This is the length of the fault.
            assert not change.done(), "a change was acknowledged without a flush"
        change.result()
        pool.wait_caught_up(pool.daemons)
        assert [daemon.status()["term"] for daemon in pool.daemons] == [term] * 3, first.log_tail()
