"""Shared storage: the option that creates and mounts it, and that only peers may mount it."""

from pathlib import Path

import pytest
from kit.network import defaults, health_says, mounted
from kit.pool import MakePool, Pool

from bench.rig.machine import kill
from bench.rig.machine_kinds import Machine
from bench.rig.pool import GD2RAFT, GLUSTERD, pools
from bench.rig.pool import Pool as RigPool
from bench.rig.sides import count
from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

SHARED = "gluster_shared_storage"
MOUNT_POINT = "/run/gluster/shared_storage"


def writes(pool: Pool, machine: Machine, volume: str, source: str | Path) -> bool:
    """Mount a volume from a server or a volfile, and return whether a file reaches its brick."""
    target, log = machine.directory / "attempt", machine.directory / "attempt.log"
    target.mkdir(exist_ok=True)
    log.unlink(missing_ok=True)
    command = f'mount -t glusterfs -o log-file={log} {source} "$0" && touch "$0/arrived"'
    machine.run(["sh", "-c", command, target])
    machine.run(["umount", "-l", target])
    arrived = pool[0].brick_directory(volume) / "arrived"
    found = arrived.exists()
    arrived.unlink(missing_ok=True)
    return found


def test_only_peers_can_mount_shared_storage(make_pool: MakePool) -> None:
    pool = defaults(make_pool(2, "namespaces", spare=1))
    pool.start().admit("*").form()
    server, peer, client = pool[0], pool[1], pool.spare[0]
    for name in (SHARED, "ordinary"):
        pool.made(name, peers=[0])
        pool.online(name)

    assert writes(pool, client, "ordinary", f"{server.address}:/ordinary")
    assert not writes(pool, client, SHARED, f"{server.address}:/{SHARED}")
    assert "failed to fetch volume file" in (client.directory / "attempt.log").read_text()
    assert "only peers may mount" in server.log.read_text()

    # The bricks also refuse a client that already has a volfile, as after an upgrade.
    volfile = client.directory / "kept.vol"
    volfile.write_text(
        f"volume client\n type protocol/client\n option remote-host {server.address}\n"
        f" option remote-subvolume {server.brick_directory(SHARED)}\nend-volume\n"
    )
    assert not writes(pool, client, SHARED, volfile)
    assert "Authentication failed" in (client.directory / "attempt.log").read_text()

    assert writes(pool, peer.machine, SHARED, f"{peer.address}:/{SHARED}")
    with (
        mounted(server.machine, f"{server.address}:/{SHARED}") as own,
        mounted(peer.machine, f"{peer.address}:/{SHARED}") as leaving,
    ):
        (leaving / "file").write_text("text")
        refused = server.call("POST", f"/v1/volumes/{SHARED}/rekey")
        assert "depend on its current password" in refused.message

        detached = server.gd2_done("peer", "detach", peer.id)
        assert f"{SHARED} keeps its password until you run `gd2 volume rekey" in detached.prose
        assert "new passwords automatically" not in detached.prose
        health_says(server, "VOLUME_KEYS_KNOWN", SHARED)

        def former_peer_is_refused() -> bool:
            return peer.machine.run(["touch", peer.machine.directory / "mnt/late"]).returncode != 0

        until(former_peer_is_refused, "the brick refuses the former peer's mount")
        assert (own / "file").read_text() == "text"


def switch(site: RigPool, value: str) -> None:
    site.gluster("volume", "set", "all", "cluster.enable-shared-storage", value)


def mounts(site: RigPool) -> list[int]:
    """Return how often each server has the volume mounted."""
    tables = (Path(f"/proc/{host.pid}/mounts").read_text() for host in site.hosts)
    return [table.count(f" {MOUNT_POINT} fuse.glusterfs ") for table in tables]


def shared_file(site: RigPool, at: int) -> Path:
    return site.hosts[at].path(f"{MOUNT_POINT}/file")


def test_the_option_creates_mounts_and_deletes_the_volume() -> None:
    with pools(GD2RAFT, peers=[2], spare=[1]) as (site,):
        switch(site, "enable")
        assert mounts(site) == [1, 1, 0]
        shared_file(site, 0).write_text("text")
        assert shared_file(site, 1).read_text() == "text"
        assert "1 x 2 = 2" in site.gluster("volume", "info", SHARED).stdout

        site.probe(2)
        until(lambda: shared_file(site, 2).read_text() == "text", "a new peer mounts it")
        site.reboot(1)
        until(lambda: shared_file(site, 1).read_text() == "text", "it is mounted after a boot")
        site.until_connected()
        switch(site, "enable")
        site.gluster("volume", "reset", "all")
        assert mounts(site) == [1, 1, 1]

        site.gd2("volume", "rekey", SHARED, "force")
        assert [shared_file(site, at).read_text() for at in range(3)] == ["text"] * 3
        assert mounts(site) == [1, 1, 1]

        # Enabling the option again also repairs a mount whose client has died.
        host = site.hosts[2]
        kill(host, [p for p, argv in host.processes().items() if argv[-1] == MOUNT_POINT])
        switch(site, "enable")
        assert shared_file(site, 2).read_text() == "text"

        switch(site, "disable")
        assert mounts(site) == [0, 0, 0]
        assert SHARED not in site.gluster("volume", "list").stdout
        assert count(site.hosts, "glusterfsd") == 0

        # A failure on one peer leaves the option, and the former bricks, as they were.
        former = site.hosts[0].path("/var/lib/glusterd/ss_brick/file")
        site.run("mount", "-o", "remount,bind,ro", "/var/lib/glusterd", at=2)
        failed = site.gd2("volume", "set", "all", "enable-shared-storage", "enable", check=False)
        assert failed.returncode and "read-only" in failed.stderr
        assert "disable" in site.gluster("volume", "get", "all", "enable-shared-storage").stdout
        assert former.read_text() == "text"

        site.run("mount", "-o", "remount,bind,rw", "/var/lib/glusterd", at=2)
        switch(site, "enable")
        assert mounts(site) == [1, 1, 1] and not shared_file(site, 0).exists()
        assert "1 x 3 = 3" in site.gluster("volume", "info", SHARED).stdout


@pytest.mark.long
def test_shared_storage_that_glusterd_made_is_taken_over() -> None:
    with pools(GLUSTERD, peers=[2]) as (site,):
        switch(site, "enable")
        fstabs = [host.path("/etc/fstab") for host in site.hosts]
        until(lambda: all(SHARED in each.read_text() for each in fstabs), "glusterd's hook has run")
        with shared_file(site, 0).open("w") as stays_open:
            site.take_over()
            stays_open.write("text")
        assert mounts(site) == [1, 1]
        site.reboot(1)
        until(lambda: shared_file(site, 1).read_text() == "text", "it is mounted after a boot")
        site.until_connected()

        switch(site, "disable")
        assert mounts(site) == [0, 0] and not any(SHARED in each.read_text() for each in fstabs)
        switch(site, "enable")
        assert mounts(site) == [1, 1]
