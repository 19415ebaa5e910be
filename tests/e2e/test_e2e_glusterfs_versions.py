"""Debian 13 (GlusterFS 11), pools of GlusterFS 10 and 11, and clients of 9 to 11."""

import os
import signal
from pathlib import Path

import pytest
from kit.machine import run_well
from kit.network import brick, defaults, health_says, ip, knows, probe, reaches_all, replicated
from kit.network import mounted as mounted_as
from kit.peer import BIN, Peer
from kit.pool import MakePool
from kit.traffic import Writer

from bench import debian
from bench.rig.machine_kinds import Machine
from bench.rig.rest import RestResponse
from bench.rig.waiting import until

# on a new machine the first of them waits for debootstrap
pytestmark = [pytest.mark.real, pytest.mark.timeout(1500)]
OPTION_OF_10, OPTION_OF_11 = "rebalance.ensure-durability", "cluster.rmdir-optimize"


def op_versions(peer: Peer) -> tuple[int, int]:
    """Return the pool's op-version and the highest possible one."""
    found = {option["key"]: option["value"] for option in peer.get("/v1/cluster/options")}
    return int(found["cluster.op-version"]), int(found["cluster.max-op-version"])


def switch_on(peer: Peer, option: str) -> RestResponse:
    return peer.call("POST", "/v1/volumes/v/options", {"options": {option: "on"}})


def raise_to_11(peer: Peer) -> RestResponse:
    return peer.call("POST", "/v1/cluster/options", {"options": {"cluster.op-version": "110000"}})


def has_simple_quota(peer: Peer) -> bool:
    (pid,) = peer.brick_pids()
    return "simple-quota.so" in peer.machine.seen(Path(f"/proc/{pid}/maps")).read_text()


def mounted(client: Machine, server: Peer) -> Path | None:
    """Mount volume v on that machine. Return the path that the test sees, or None on failure."""
    target, log = client.directory / "v", client.directory / "v.log"
    target.mkdir(exist_ok=True)
    source = f"{server.address}:/v"
    done = client.run(["mount", "-t", "glusterfs", "-o", f"log-file={log}", source, target])
    return None if done.returncode else client.seen(target)


def debian_12(machine: Machine) -> None:
    if debian.running() != 12:
        machine.install_debian(12)


def test_a_volume_works_through_its_lifecycle_on_debian_13(make_pool: MakePool) -> None:
    pool = make_pool(2, "namespaces")
    first, second = pool.peers
    for peer in pool.peers:
        peer.machine.install_debian(13)
    pool.start().form()
    assert op_versions(first) == (110000, 110000)
    pool.made("v", replica=2)
    pool.online("v")
    assert has_simple_quota(first)
    assert switch_on(first, OPTION_OF_11).status == 200
    first.gd2_done("volume", "profile", "v", "start")
    writer = Writer(pool.mount("v").path)
    for number in range(20):
        writer.write(f"d/{number}")
    assert "WRITE" in first.gluster("volume", "profile", "v", "info").out

    first.gd2_done(
        "volume", "replace-brick", "v", second.brick("v"), second.brick("new"), "commit", "force"
    )
    healed = second.brick_directory("new")
    until(
        lambda: [f.stat().st_size for f in healed.glob("d/*")] == [3000] * 20,
        "the volume is healed",
    )
    until(
        lambda: (
            first.gluster("volume", "heal", "v", "statistics", "heal-count").out.count("entries: 0")
            == 2
        ),
        "no heal is pending",
    )

    first.must(
        "POST",
        "/v1/volumes/v/expand",
        {"bricks": [peer.brick("more") for peer in pool.peers], "force": True},
    )
    first.gd2_done("volume", "rebalance", "v", "start", "force")
    until(
        lambda: first.gluster("volume", "rebalance", "v", "status").out.count("completed") == 2,
        "the volume is rebalanced",
    )
    assert any(first.brick_directory("more").glob("d/*"))
    writer.check()
    pool.remove("v")
    assert not first.brick_pids() and not second.brick_pids()


def test_a_pool_is_upgraded_from_glusterfs_10_to_11_under_an_old_client(
    make_pool: MakePool,
) -> None:
    pool = make_pool(2, "namespaces", spare=1)
    (new, old), (client,) = pool.peers, pool.spare
    new.machine.install_debian(13)
    debian_12(old.machine)
    # by hand: GD2_E2E_CLIENT=11 is GlusterFS 9, which costs another debootstrap
    nine = os.environ.get("GD2_E2E_CLIENT") == "11"
    if nine:
        client.install_debian(11)
    else:
        debian_12(client)
    too_old = f"client {client.address} has GlusterFS {9 if nine else 10}"
    pool.start().admit().form()
    assert op_versions(new) == (100000, 100000)
    pool.made("v", replica=2)
    pids = pool.online("v")
    assert has_simple_quota(new) and not has_simple_quota(old)
    option = "/v1/volumes/v/options/network.compression.min-size"
    assert [peer.get(option)["value"] for peer in (old, new)] == ["0", "1024"]
    path = mounted(client, new)
    assert path
    writer = Writer(path, every_s=0.5)
    writer.start()
    (pool.mount("v").path / "by-11").write_text("new client")
    assert (old.brick_directory("v") / "by-11").read_text() == "new client"
    (path / "by-11").unlink()
    for refusal in (switch_on(new, OPTION_OF_11), raise_to_11(new)):
        assert f"peer {old.address} supports up to 100000 (GlusterFS 10)" in refusal.message
    answer = switch_on(old, OPTION_OF_10)
    assert too_old in answer.message if nine else answer.status == 200

    old.machine.install_debian(13)
    old.restart().ready()
    until(lambda: op_versions(new) == (100000, 110000), "the pool knows of the upgrade")
    new.gd2_done("volume", "profile", "v", "start")
    until(
        lambda: new.gluster("volume", "profile", "v", "info", "cumulative").out.count("WRITE") == 2,
        "the brick of GlusterFS 10 that still runs follows options",
    )
    assert pool.online("v") == pids
    outdated = f"(pid {pids[old.brick('v')]}) still runs GlusterFS 10"
    health_says(new, "PROCESS_OUTDATED", outdated)
    old.kill_process(pids[old.brick("v")], signal.SIGTERM)
    health_says(new, "BRICK_OFFLINE", "was stopped")
    new.gd2_done("volume", "start", "v", "force")
    until(lambda: pool.online("v") != pids, "the brick is started again")
    assert has_simple_quota(old) and outdated not in str(new.get("/v1/health"))

    assert "gd2 volume set all cluster.op-version 110000" in switch_on(new, OPTION_OF_11).message
    assert raise_to_11(old).status == 200
    refusal = switch_on(old, OPTION_OF_11)
    assert refusal.code == "old-client" and f"volume v: {too_old} (" in refusal.message
    writer.end()
    writer.check()
    run_well(client, ["umount", client.directory / "v"])
    until(
        lambda: switch_on(new, OPTION_OF_11).status == 200,
        "the op-version is set without that client",
    )
    assert not mounted(client, new)
    assert "op-version which is not supported" in (client.directory / "v.log").read_text()
    health_says(old, "MOUNT_FAILED", f"client {client.address} was refused")
    new.must("DELETE", "/v1/volumes/v/options", {"options": [OPTION_OF_11]})
    assert mounted(client, new)
    assert "was refused" not in str(old.get("/v1/health"))


def test_a_daemon_that_listens_on_an_ipv6_address_works_across_the_upgrade_to_11(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1, "namespaces")
    (peer,), address = pool.peers, "fd00:61::3"
    debian_12(peer.machine)
    ip(peer.machine, f"address add {address}/64 dev eth0 nodad")
    knows(peer.machine, f"{address} six")
    run_well(peer.machine, ["hostname", "six"])
    peer.configure(clientaddress=f"[{address}]:24007", peeraddress=f"[{address}]:24008")
    peer.address = address

    def gd2(words: str) -> str:
        options = ["--endpoints", f"http://[{address}]:24007", "--secret-file", peer.state / "auth"]
        done = peer.machine.run([BIN / "gd2", *options, "-y", *words.split()])
        assert done.returncode == 0, f"{words}: {done.stderr}"
        return done.stdout

    def start_daemon(starts: int) -> None:
        peer.start()
        until(lambda: peer.log.read_text().count("the daemon is ready") == starts, "it is up", 120)

    def start_volume(name: str) -> None:
        bricks = " ".join(brick(peer, "six", f"{name}{number}") for number in (1, 2))
        gd2(f"volume create {name} replica 2 {bricks} force accept-split-brain")
        gd2(f"volume start {name}")
        gd2(f"volume quota {name} enable")
        gd2(f"volume quota {name} limit-usage / 1GB")  # The daemon mounts the volume for this.
        until(lambda: " N " not in gd2(f"volume status {name}"), "every process is online", every=1)

    start_daemon(1)
    start_volume("old")
    pids = set(peer.brick_pids())
    peer.machine.install_debian(13)
    start_volume("new")
    pids_after = set(peer.brick_pids())
    assert len(pids) == 2 and pids < pids_after
    peer.kill()
    start_daemon(2)
    source = f"{address}:24007:/new"
    with mounted_as(peer.machine, source, "xlator-option=*.address-family=inet6") as path:
        reaches_all(path, "file", [peer.brick_directory(f"new{number}") for number in (1, 2)])
    assert set(peer.brick_pids()) == pids_after, "the daemon adopts the bricks of both versions"


def test_mounts_of_10_and_11_follow_a_pool_of_ipv6_addresses_to_a_backup_server(
    make_pool: MakePool,
) -> None:
    pool = make_pool(2, "namespaces", spare=2)
    first, second = pool.peers
    debian_12(pool.spare[0])
    pool.spare[1].install_debian(13)
    for number, machine in enumerate([first.machine, second.machine, *pool.spare], 1):
        ip(machine, f"address add fd00:61::{number}/64 dev eth0 nodad")
    defaults(pool).start().admit("fd00:61::3", "fd00:61::4")
    probe(first, "fd00:61::2")
    pool.admit("fd00:61::3", "fd00:61::4")
    replicated(pool, "v", ("fd00:61::1", "fd00:61::2"))
    family = "xlator-option=*.address-family=inet6"
    with (
        mounted_as(pool.spare[0], "fd00:61::2:/v", family) as of_10,
        mounted_as(pool.spare[1], "fd00:61::2:24007:/v", family) as of_11,
    ):
        second.kill()
        # The new graph cannot reach the second brick, which is harmless because nothing writes.
        first.gd2_done("volume", "set", "v", "performance.io-cache", "on", "accept-split-brain")
        for path in (of_10, of_11):
            graph = path / ".meta/graphs/active"
            until(lambda graph=graph: "v-io-cache" in os.listdir(graph), f"{path} follows")
