"""A real glusterd with brick multiplexing is taken over and returns, and its processes stay."""

import xml.etree.ElementTree as ET
from pathlib import Path

from takeover_kit import ForkedCluster, pytestmark

from bench.rig.waiting import wait_for

__all__ = ["pytestmark"]


def pids(cluster: ForkedCluster, *volumes: str) -> tuple[set[int], set[int]]:
    """Return the pids that the status shows for the bricks, and for the self-heal daemon."""
    cluster.until_adopted(cluster.peers[0], *volumes)
    nodes = [
        ((node.findtext("path") or "").startswith("/"), int(node.findtext("pid") or 0))
        for volume in volumes
        for node in ET.fromstring(cluster.gluster("--xml", "volume", "status", volume)).iter("node")
    ]
    return {pid for brick, pid in nodes if brick}, {pid for brick, pid in nodes if not brick}


def running(cluster: ForkedCluster, word: str) -> set[int]:
    return {pid for pid, words in cluster.peers[0].processes().items() if word in words}


def test_shared_processes_keep_running_through_a_takeover_and_back(tmp_path: Path) -> None:
    with ForkedCluster(1, tmp_path) as cluster:
        (peer,) = cluster.peers
        cluster.gluster("volume", "set", "all", "cluster.brick-multiplex", "on")
        for name in "first", "busy":
            cluster.volume(name, ["replica", "2"], 2)
        for name in "later", "other":
            cluster.volume(name, ["replica", "2"], 2, start=False)
        cluster.gluster("volume", "set", "other", "performance.io-thread-count", "4")
        bricks, healers = before = pids(cluster, "first", "busy")
        assert len(bricks) == len(healers) == 1
        client = cluster.mount("busy")

        cluster.take_over(peer)
        assert pids(cluster, "first", "busy") == before
        cluster.gluster("volume", "stop", "first")  # Both processes were started for this volume.
        cluster.gluster("volume", "start", "later")
        cluster.gluster("volume", "start", "other")
        assert pids(cluster, "busy", "later") == before
        ours, _ = pids(cluster, "other")
        assert running(cluster, "brick") == bricks | ours and len(ours - bricks) == 1
        assert running(cluster, "glustershd") == healers and client.goes_on()

        cluster.go_back(peer)
        assert (pids(cluster, "busy", "later")[0], pids(cluster, "other")[0]) == (bricks, ours)
        cluster.gluster("volume", "stop", "later")
        cluster.gluster("volume", "start", "first")
        assert pids(cluster, "first", "busy")[0] == bricks
        assert running(cluster, "brick") == bricks | ours
        wait_for("one self-heal daemon runs", lambda: len(running(cluster, "glustershd")) == 1)
        assert client.goes_on() and client.end() == []
