"""The stock `gluster` command of glusterfs-cli against a pool of real daemons."""

import re
import xml.etree.ElementTree as ET
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest
from kit.peer import Peer, Ran
from kit.pool import MakePool, Pool

from bench.rig.glusterd_rpc import Glusterd
from bench.rig.waiting import until

pytestmark = pytest.mark.real


def done(peer: Peer, *words: object) -> str:
    """Run a command that must succeed, and return its output."""
    ran = peer.gluster(*words)
    assert ran.code == 0, f"gluster {' '.join(map(str, words))}: {ran}"
    return ran.out


def xml(peer: Peer, *words: object) -> ET.Element:
    return ET.fromstring(peer.gluster(*words, "--xml").out)


def refused(peer: Peer, *words: object) -> Ran:
    ran = peer.gluster(*words)
    assert ran.code == 1, ran
    return ran


@pytest.mark.first
def test_the_gluster_command_manages_a_volume_through_its_lifecycle(pool: Pool) -> None:
    peer, bricks = pool[0], [peer.brick("gv0") for peer in pool.peers]
    assert peer.gluster("volume", "info") == (0, "", "No volumes present\n")
    assert "success" in done(peer, "volume", "create", "gv0", "replica", 3, *bricks, "force")
    again = refused(peer, "volume", "create", "gv0", "replica", 3, *bricks, "force")
    assert again.err == "volume create: gv0: failed: Volume gv0 already exists\n"
    assert refused(peer, "volume", "status", "gv0").err == "Volume gv0 is not started\n"
    done(peer, "volume", "start", "gv0")
    again = refused(peer, "volume", "start", "gv0")
    assert again.err == "volume start: gv0: failed: Volume gv0 already started\n"

    info = done(peer, "volume", "info")
    assert "Volume Name: gv0\nType: Replicate\n" in info
    assert "Number of Bricks: 1 x 3 = 3\nTransport-type: tcp\n" in info
    assert f"Brick2: {bricks[1]}\n" in info
    rows = xml(peer, "volume", "status", "gv0").findall(".//node")
    assert [row.findtext("status") for row in rows] == ["1"] * 6, "bricks and self-heal daemons"
    assert rows[3].findtext("path") == "localhost"
    assert "Inode Count" in done(peer, "volume", "status", "gv0", "detail")
    for what in ("clients", "mem", "inode", "fd", "callpool", "client-list", "tasks"):
        done(peer, "volume", "status", "gv0", what)

    done(peer, "volume", "set", "gv0", "performance.io-cache", "on", "network.ping-timeout", 20)
    assert "network.ping-timeout: 20\n" in done(peer, "volume", "info", "gv0")
    assert "(DEFAULT)" in done(peer, "volume", "get", "gv0", "cluster.lookup-optimize")
    assert len(xml(peer, "volume", "get", "gv0", "all").findall(".//Opt")) > 200
    done(peer, "volume", "reset", "gv0", "network.ping-timeout")
    wrong = refused(peer, "volume", "set", "gv0", "foo.bar", 1)
    assert wrong.err.startswith("volume set: failed: option : foo.bar does not exist\n")

    started = refused(peer, "volume", "delete", "gv0")
    assert "Volume gv0 has been started.Volume needs to be stopped" in started.err
    done(peer, "volume", "stop", "gv0")
    done(peer, "volume", "delete", "gv0")
    assert xml(peer, "volume", "info", "gv0").findtext("opErrno") == "30806"
    used = refused(peer, "volume", "create", "gv0", f"{bricks[1]}/none/deeper").err
    assert f"failed: Staging failed on {pool[1].address}. Error: " in used
    words, hint = used.splitlines()
    assert words.endswith(("No such file or directory ", "is already part of a volume"))
    assert hint.startswith("Hint: ")


def test_heal_info_and_profiles_are_reported(pool: Pool) -> None:
    peer = pool[0]
    pool.made("heals", replica=3)
    pool.online("heals")
    until(lambda: peer.gluster("volume", "heal", "heals").code == 0, "healing begins")
    assert (
        done(peer, "volume", "heal", "heals", "statistics", "heal-count").count("entries: 0") == 3
    )
    assert "Type of crawl: INDEX" in done(peer, "volume", "heal", "heals", "statistics")
    refused(peer, "volume", "profile", "heals", "info")
    done(peer, "volume", "profile", "heals", "start")
    assert done(peer, "volume", "profile", "heals", "info").count("Cumulative Stats:") == 3
    assert "Brick: " in done(peer, "volume", "top", "heals", "open")
    assert "Cleared stats" in done(peer, "volume", "top", "heals", "clear")

    asked = re.compile(r'^gd2raft_rpc_frames_total.*"out".*"(?:volume.ask|bricks.status)".*', re.M)
    before = asked.findall(peer.text("/metrics"))
    done(peer, "get-state", "odir", peer.directory, "file", "detail.txt", "detail")
    assert asked.findall(peer.text("/metrics")) == before != [], "get-state asks no other peer"
    state = (peer.directory / "detail.txt").read_text()
    assert ".Brick1.status: Started" in state
    assert ".Brick1.Client1.opversion: " in state
    assert ".Brick2.path: " in state
    assert ".Brick2.status" not in state
    pool.remove("heals")


def test_bricks_are_added_and_removed(pool: Pool) -> None:
    peer = pool[0]
    pool.made("grows", peers=[0, 1])
    clients = xml(peer, "volume", "status", "grows", "clients").findall(".//clientCount")
    assert [count.text for count in clients] == ["0", "0"]
    new = pool[2].brick("grows-new")
    done(peer, "volume", "add-brick", "grows", new, "force")
    done(peer, "volume", "rebalance", "grows", "start")

    def ended(*words: object) -> bool:
        return "in progress" not in peer.gluster(*words).out

    until(lambda: ended("volume", "rebalance", "grows", "status"), "the rebalance ends")
    assert xml(peer, "volume", "status", "grows", "tasks").findtext(".//statusStr") == "completed"
    done(peer, "volume", "remove-brick", "grows", new, "start")
    until(lambda: ended("volume", "remove-brick", "grows", new, "status"), "the brick is empty")
    done(peer, "volume", "remove-brick", "grows", new, "commit")
    assert new not in done(peer, "volume", "info", "grows")
    forced = xml(peer, "volume", "remove-brick", "grows", pool[1].brick("grows"), "force")
    assert (forced.findtext("opRet"), forced.find(".//task-id")) == ("0", None)
    pool.remove("grows")


def test_peers_are_listed_and_unsupported_commands_are_reported(pool: Pool) -> None:
    peer = pool[0]
    rows = [line.split("\t") for line in done(peer, "pool", "list").splitlines()]
    assert [row[1].strip() for row in rows[1:]] == [pool[1].address, pool[2].address, "localhost"]
    assert done(peer, "peer", "status").count("State: Peer in Cluster (Connected)") == 2
    assert "already in peer list" in done(peer, "peer", "probe", pool[1].address)
    assert "not needed" in done(peer, "peer", "probe", peer.address)
    assert xml(peer, "peer", "probe", "localhost").findtext("opErrno") == "1"
    assert done(peer, "snapshot", "list") == "No snapshots present\n"
    assert "Snapshot (s1) does not exist" in refused(peer, "snapshot", "activate", "s1").err
    described = ET.fromstring(done(peer, "volume", "set", "help-xml")).findall("option")
    assert len(described) > 200
    assert all(option.findtext("description") for option in described), "GlusterFS's own"
    assert "UUID: " in done(peer, "system::", "uuid", "get")
    state = done(peer, "get-state", "odir", peer.directory, "file", "state.txt")
    assert str(peer.directory / "state.txt") in state
    assert (peer.directory / "state.txt").read_text().startswith(f"[Global]\nMYUUID: {peer.id}\n")


def test_a_peer_can_be_used_immediately_after_its_probe(make_pool: MakePool) -> None:
    """This uses RPC, because `gluster` takes longer to start than the peer takes to join.

    A forked daemon would have its certificate immediately.
    """
    first, new = make_pool(2).without_forks().start().peers
    with closing(Glusterd(first.socket)) as here, closing(Glusterd(new.socket)) as there:
        here.probe(new.address)
        here.detach(new.address)
        assert here.peers() == []
        until(lambda: there.peers() == [], "the detached peer is notified")
        here.probe(new.address)
        assert [peer["connected"] for peer in here.peers() + there.peers()] == ["1", "1"]
        here.detach(new.address)
        here.probe(new.address)
        here.create_replicated("v", [first.brick("v"), new.brick("v")])
        assert there.info("v")["brick_count"] == "2"


def test_reads_are_accepted_over_tcp_and_changes_are_not(pool: Pool) -> None:
    def remote(*words: object) -> Ran:
        ran = pool[0].machine.run(
            ["gluster", f"--remote-host={pool[1].address}", "--mode=script", *map(str, words)]
        )
        return Ran(ran.returncode, ran.stdout, ran.stderr)

    pool.made("far", started=False, replica=3)
    assert remote("volume", "list") == (0, "far\n", "")
    assert remote("volume", "start", "far") == (1, "", "")
    assert pool[0].volumes()["far"]["state"] == "Created"
    pool.remove("far")


@pytest.mark.timeout(1500)  # on a new machine it waits for debootstrap
def test_heals_and_quotas_are_listed_through_the_socket_of_glusterd(make_pool: MakePool) -> None:
    """The peer has its own machine, because the paths that `gluster` uses are compiled in."""
    peer = make_pool(1, "namespaces")[0]
    peer.machine.install_debian(13)
    peer.socket = Path("/run/glusterd.socket")
    peer.configure()
    peer.start().ready()
    info = until(lambda: peer.machine.run(["cat", "/var/lib/glusterd/glusterd.info"]).stdout, "id")
    assert info == f"UUID={peer.id}\noperating-version=110000\n"
    bricks = [peer.brick(name) for name in ("a", "b", "c")]
    done(peer, "volume", "create", "v1", "replica", 3, *bricks, "force")
    done(peer, "volume", "start", "v1")
    healed = until(lambda: peer.gluster("volume", "heal", "v1", "info").out, "glfsheal answers")
    assert healed.count("Status: Connected") == 3
    # a smaller volume before it: with glusterd's graph, quotad of GlusterFS 11 would crash
    done(peer, "volume", "create", "v0", peer.brick("v0"), "force")
    done(peer, "volume", "start", "v0")
    done(peer, "volume", "quota", "v0", "enable")
    done(peer, "volume", "quota", "v1", "enable")
    done(peer, "volume", "quota", "v1", "limit-usage", "/", "1GB")
    until(lambda: "1.0GB" in peer.gluster("volume", "quota", "v1", "list").out, "usage is counted")
    quotad = done(peer, "volume", "status", "v1", "quotad")
    for _ in range(4):
        ran = peer.gluster("volume", "quota", "v1", "list")
        assert "1.0GB" in ran.out and ran.err == ""
    assert done(peer, "volume", "status", "v1", "quotad") == quotad
    with ThreadPoolExecutor(2) as users:  # Each `gluster` unmounts the same directory.
        lists = users.map(lambda _: done(peer, "volume", "quota", "v1", "list", "/"), range(4))
        assert ["1.0GB" in text for text in lists] == [True] * 4

    nobody = ["setpriv", "--reuid=65534", "gluster", "--log-file=/dev/null", "volume", "list"]
    for mode in ("755", "777"):
        peer.machine.run(["chmod", mode, str(peer.socket)])
        ran = peer.machine.run(nobody)
        assert ran.returncode != 0
        assert "v1" not in ran.stdout, "only root, whatever the mode of the socket"
