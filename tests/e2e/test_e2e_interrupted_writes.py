"""Replicas that a crash left different are not called healthy, although none accuses another."""

import os
import subprocess

import pytest
from kit import stale_copies as copies
from kit.backups import findings, power_off, set_option
from kit.pool import MakePool

from bench.rig.waiting import until

pytestmark = pytest.mark.real
ONLY_STORED = "import gd2raft.core.monitoring.volumes.heal_questions as q; q.NOTICED_S = 0.0"


def test_a_write_that_a_power_cut_interrupts_degrades_the_volume(make_pool: MakePool) -> None:
    pool = make_pool(2).start().form()
    slow_to_finish = {"performance.write-behind": "off", "cluster.post-op-delay-secs": "50"}
    root = copies.filled(pool, "v", slow_to_finish, replica=2)
    set_option(pool[0], "v", "cluster.self-heal-daemon", "off")
    files = [peer.brick_directory("v") / "image" for peer in pool.peers]

    command = ["dd", f"of={root}/image", "bs=3"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, bufsize=0) as writer:
        writer.stdin.write(b"new")
        until(lambda: all(f.exists() and f.read_text() == "new" for f in files), "it is written")
        assert "VOLUME_DEGRADED" not in findings(pool[0]), "a write in progress does not count"
        power_off(*pool.peers)
    assert all(any(os.getxattr(file, "trusted.afr.dirty")) for file in files)
    files[1].write_text("old")

    pool[1].altered(ONLY_STORED, after_imports=True)
    pool.start()
    assert not pool[0].get("/v1/health")["healthy"]
    pool.online("v")
    until(lambda: set(findings(pool[1])) >= {"VOLUME_DEGRADED"}, "the finding is stored")
    advice = "gd2 volume heal v enable"
    until(lambda: findings(pool[1])["VOLUME_DEGRADED"]["command"] == advice, "the bricks are back")
    stop = ("peer", "ok-to-stop", pool[0].address)
    assert "interrupted writes" in pool[1].gd2(*stop).out
    reset = pool[0].gd2("volume", "reset-brick", "v", pool[0].brick("v"), "start")
    assert reset.code == 1 and "interrupted writes" in reset.err

    pool[1].gd2(*advice.split()[1:])
    until(lambda: "VOLUME_DEGRADED" not in findings(pool[1]), "self-heal has finished", 60.0)
    assert files[0].read_text() == files[1].read_text()
    pool[1].gd2_done(*stop, "--wait")
