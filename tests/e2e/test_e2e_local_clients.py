"""Clients on a peer's own machine: a mount through a loopback address, and `heal info`."""

import signal

import pytest
from kit.network import defaults, mounted, replicated
from kit.pool import MakePool, Pool

from bench.rig.waiting import until
from gd2raft.gluster.mount_readiness import WAIT_S

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]


def test_local_clients_stay_with_their_daemon_and_only_mounts_wait_for_other_peers(
    make_pool: MakePool,
) -> None:
    pool = defaults(make_pool(3, "namespaces"), glusterdsocket="/run/glusterd.socket")
    pool.start().form()
    replicated(pool, "v", [peer.address for peer in pool.peers])
    a_mount_through_localhost_finds_its_daemon_again(pool)
    heal_info_answers_on_the_only_peer_that_has_booted(pool)


def a_mount_through_localhost_finds_its_daemon_again(pool: Pool) -> None:
    peer = pool[0]
    log = peer.directory / "client.log"
    with mounted(peer.machine, "localhost:/v") as mount:
        graph = mount / ".meta/graphs/active"
        assert not (graph / "v-io-cache").exists()
        peer.kill(signal.SIGTERM)
        until(lambda: "Exhausted all volfile servers" in log.read_text(), "the mount has given up")
        peer.start().ready()
        pool.whole()
        peer.gd2_done("volume", "set", "v", "performance.io-cache", "on")
        until(lambda: "v-io-cache" in log.read_text(), "the mount has the new volfile")
        (mount / "file").write_text("text")
        until((graph / "v-io-cache").exists, "the mount uses the new graph")


def heal_info_answers_on_the_only_peer_that_has_booted(pool: Pool) -> None:
    for peer in pool.peers:
        peer.kill(signal.SIGTERM)
        for pid in peer.machine.gluster_processes():
            peer.kill_process(pid)
    pool[0].machine.unplug()
    pool[2].machine.unplug()
    alone = pool[1].start().ready()
    until(alone.brick_pids, "its brick runs")

    def connected() -> bool:
        done = alone.machine.run(["gluster", "volume", "heal", "v", "info"], 2 * WAIT_S)
        assert done.stdout.count("Status: ") == 3, done
        return "Status: Connected" in done.stdout

    until(connected, "heal info shows the local brick")
    assert "a client is waiting" not in alone.log.read_text()
