"""Only peers may mount gluster_shared_storage."""

from __future__ import annotations

from pathlib import Path

import pytest
from kit.machine import Machine
from kit.network import defaults, health_says, mounted
from kit.pool import MakePool, Pool
from kit.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

SHARED = "gluster_shared_storage"


def writes(pool: Pool, machine: Machine, volume: str, source: str | Path) -> bool:
    """Mount a volume from a server or a volfile, and return whether a file reaches its brick."""
    target, log = machine.folder / "attempt", machine.folder / "attempt.log"
    target.mkdir(exist_ok=True)
    log.unlink(missing_ok=True)
    command = f'mount -t glusterfs -o log-file={log} {source} "$0" && touch "$0/arrived"'
    machine.run(["sh", "-c", command, target])
    machine.run(["umount", "-l", target])
    arrived = pool[0].brick_folder(volume) / "arrived"
    found = arrived.exists()
    arrived.unlink(missing_ok=True)
    return found


def test_only_peers_can_mount_shared_storage(make_pool: MakePool) -> None:
    pool = defaults(make_pool(2, "namespaces", spare=1))
    pool.start().form()
    server, peer, client = pool[0], pool[1], pool.spare[0]
    for name in (SHARED, "ordinary"):
        pool.made(name, peers=[0])
        pool.online(name)

    assert writes(pool, client, "ordinary", f"{server.address}:/ordinary")
    assert not writes(pool, client, SHARED, f"{server.address}:/{SHARED}")
    assert "failed to fetch volume file" in (client.folder / "attempt.log").read_text()
    assert "only peers may mount" in server.log.read_text()

    # The bricks also refuse a client that already has a volfile, as after an upgrade.
    volfile = client.folder / "kept.vol"
    volfile.write_text(
        f"volume client\n type protocol/client\n option remote-host {server.address}\n"
        f" option remote-subvolume {server.brick_folder(SHARED)}\nend-volume\n"
    )
    assert not writes(pool, client, SHARED, volfile)
    assert "Authentication failed" in (client.folder / "attempt.log").read_text()

    assert writes(pool, peer.machine, SHARED, f"{peer.address}:/{SHARED}")
    with (
        mounted(server.machine, f"{server.address}:/{SHARED}") as own,
        mounted(peer.machine, f"{peer.address}:/{SHARED}") as leaving,
    ):
        (leaving / "file").write_text("text")
        refused = server.call("POST", f"/v1/volumes/{SHARED}/rekey")
        assert "depend on its current password" in refused.message

        server.must("DELETE", f"/v1/peers/{peer.id}")
        health_says(server, "VOLUME_KEYS_KNOWN", SHARED)

        def former_peer_is_refused() -> bool:
            return peer.machine.run(["touch", peer.machine.folder / "mnt/late"]).returncode != 0

        until(former_peer_is_refused, "the brick refuses the former peer's mount")
        assert (own / "file").read_text() == "text"
