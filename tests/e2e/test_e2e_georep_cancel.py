"""A planned failover that is cancelled, in a session that uses another ssh port."""

import pytest
from kit.georep import assert_read_only, gsyncd_pids, session, until

from bench.georep import trees
from bench.rig import machine
from bench.rig.pool import GD2RAFT, pools

pytestmark = [
    pytest.mark.real,
    pytest.mark.timeout(900),
    pytest.mark.long,
]


@pytest.mark.parametrize("link", ["up", "down"])
def test_a_cancelled_failover_leaves_the_primary_writable_and_replicating(link: str) -> None:
    with pools(GD2RAFT, GD2RAFT) as (primary, secondary):
        primary.volume("v")
        secondary.volume("w")
        here, there = primary.mount("v"), secondary.mount("w")
        machine.stop_sshd(secondary.hosts[0])
        machine.start_sshd(secondary.hosts[0], 2222)
        token = secondary.gd2("georep", "invite", "w", "port", "2222").stdout.strip()
        primary.gd2("georep", "create", "v", token)

        until("the content check passes", lambda: session(primary)["content_check"] == "passed")
        workers = gsyncd_pids(primary, "worker")
        primary.run("kill", "-STOP", *map(str, workers))
        (here / "unsent").write_text("written while the worker hangs")
        primary.gd2("georep", "failover", "v", "no-wait")
        assert_read_only(here)
        if link == "down":
            machine.stop_sshd(secondary.hosts[0])
        primary.gd2("georep", "failover", "v", "cancel")
        (here / "later").write_text("written after the failover was cancelled")

        primary.run("kill", "-CONT", *map(str, workers), check=False)
        if link == "down":
            refused = primary.gd2("georep", "failover", "v", "no-wait", check=False)
            assert refused.returncode == 1 and "no ssh server listens" in refused.stderr
            (here / "refused").write_text("written after another failover was refused")
            machine.start_sshd(secondary.hosts[0], 2222)
        trees.until_equal(here, there)
        assert (there / "later").exists()
        assert_read_only(there)
