"""A new pool admits only root on its peers, and an upgraded one is closed without ending a mount."""

import re
import shlex
import signal

import pytest
from kit.machine import run_well
from kit.network import defaults, ip, knows, mounted, replicated
from kit.old_releases import install_current, unpacked
from kit.peer import Peer
from kit.pool import MakePool, Pool
from kit.snapshot_volumes import add_disk, take, volume
from kit.traffic import Writer
from releases import RELEASES

from bench.rig.machine_kinds import Machine
from bench.rig.pool import GD2RAFT, pools
from bench.rig.pool import Pool as Site
from bench.rig.waiting import until

pytestmark = pytest.mark.real

SECOND_ADDRESS = "10.77.7.4"
AS_NOBODY = ("setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups")
OPEN_IMAGE = """
import ctypes, os
api = ctypes.CDLL("libgfapi.so.0")
api.glfs_new.restype = api.glfs_open.restype = ctypes.c_void_p
volume = ctypes.c_void_p(api.glfs_new(b"v"))
api.glfs_set_volfile_server(volume, b"tcp", b"localhost", 24007)
api.glfs_set_logging(volume, b"/dev/null", 0)
os._exit(1 if api.glfs_init(volume) or not api.glfs_open(volume, b"/disk.img", os.O_RDONLY) else 0)
"""
"""Opens a file through libgfapi, as QEMU does."""


def can_write(machine: Machine, source: str) -> bool:
    target = machine.directory / "try"
    target.mkdir(exist_ok=True)
    script = (
        f'mount -t glusterfs -o log-file=$0.log {source} "$0" && mountpoint "$0" && touch "$0/f"'
    )
    done = machine.run(["sh", "-c", script, target])
    machine.run(["umount", "-l", target])
    return done.returncode == 0


def reads_inventory(machine: Machine, peer: Peer) -> bool:
    words = ["gluster", f"--remote-host={peer.address}", "volume", "info"]
    return "Volume Name: v" in machine.run(words).stdout


def findings(peer: Peer) -> dict[str, dict]:
    return {finding["code"]: finding for finding in peer.get("/v1/health")["findings"]}


def follow(peer: Peer, command: str) -> str:
    program, *words = shlex.split(command)
    assert program == "gd2"
    return peer.gd2_done(*words).out


def refused(peer: Peer) -> dict[str, dict]:
    return {each["reason"]: each for each in peer.get("/v1/clients")["refused"]}


def reach_from_second_address(client: Machine, peer: Peer) -> None:
    ip(
        client,
        f"address add {SECOND_ADDRESS}/16 dev eth0",
        f"route add {peer.address}/32 dev eth0 src {SECOND_ADDRESS}",
    )


def test_a_new_pool_admits_root_on_its_peers_and_the_machines_that_it_is_told_to(
    make_pool: MakePool,
) -> None:
    pool = defaults(make_pool(2, "namespaces", spare=1)).start().form()
    replicated(pool, "v", [peer.address for peer in pool.peers])
    a_forgotten_client_is_found_and_admitted(pool)
    a_client_is_refused_at_its_second_address(pool)
    a_mount_on_a_peer_needs_its_own_name_and_survives(pool)
    a_host_name_admits_only_its_own_machine(pool)
    a_peer_of_an_open_pool_may_ask_over_another_network(pool)


def a_forgotten_client_is_found_and_admitted(pool: Pool) -> None:
    (first, second), client = pool.peers, pool.spare[0]
    source = f"{first.address}:/v"
    assert not can_write(client, source) and not reads_inventory(client, first)
    assert "volume v-client-0" not in (client.directory / "try.log").read_text()
    notice = findings(second)["CLIENT_REFUSED"]
    assert notice["severity"] == "info" and "MOUNT_FAILED" not in findings(second)
    assert notice["command"] == f"gd2 client allow {client.address}"
    assert notice["command"] in second.gd2_done("client", "list").out
    assert f"{source} /mnt/v" in follow(second, notice["command"])
    with mounted(client, source) as path:
        (path / "file").write_text("text")
        (mount,) = second.get("/v1/volumes/v/clients")["mounts"]
        assert mount["machine"] == client.address and "GlusterFS 1" in mount["version"]
        assert f"mounts on {client.address}" in first.gd2("client", "remove", client.address).prose
    assert reads_inventory(client, first) and "CLIENT_REFUSED" not in findings(second)


def a_client_is_refused_at_its_second_address(pool: Pool) -> None:
    (first, second), client = pool.peers, pool.spare[0]
    reach_from_second_address(client, second)
    can_write(client, f"{first.address}:/v")  # The first brick alone may serve it for a moment.
    refusal = until(lambda: refused(first).get("bricks"), "the second address is listed")
    assert refusal["address"] == SECOND_ADDRESS
    follow(first, refusal["command"])
    assert can_write(client, f"{first.address}:/v") and not refused(first)


def a_mount_on_a_peer_needs_its_own_name_and_survives(pool: Pool) -> None:
    first, second = pool.peers
    assert not can_write(second.machine, f"{first.address}:/v")
    assert "meta-dir-name=./ localhost:/v" in refused(first)["other-peer"]["command"]
    own = pool.mount("v", peer=1)
    with mounted(
        second.machine, f"{second.address}:/v", f"backup-volfile-servers={first}"
    ) as moved:
        second.kill(signal.SIGTERM)
        until(lambda: "Exhausted all" in own.log.read_text(), "the mount has no other server")
        second.start().ready()
        pool.whole()
        until(lambda: len(first.get("/v1/clients")["mounts"]) > 0, "the mount has returned")
        first.gd2_done("volume", "set", "v", "performance.io-cache", "on")
        until(lambda: "v-io-cache" in own.log.read_text(), "the mount has the new volfile")
        moved_log = second.machine.directory / "client.log"
        until(
            lambda: "v-io-cache" in moved_log.read_text(), "the other mount has found its way back"
        )
        assert "depend on its current password" in first.gd2("volume", "rekey", "v").prose
        for path in (own.path, moved):
            (path / "after").write_text("text")


def gets_volfile(machine: Machine, server: str) -> bool:
    log = machine.directory / "try.log"
    log.unlink(missing_ok=True)
    can_write(machine, f"{server}:/v")
    return "volume v-client-0" in log.read_text()


def a_host_name_admits_only_its_own_machine(pool: Pool) -> None:
    (first, second), client = pool.peers, pool.spare[0]
    first.must("POST", "/v1/volumes/v/options", {"options": {"auth.allow": "app"}}, accept="mounts")
    assert not gets_volfile(client, first.address)
    assert not gets_volfile(second.machine, first.address), "it would end a mount that has moved"
    assert refused(first)["volfile"]["command"] == f"gd2 client allow {client.address} volume v"
    for peer in pool.peers:
        knows(peer.machine, f"{client.address} app", f"{SECOND_ADDRESS} app")
    assert gets_volfile(client, first.address) and "volfile" not in refused(first)


def a_peer_of_an_open_pool_may_ask_over_another_network(pool: Pool) -> None:
    first, second = pool.peers
    first.gd2_done("client", "allow", second.address, "volume", "v")
    ip(first.machine, "address add 10.88.0.1/24 dev eth0")
    ip(second.machine, "address add 10.88.0.2/24 dev eth0")
    second.restart().ready()

    def is_refused_as_a_peer() -> bool:
        assert not gets_volfile(second.machine, "10.88.0.1")
        return refused(first).get("other-peer", {}).get("address") == "10.88.0.2"

    until(is_refused_as_a_peer, "the pool knows the second address", every=1)
    pool.admit("*")
    assert can_write(second.machine, "10.88.0.1:/v")


def test_mounts_of_a_snapshot_keep_and_lose_their_access_like_those_of_its_volume(
    make_pool: MakePool,
) -> None:
    pool = defaults(make_pool(2, "namespaces", spare=1))
    (first, leaver), client = pool.peers, pool.spare[0]
    add_disk(first)
    live = volume(pool.start().admit().form(), "v", (0,), {"features.uss": "on"})
    (live.path / "file").write_text("text")
    take(first, "s", "v")
    first.gd2_done("snapshot", "activate", "s")
    with mounted(client, f"{first}:/snaps/s/v"):
        assert f"mounts on {client.address}" in first.gd2("client", "remove", client.address).prose
        assert client.address in str(first.get("/v1/clients")["mounts"])
    until(lambda: (live.path / ".snaps/s/file").read_text() == "text", "snapd uses the snapshot")
    live.detach()
    kept, lost = (pool.mount("snaps/s/v", peer) for peer in (0, 1))
    first.gd2_done("peer", "detach", leaver.address)
    until(lambda: "Authentication failed" in lost.log.read_text(), "the former peer is refused")
    refusal = "mounts of a snapshot of v on these peers"
    until(lambda: refusal in first.gd2("volume", "rekey", "v").prose, "the password has to wait")
    assert (kept.path / "file").read_text() == "text"
    kept.detach()
    until(lambda: first.gd2("volume", "rekey", "v").code == 0, "snapd does not delay the password")


def test_a_program_on_a_peer_that_is_not_root_needs_an_entry(make_pool: MakePool) -> None:
    pool = defaults(make_pool(1, "namespaces")).start()
    peer = pool[0]
    pool.made("v")
    (pool.mount("v").path / "disk.img").write_bytes(bytes(4096))
    read = [*AS_NOBODY, "/usr/bin/python3", "-I", "-c", OPEN_IMAGE]
    failed = peer.machine.run(read)
    assert failed.returncode and "local-user" in refused(peer), failed.stderr
    follow(peer, refused(peer)["local-user"]["command"])
    run_well(peer.machine, read)


@pytest.mark.long
def test_geo_replication_needs_no_entry_at_either_site(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Site, "admitted", ())
    with pools(GD2RAFT, GD2RAFT) as (primary, secondary):
        copies = []
        for site in (primary, secondary):
            site.volume("v")
            site.run("mount", "--mkdir", "-t", "glusterfs", "localhost:/v", "/run/v")
            copies.append(site.hosts[0].path("/run/v/file"))
        token = re.search(r"\S{80,}", secondary.gd2("georep", "invite", "v").stdout)[0]
        primary.gd2("georep", "create", "v", token)
        copies[0].write_text("text")
        until(lambda: copies[1].read_text() == "text", "the file is replicated", 120, every=1)


@pytest.mark.long
@pytest.mark.timeout(600)
def test_an_upgraded_pool_is_closed_by_following_its_warning(
    make_pool: MakePool, tmp_path_factory: pytest.TempPathFactory
) -> None:
    pool = defaults(make_pool(2, "namespaces", spare=2))
    (first, second), (client, stranger) = pool.peers, pool.spare
    (release,) = (each for each in RELEASES if str(each) == "1.4.0")
    for peer in pool.peers:
        peer.program = [*unpacked(tmp_path_factory, release), *peer.program]
        peer.start().ready()
    pool.form()
    replicated(pool, "v", [peer.address for peer in pool.peers])
    reach_from_second_address(client, second)
    source = f"{first.address}:/v"
    with mounted(client, source) as remote, mounted(second.machine, source) as moving:
        # The restarts move the second peer's mount to its own daemon, which gives it no password.
        directories = (remote / "remote", pool.mount("v").path / "local", moving / "moving")
        for directory in directories:
            directory.mkdir()
        writers = [Writer(directory, every_s=0.2) for directory in directories]
        for writer in writers:
            writer.start()
        for peer in pool.peers:
            install_current(peer).start().ready()
            pool.whole()
        assert can_write(stranger, source) and reads_inventory(stranger, first)
        first.gd2_done("cluster", "upgrade", "finish")

        def warning_with_all_mounts() -> dict:
            mounts = first.get("/v1/clients")["mounts"]
            assert len(mounts) == len(writers) and all(each["server"] for each in mounts), mounts
            found = findings(first)
            assert "POOL_OPEN" in found, found
            return found["POOL_OPEN"]

        warning = until(warning_with_all_mounts, "health warns", every=0.5)
        assert warning["severity"] == "warning"
        until(lambda: first.get("/v1/health")["healthy"], "the pool is healthy", every=0.5)
        admitted = set(warning["command"].split()[3:])
        assert {client.address, SECOND_ADDRESS} <= admitted and stranger.address not in admitted
        for command in re.findall(r"`(gd2 [^`]*)`", warning["do"]):
            if "ADDRESS" not in command:
                follow(first, command)
        assert "POOL_OPEN" not in findings(first)
        assert not can_write(stranger, source) and not reads_inventory(stranger, first)
        first.gd2_done("volume", "set", "v", "performance.io-cache", "on", "accept-open-files")
        assert can_write(client, source)
        for writer in writers:
            writer.write("last")
            writer.end()
            writer.check()
