"""Three servers with bricks in directories replace one server, as the manual describes it."""

import contextlib
import itertools
import os
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest
from kit.backups import power_off
from kit.devices import all_there, write
from kit.disks import shell
from kit.network import firewall, health_says, mounted
from kit.peer import Peer
from kit.pool import NO_SPINNING, MakePool

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]

DISK = "/run/disk"
SHAPES = {
    "home": ("replica", 3),
    "archive": ("disperse", 3, "redundancy", 1),
    "mail": ("replica", 3, "arbiter", 1),
    "web": ("replica", 3),
}


def mount_disk(peer: Peer) -> None:
    image = peer.directory / "disk.img"
    shell(peer, f"truncate -s 2G {image}; mkfs.xfs -q {image}; mount -o loop {image} {DISK}")


@contextlib.contextmanager
def saving(directory: Path, texts: dict[str, bytes]) -> Iterator[None]:
    """Save a small file twice a second, by turns under a new name and over an old one."""
    stop = threading.Event()
    errors: list[OSError] = []

    def save() -> None:
        for number in itertools.count():
            if stop.wait(0.5):
                return
            name = f"saved-{number}" if number % 2 else "state"
            texts[name] = os.urandom(300)
            try:
                (directory / name).write_bytes(texts[name])
            except OSError as error:
                errors.append(error)

    thread = threading.Thread(target=save, daemon=True)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join(60)
    assert not errors


@pytest.mark.parametrize(
    "names", [("archive",), pytest.param(tuple(SHAPES), marks=pytest.mark.long)], ids=len
)
def test_a_server_is_replaced_by_probe_drain_and_detach(
    make_pool: MakePool, names: tuple[str, ...]
) -> None:
    pool = make_pool(4, "namespaces").start().form(3)
    first, second, old, new = pool.peers
    for peer in pool.peers:
        shell(peer, f"mkdir {DISK}")
    for peer in (first, second, old):
        mount_disk(peer)
    for name in names:
        bricks = [f"{peer.address}:{DISK}/{name}" for peer in (first, old, second)]
        first.gd2_done("volume", "create", name, *SHAPES[name], *bricks)
        first.must("POST", f"/v1/volumes/{name}/options", {"options": NO_SPINNING})
        first.gd2_done("volume", "start", name)
    mounts = {name: pool.mount(name).path for name in names}
    texts = {name: write(mounts[name], "before") for name in names}

    first.gd2_done("peer", "probe", new.address)
    drain = ("peer", "drain", old.address, "to", new.address)
    until(lambda: first.gd2(*drain, "--dry-run").code == 0, "the new peer is online", every=0.5)
    unmounted = first.gd2_done(*drain, "--dry-run").prose
    assert f"mount point /run, but the old brick is below {DISK}" in unmounted
    mount_disk(new)
    with firewall(new.machine, "tcp dport >= 49152 tcp flags syn / syn,ack reject"):
        assert "which is unreachable" in first.gd2_done(*drain, "--dry-run").prose

    with contextlib.ExitStack() as programs:
        for name in names:
            programs.enter_context(saving(mounts[name], texts[name]))
        preview = first.gd2_done(*drain, "--dry-run").prose
        print(preview)
        assert f"{new.address}:{DISK}/archive" in preview and "stay until you act" not in preview
        assert "no redundancy until the new brick is full" in preview and "0 B" not in preview
        done = first.gd2(*drain, "--wait", timeout_s=600)
        assert done.code == 0 and f"Next: gd2 peer detach {old.address}" in done.out, done.prose
        first.gd2_done("peer", "detach", old.address)
    assert shell(old, f"ls {DISK}/archive/before").split() == [f"f{n}" for n in range(8)]

    for name in names:
        first.gd2_done("volume", "heal", name, "--wait")
    for path in list(pool.mounts):
        path.detach()
    first.kill()
    for pid in first.machine.gluster_processes():
        first.kill_process(pid)
    for name in names:
        root = pool.mount(name, 3).path
        listed = {str(p.relative_to(root)) for p in root.rglob("*") if p.is_file()}
        assert listed == texts[name].keys() and all_there(root, texts[name])


def test_the_preview_does_not_move_a_dead_brick_that_has_the_only_current_copy(
    make_pool: MakePool,
) -> None:
    pool = make_pool(3).start().form()
    behind, current, new = pool.peers
    bricks = [peer.brick("v") for peer in (current, behind)]
    behind.gd2_done("volume", "create", "v", "replica", 2, *bricks, "force")
    behind.gd2_done("volume", "start", "v")
    behind.gd2_done("volume", "heal", "v", "disable")
    pool.online("v")
    mount = pool.mount("v")
    behind.gd2_done("volume", "reset-brick", "v", bricks[1], "start")
    write(mount.path, "missed")
    mount.detach()
    behind.gd2_done("volume", "reset-brick", "v", bricks[1], bricks[1], "commit", "force")
    until(lambda: "HEAL_PENDING" in behind.gd2("--json", "events").out, "the backlog is recorded")
    power_off(current)

    drain = ("peer", "drain", current.address, "to", new.address, "--dry-run")
    until(lambda: "only current copy" in behind.gd2(*drain).prose, "the brick stays", every=1)
    preview = behind.gd2(*drain).prose
    assert "moves no brick" in preview and f"because {bricks[1]} was still waiting" in preview


@pytest.mark.long
def test_the_next_move_waits_for_a_client_that_has_not_reached_the_last_one(
    make_pool: MakePool,
) -> None:
    pool = make_pool(5, "namespaces", spare=1).start().admit().form()
    first, (client,) = pool[0], pool.spare
    for peer in pool.peers:
        shell(peer, f"mkdir {DISK}")
        mount_disk(peer)
    bricks = [f"{peer.address}:{DISK}/v" for peer in pool.peers]
    first.gd2_done("volume", "create", "v", "replica", 3, *bricks[:3])
    first.gd2_done("volume", "set", "v", "auth.allow", client.address)
    first.gd2_done("volume", "start", "v")
    no_route = f"ip saddr {client.address} reject"
    with mounted(client, f"{first.address}:/v") as path:
        with firewall(pool[3].machine, no_route), firewall(pool[4].machine, no_route):
            first.gd2_done("peer", "drain", pool[1].address, "to", pool[3].address, "--wait")
            refused = first.gd2("volume", "replace-brick", "v", bricks[2], bricks[4], "commit")
            assert f"client {client.address} is not connected" in refused.prose
            assert "accept-mounts" in refused.prose
            first.gd2_done("peer", "drain", pool[2].address, "to", pool[4].address)
            health_says(first, "DRAIN_BLOCKED", f"client {client.address}")
            (path / "f").write_text("still writable")

        def has_moved() -> bool:
            return bricks[4] in first.gd2_done("volume", "info", "v").out

        until(has_moved, "the drain has continued", 120, every=2)
        assert (path / "f").read_text() == "still writable"
