"""GlusterFS's own TLS in one command, while a client of another machine writes."""

import os

import pytest
from kit.machine import run_well, tmpfs
from kit.network import health_says, healthy
from kit.pool import NO_SPINNING, MakePool
from kit.traffic import Writer
from kit.volfile import volfile_answer
from kit.volume_tls import LOOKED_FOR, certify, client_machine, talks_tls

from bench.rig.waiting import until
from gd2raft.certificates.orders import Order, fill
from gd2raft.gluster.tls_files import SECURE_ACCESS

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]


def test_a_volume_changes_to_tls_and_back_while_a_client_writes(make_pool: MakePool) -> None:
    """Run GD2_TLS_KIND=disperse manually, because it takes much longer to heal."""
    kind = os.environ.get("GD2_TLS_KIND", "replica")
    pool = make_pool(4, "namespaces")
    with client_machine(pool) as client:
        pool.start().admit(client.address).form()
        pool[0].gd2_done("volume", "create", "v", kind, 3, *(p.brick("v") for p in pool), "force")
        pool[0].must("POST", "/v1/volumes/v/options", {"options": NO_SPINNING})
        pool[0].must("POST", "/v1/volumes/v/start")
        certify(client, pool[0])
        target = client.directory / "mount"
        target.mkdir()
        run_well(client, ["mount", "-t", "glusterfs", f"{pool[0].address}:/v", target])
        writer = Writer(client.seen(target), every_s=0.5)
        writer.start()
        for wanted in ("on", "off"):
            output = pool[0].gd2("volume", "tls", "v", wanted, timeout_s=240)
            assert output.code == 0 and f"TLS is {wanted}" in output.out, output.err
            ports = {b["info"]["peer-id"]: b["port"] for b in pool.brick_status("v")}
            assert {talks_tls(peer, ports[peer.id]) for peer in pool} == {wanted == "on"}
        writer.end()
        writer.check()
        events = pool[0].gd2_done("events").out
        assert "client certificate app1, by gd2" in events
        assert all(f"step for {peer.brick('v')}, tls on" in events for peer in pool)
        run_well(client, ["umount", target])


def test_a_machine_mounts_with_a_certificate_of_the_pool_and_not_without(
    make_pool: MakePool,
) -> None:
    pool = make_pool(2, "namespaces")
    with client_machine(pool) as client:
        peer = pool.start().admit("*")[0]
        pool.made("v")
        refused = peer.gd2("volume", "tls", "v", "on")
        assert refused.code == 1 and "stop it first" in refused.err
        assert b"vol-servers" in volfile_answer(peer, "v")
        for words in (("stop", "v"), ("tls", "v", "on"), ("start", "v")):
            peer.gd2_done("volume", *words)
        # Other peers would give it no certificate, so it learns only of its own daemon.
        servers = volfile_answer(peer, "v").partition(b"vol-servers")[2].strip(b"\0 ")
        assert servers.decode() == f"{peer.address}:24007"
        target = client.directory / "mount"
        target.mkdir()
        mount = ["mount", "-t", "glusterfs", f"{peer.address}:/v", target]

        def turned_away(why: str) -> None:
            assert client.run(mount).returncode != 0
            health_says(peer, "MOUNT_FAILED", f"client {client.address} was rejected: ", why)

        turned_away("it presented no certificate")
        foreign = fill(Order("a company", "services", ("its own",), client.address))
        certify(client, peer, "app0")
        for end, text in zip(("key", "pem", "ca"), foreign, strict=True):
            client.seen(LOOKED_FOR / f"glusterfs.{end}").write_text(text)
            if end != "key":
                # The brick sees either the client's alert or only the closed connection.
                distrusts = "its glusterfs.ca does not contain the bricks' authority"
                turned_away(distrusts if end == "ca" else "its certificate comes from another")
        certify(client, peer)
        run_well(client, mount)
        run_well(client, ["cp", "/etc/hostname", target / "file"])
        run_well(client, ["umount", target])
        assert "MOUNT_FAILED" not in str(peer.get("/v1/health"))

        peer.gd2_done("volume", "set", "v", "auth.ssl-allow", "app1,app3")
        certify(client, peer, "app2")
        turned_away("auth.ssl-allow lacks")
        certify(client, peer, "app3")
        run_well(client, mount)
        run_well(client, ["umount", target])
        assert (pool.mount("v").path / "file").exists(), "peers need no place in the list"

        def restart_brick() -> None:
            pids = pool.online("v")
            peer.kill_process(*pids.values())
            until(lambda: pool.online("v") != pids, "the brick is started again")

        restart_brick()
        assert not peer.gd2_done("volume", "reset", "v", "auth.ssl-allow").err
        certify(client, peer, "app4")
        until(lambda: client.run(mount).returncode == 0, "the brick's initial list is gone")
        run_well(client, ["umount", target])
        restart_brick()
        peer.gd2_done("volume", "set", "v", "user.note", "the volfile is fetched again")
        peer.gd2_done("volume", "set", "v", "auth.allow", "10.9.9.9")
        client.run(mount)
        assert not client.seen(target / "file").exists(), "no `*` is left that would let it in"
    assert (peer.brick_directory("v") / "file").exists()


def test_bricks_and_clients_work_with_secure_access_and_custom_certificates(
    make_pool: MakePool,
) -> None:
    pool = make_pool(2, "namespaces")
    with client_machine(pool) as client, tmpfs(pool[0].machine, LOOKED_FOR, "size=1m"):
        peer = pool.start().admit(client.address)[0]
        for machine in (peer.machine, client):
            run_well(machine, ["touch", SECURE_ACCESS])
        until(
            lambda: "secure-access makes" in str(peer.get("/v1/health")), "health names the cause"
        )
        for machine in (peer.machine, client):
            made = fill(Order("a company", "services", ("its own",), machine.address))
            for end, text in zip(("key", "pem", "ca"), made, strict=True):
                machine.seen(LOOKED_FOR / f"glusterfs.{end}").write_text(text)
        pool.made("v", peers=(0, 0), replica=2)
        output = peer.gd2_done("volume", "set", "v", "client.ssl", "on", "server.ssl", "on").err
        assert "until it is stopped" in output and "TLS_PENDING" in str(peer.get("/v1/health"))
        target = client.directory / "mount"
        target.mkdir()
        run_well(client, ["mount", "-t", "glusterfs", f"{peer.address}:/v", target])
        run_well(client, ["cp", "/etc/hostname", target / "file"])
        assert "of your own" in peer.gd2("volume", "tls", "v", "on", timeout_s=240).out
        run_well(client, ["cp", "/etc/hostname", target / "later"])
        assert all(talks_tls(peer, brick["port"]) for brick in pool.brick_status("v"))
        run_well(client, ["umount", target])
        https = "--endpoints", peer, "--cacert", peer.state / "tls/services/ca.pem"
        until(lambda: peer.gd2(*https, "volume", "heal", "v").code == 0, "self-heal runs", every=1)
        assert "not connected" not in peer.gd2_done(*https, "volume", "heal", "v", "info").out
        assert "'TLS_" not in str(peer.get("/v1/health"))
        brick = pool.brick_status("v")[0]["info"]
        peer.gd2_done(
            "volume", "reset-brick", "v", f"{peer.address}:{brick['path']}", "start", "accept-loss"
        )
        assert "is being reset" in peer.gd2("volume", "tls", "v", "off").err


def test_files_that_are_being_written_do_not_block_the_change_of_a_dispersed_volume(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1).start()
    peer = pool[0]
    peer.gd2_done("volume", "create", "v", "disperse", 3, *map(peer.brick, "abc"), "force")
    peer.must("POST", "/v1/volumes/v/start")
    writer = Writer(pool.mount("v").path, every_s=0.3)
    writer.start()
    until(lambda: peer.get("/v1/volumes/v/heal-count")[0]["entries"], "bricks list what is written")
    until(lambda: peer.must("POST", "/v1/volumes/v/tls", {"tls": "on"}), "the first brick changes")
    writer.end()


def test_secure_access_files_that_became_invalid_with_the_last_tls_volume_are_named(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1, "namespaces")
    with tmpfs(pool[0].machine, LOOKED_FOR, "size=1m"):
        peer = pool.start()[0]
        certify(peer.machine, peer, "old")
        run_well(peer.machine, ["touch", SECURE_ACCESS])
        pool.made("v", peers=(0, 0), replica=2, started=False)
        for wanted in ("on", "off"):
            peer.gd2_done("volume", "tls", "v", wanted)
        assert "comes from an earlier one" in peer.gd2("volume", "tls", "v", "on").err
        peer.gd2_done("volume", "tls", "v", "on", "force")
        peer.gd2("volume", "start", "v")
        health_says(peer, "TLS_UNUSABLE", "comes from an earlier one")
        certify(peer.machine, peer, "new")
        healthy(peer)
        until(lambda: peer.gd2("volume", "heal", "v").code == 0, "self-heal runs", every=1)
        assert "not connected" not in peer.gd2_done("volume", "heal", "v", "info").out
