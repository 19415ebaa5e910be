"""Health and the stock `gluster` report what is really the case, and their advice works."""

import contextlib
import errno
import shlex
import signal
import subprocess
import xml.etree.ElementTree as ET
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from kit.network import defaults, knows, probe, replicated
from kit.peer import Peer
from kit.pool import MakePool, Pool
from kit.repair import kill_machine
from kit.stale_copies import OLD, files, filled
from kit.traffic import writing

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]


def findings(peer: Peer) -> dict[str, dict[str, Any]]:
    return {finding["code"]: finding for finding in peer.get("/v1/health")["findings"]}


def reported(peer: Peer, code: str, words: str = "") -> dict[str, Any]:
    until(
        lambda: words in findings(peer)[code]["what"] if code in findings(peer) else False,
        f"health reports {code} {words}",
        every=0.3,
    )
    return findings(peer)[code]


@contextlib.contextmanager
def xfs_disk(directory: Path) -> Iterator[Path]:
    image = directory.with_suffix(".img")
    directory.mkdir()
    with image.open("wb") as file:
        file.truncate(320 << 20)
    subprocess.run(["mkfs.xfs", "-q", image], check=True)
    subprocess.run(["mount", "-o", "loop", image, directory], check=True)
    try:
        yield directory
    finally:
        subprocess.run(["umount", "-l", directory], check=True)
        image.unlink()


@pytest.fixture
def spare_disk(pool: Pool) -> Iterator[Path]:
    with xfs_disk(pool[2].brick_directory("spare")) as disk:
        yield disk


def test_a_failed_disk_is_replaced_as_advised_and_the_volume_is_degraded_until_healed(
    pool: Pool, spare_disk: Path
) -> None:
    peer, new = pool[0], spare_disk / "new"
    with xfs_disk(pool[2].brick_directory("v")) as disk:
        options = {"storage.health-check-interval": "1"}
        pool.made("v", replica=3, options=options)
        pool.online("v")
        root = pool.mount("v").path
        for number in range(20):
            (root / str(number)).write_text("data")
        subprocess.run(["xfs_io", "-x", "-c", "shutdown", disk], check=True)
        advice = reported(peer, "DISK_FAILED", "Input/output error")["do"]
        reported(peer, "VOLUME_DEGRADED", f"{pool[2].brick('v')} is offline")
        assert "not mounted" not in peer.gd2("health").prose
        peer.gd2_done("volume", "heal", "v", "disable")
        command = advice.partition(": gd2 ")[2].replace("/NEW/PATH", str(new))
        peer.gd2_done(*shlex.split(command))
    what = reported(peer, "VOLUME_DEGRADED", "left to heal")["what"]
    assert f"brick {pool[2].brick('spare/new')} needs healing" in what
    assert peer.gd2("health", "--check").code == 1
    peer.gd2_done("volume", "heal", "v", "enable")
    until(
        lambda: peer.gd2("volume", "heal", "v") and peer.get("/v1/health")["healthy"],
        "the pool is healthy again",
        every=1.0,
    )
    assert len(files(new)) == 20

    state = root / ".meta/graphs/active/v-client-2/private"  # The heal can end before it connects.
    until(lambda: "connected = 1" in state.read_text(), "the mount reaches the new brick")
    (root / "busy").mkdir()
    with writing(root / "busy", every_s=0.0) as writer:
        assert all(peer.get("/v1/health")["healthy"] for _ in range(40)), "busy is not degraded"
    writer.check()
    pool.mounts[-1].detach()
    pool.remove("v")


def test_a_directory_at_its_hard_quota_is_reported_until_the_limit_is_raised(
    make_pool: MakePool,
) -> None:
    # On loopback, the bricks could reach the quotad of another test, which answers with EINVAL.
    pool = make_pool(1, "namespaces").start()
    peer, root = pool[0], filled(pool, "q", peers=(0, 0, 0), replica=3)
    for words in ("enable", "limit-usage /dir 1MB", "limit-usage / 1GB"):
        peer.gd2_done("volume", "quota", "q", *words.split())
    try:
        (root / "dir/large").write_bytes(b"x" * (2 << 20))
    except OSError as error:
        assert error.errno == errno.EDQUOT
    assert "directory /dir has reached" in reported(peer, "QUOTA_EXCEEDED")["what"]
    peer.gd2_done("volume", "quota", "q", "limit-usage", "/dir", "100MB")
    assert "QUOTA_EXCEEDED" not in findings(peer)


def test_replica_3_cannot_be_read_with_two_bricks_down(pool: Pool) -> None:
    root = filled(pool, "r", replica=3)
    assert files(root) == OLD
    pids = pool.online("r")
    for peer in pool.peers[1:]:
        peer.kill_process(pids[peer.brick("r")], signal.SIGTERM)
    reported(pool[0], "VOLUME_OFFLINE")

    def refuses_reads() -> bool:
        try:
            return not (root / "kept").read_text()
        except OSError as error:
            return error.errno == errno.ENOTCONN

    until(refuses_reads, "the mount refuses to read")
    pool.mounts[-1].detach()
    pool.remove("r")


def test_two_servers_have_one_name_each_and_get_recovery_advice(make_pool: MakePool) -> None:
    pool = make_pool(2, "namespaces")
    first, second = pool.peers
    for peer in pool.peers:
        knows(peer.machine, f"{first.address} node1", f"{second.address} node2")
    defaults(pool).start()
    probe(first, "node2")
    pool.whole()
    replicated(pool, "v", ["node1", "node2"])
    assert "Hostname: node1\n" in second.gluster("peer", "status").out
    assert {peer["name"] for peer in second.peers()} == {"node1", "node2"}
    first.kill_process(pool.online("v")[f"node1:{first.brick_directory('v')}"])
    until(lambda: "brick node1:" in second.gd2("events").out, "the event names node1")

    notice = findings(second)["TWO_SERVERS"]
    assert notice["severity"] == "info" and "gd2 peer probe" in notice["do"]
    assert "If node1 fails, they are refused until" in notice["what"]
    assert "Without node1, all volumes stay available" in notice["what"]

    multiplex = ("volume", "set", "all", "cluster.brick-multiplex", "on")
    assert first.gluster(*multiplex).out.startswith("volume set: success\nWarning: cluster.brick-")
    xml = ET.fromstring(first.gluster(*multiplex, "--xml").out)
    assert xml.findtext("opRet") == "0" and "Warning: " in (xml.findtext("opErrstr") or "")

    kill_machine(first)
    until(lambda: not second.status["quorum"], "the learner has no quorum")
    for line, words in {
        "volume set v network.ping-timeout 5": "Quorum not met. Volume operation not allowed.",
        "volume start v force": "Quorum not met. Volume operation not allowed.",
        f"volume remove-brick v replica 1 node1:{first.brick_directory('v')} force": "Quorum not met.",
        "peer detach node1 force": "Cluster quorum is not met.",
    }.items():
        refusal, hint = second.gluster(*line.split()).err.splitlines()
        assert f"failed: {words}" in refusal and "`gd2 cluster recover begin`" in hint
    assert "gd2 cluster recover begin" in findings(second)["NO_QUORUM"]["do"]
