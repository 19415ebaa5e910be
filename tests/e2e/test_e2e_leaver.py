"""A detached peer's credentials open no brick, while volumes and mounts keep running."""

import shutil
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from kit.machine import run_well
from kit.network import health_says
from kit.peer import Peer
from kit.pool import MakePool, Mount, Pool
from kit.traffic import Writer
from kit.volfile import volfile
from kit.volume_tls import LOOKED_FOR, certify, client_machine

from bench.rig.machine_kinds import Machine
from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]


@contextmanager
def mounted(machine: Machine, text: bytes) -> Iterator[Path]:
    file, target = machine.directory / "kept.vol", machine.directory / "tried"
    file.write_bytes(text[text.index(b"volume ") :] + b"end-volume\n")
    target.mkdir(exist_ok=True)
    machine.run(
        ["glusterfs", "--process-name", "fuse", "-f", str(file), "-l", f"{file}.log", str(target)]
    )
    try:
        yield target
    finally:
        machine.run(["umount", "-l", str(target)])


def mounts(machine: Machine, text: bytes) -> bool:
    """Return whether a new client with this volfile is served."""
    with mounted(machine, text) as target:
        return machine.run(["cat", str(target / "mark")]).returncode == 0


def health(peer: Peer) -> str:
    return str(peer.get("/v1/health"))


def changes(file: Path, before: str) -> str:
    until(lambda: file.read_text() != before, f"{file.name} is rewritten")
    return file.read_text()


def test_a_detached_peer_is_locked_out_while_clients_write(make_pool: MakePool) -> None:
    pool = make_pool(3, "namespaces")
    with client_machine(pool) as client:
        peer, leaver = pool.start().admit("*").form().peers
        pool.made("plain", bricks=[*map(peer.brick, "ab")], replica=2)
        peer.must("POST", "/v1/volumes/plain/options", {"options": {"auth.allow": client.address}})
        pool.made("tls", peers=(0,), started=False)
        peer.must("POST", "/v1/volumes/tls/tls", {"tls": "on"})
        peer.must("POST", "/v1/volumes/tls/start")
        pool.made("squashed", peers=(0,))
        certify(client, peer)
        (target := client.directory / "mount").mkdir()
        run_well(client, ["mount", "-t", "glusterfs", f"{leaver.address}:/tls", target])
        writers = [Writer(at, 0.6) for at in (client.seen(target), pool.mount("plain").path)]
        for writer in writers:
            writer.write("mark")
            writer.start()
        pool.settled()
        kept = [volfile(leaver, name) for name in ("plain", "tls")]
        assert all(mounts(leaver.machine, text) for text in kept)
        left_open = mounts_of_a_peer(pool)
        by_password = pool.mount("plain", peer=1).path / "inside"  # gone when the mount exits
        by_password.mkdir()
        pids = pool.online("plain"), pool.online("tls")
        (trusted,) = peer.state.glob("tls/volumes/*/glusterfs.ca")
        before = trusted.read_text()

        output = peer.gd2_done("peer", "detach", leaver.address).err
        assert "new passwords" in output and "gd2 client rekey" in output
        changes(trusted, before)
        open_mounts_lose_their_rights(peer, *left_open)
        until(lambda: not writes(by_password), "its address is rejected", every=0.3)
        assert "VOLUME_KEYS_KNOWN" in health(peer), "the mount on the peer needs the password"
        assert "password of volume plain unencrypted" in health(peer)
        assert peer.address in peer.gd2("volume", "rekey", "plain").err
        allowed = {"auth.allow": f"{client.address},{peer.address}"}
        peer.must("POST", "/v1/volumes/plain/options", {"options": allowed})
        until(lambda: "VOLUME_KEYS_KNOWN" not in health(peer), "the password changes", every=0.5)
        pool.settled([peer])
        assert not any(mounts(leaver.machine, text) for text in kept)
        assert mounts(peer.machine, volfile(peer, "tls"))
        clients_get_new_files(peer, client, trusted)
        a_mount_without_a_daemon_is_reported(peer, client)
        peer.must("POST", "/v1/volumes/tls/options", {"options": {"auth.allow": client.address}})
        assert mounts(peer.machine, volfile(peer, "tls")), "peers need no place in the list"

        for writer in writers:
            writer.end()
            writer.check()
        assert (pool.online("plain"), pool.online("tls")) == pids
        run_well(client, ["umount", target])
    while pool.mounts:
        pool.mounts.pop().detach()
    self_heal_gets_the_new_password(peer, client.address)


def writes(directory: Path) -> bool:
    try:
        (directory / uuid.uuid4().hex).mkdir()
    except OSError:
        return False
    return True


def mounts_of_a_peer(pool: Pool) -> tuple[Path, Path]:
    """Mount once with the peer's certificate, and once with the password that avoids squashing."""
    peer, leaver = pool.peers
    peer.must("POST", "/v1/volumes/squashed/options", {"options": {"server.root-squash": "on"}})
    (target := leaver.directory / "as-root").mkdir()
    pool.mounts.append(as_root := Mount(leaver, "squashed", target))
    words = "-s", leaver.address, "--volfile-id", "squashed", "-l", f"{target}.log"
    run_well(leaver.machine, ["glusterfs", *words, "--no-root-squash=yes", target])
    opened = pool.mount("tls", peer=1).path, as_root.path
    until(lambda: all(map(writes, opened)), "the peer's mounts write")
    return opened


def open_mounts_lose_their_rights(peer: Peer, tls: Path, squashed: Path) -> None:
    until(lambda: not writes(tls) and not writes(squashed), "they are disconnected", every=0.3)
    peer.brick_directory("squashed").chmod(0o777)
    until(lambda: writes(squashed), "the former peer is back as an ordinary client", every=0.3)
    (squashed / "later").mkdir()
    assert (peer.brick_directory("squashed") / "later").stat().st_uid != 0
    assert not writes(tls)


def a_mount_without_a_daemon_is_reported(peer: Peer, client: Machine) -> None:
    with mounted(client, volfile(peer, "plain")):
        health_says(peer, "CLIENT_NO_DAEMON", "volume plain", client.address)
        assert client.address in peer.call("POST", "/v1/volumes/plain/tls", {"tls": "on"}).message
    until(
        lambda: "CLIENT_NO_DAEMON" not in health(peer),
        "the detached peer's clients switch servers",
        every=1,
    )


def clients_get_new_files(peer: Peer, client: Machine, trusted: Path) -> None:
    lines = volfile(peer, "tls").splitlines(keepends=True)
    text = b"".join(line for line in lines if b"tls/volumes" not in line)
    assert mounts(client, text), "with its files from before the detach"
    assert "CLIENT_KEYS_OLD" in health(peer)
    before = trusted.read_text()
    peer.gd2_done("client", "rekey", "start")
    before = changes(trusted, before)
    assert mounts(client, text), "with the same, two signers later"
    assert "app1" in peer.call("POST", "/v1/clients/rekey", {"action": "commit"}).message
    old = Path(shutil.move(client.directory / "app1", client.directory / "old"))
    certify(client, peer)
    assert (old / "glusterfs.ca").read_text() not in (
        client.directory / "app1/glusterfs.ca"
    ).read_text()
    assert mounts(client, text), "with the new ones, before the commit"
    peer.gd2_done("client", "rekey", "commit")
    changes(trusted, before)
    assert mounts(client, text) and "CLIENT_KEYS_OLD" not in health(peer)
    run_well(client, ["cp", old / "glusterfs.pem", old / "glusterfs.key", LOOKED_FOR])
    assert not mounts(client, text), "with its old certificate"


def self_heal_gets_the_new_password(peer: Peer, allowed: str) -> None:
    """Check self-heal on a volume that admits it only by the password."""

    def connections() -> set[str]:
        bricks = peer.get("/v1/volumes/plain/status/clients")
        clients = (c for brick in bricks for c in brick["details"].get("client", ()))
        return {f"{n} {c['name']}" for n, c in enumerate(clients)}

    def processes() -> set[int]:
        return set(peer.machine.gluster_processes())

    healing = {"0 glustershd", "1 glustershd"}
    until(lambda: connections() == healing, "the unmounted clients have exited")
    peer.must("POST", "/v1/volumes/plain/options", {"options": {"auth.allow": allowed}})
    until(lambda: connections() == healing, "only self-heal is connected")
    before = processes()
    peer.must("POST", "/v1/volumes/plain/rekey", {})
    until(lambda: processes() - before and connections() == healing, "self-heal is back")


def test_a_daemon_that_was_down_disconnects_the_detached_peer_when_it_returns(
    make_pool: MakePool,
) -> None:
    pool = make_pool(4, "namespaces").start().admit("*").form()
    asked, _, away, leaver = pool.peers
    pool.made("v", peers=(2,), started=False)
    asked.must("POST", "/v1/volumes/v/tls", {"tls": "on"})
    asked.must("POST", "/v1/volumes/v/start")
    pool.settled()
    mount = pool.mount("v", peer=3).path
    asked.gd2_done("peer", "detach", leaver.address, "keep-secret")
    pool.whole(pool.peers[:3])
    away.kill()
    until(lambda: asked.must("POST", "/v1/cluster/rekey", {}) or True, "the keys change")
    assert writes(mount)
    away.start()
    until(lambda: not writes(mount), "its brick disconnects the mount", every=0.3)


def test_a_revoked_client_loses_its_open_mount_and_others_keep_theirs(make_pool: MakePool) -> None:
    pool = make_pool(3, "namespaces")
    with client_machine(pool) as staying, client_machine(pool) as revoked:
        (peer,) = pool.start().admit(staying.address, revoked.address).form().peers
        pool.made("v", peers=(0,), started=False)
        peer.must("POST", "/v1/volumes/v/tls", {"tls": "on"})
        peer.must("POST", "/v1/volumes/v/start")
        for machine, name in ((staying, "app1"), (revoked, "app2")):
            certify(machine, peer, name)
            (machine.directory / "mount").mkdir()
            words = "mount", "-t", "glusterfs", f"{peer.address}:/v", machine.directory / "mount"
            run_well(machine, words)
        kept, lost = (machine.seen(machine.directory / "mount") for machine in (staying, revoked))
        own = pool.mount("v").path

        def connected() -> set[str]:
            (brick,) = peer.get("/v1/volumes/v/status/clients")
            return {client["hostname"] for client in brick["details"]["client"]}

        until(lambda: all(map(writes, (kept, lost, own))), "all write")
        others = {end for end in connected() if not end.startswith(f"{revoked.address}:")}
        peer.gd2_done("client", "rekey", "start")
        shutil.rmtree(staying.directory / "app1")
        certify(staying, peer)
        peer.gd2_done("client", "rekey", "commit", "force")
        until(lambda: not writes(lost), "the brick disconnects it", every=0.3)
        assert writes(kept) and writes(own)
        assert len(others) == 2 and others <= connected(), "by the same connections"
        certify(revoked, peer, "app3")
        until(lambda: writes(lost), "the client is back with new certificate files", every=0.5)
        for machine in (staying, revoked):
            run_well(machine, ["umount", machine.directory / "mount"])
