"""Mounts of subdirectories survive new and emptied bricks, and reach them."""

import os
import shutil
from pathlib import Path

import pytest
from kit import stale_copies as copies
from kit.network import health_says, healthy
from kit.pool import NO_SPINNING, MakePool, Mount, Pool

from bench.rig.machine_kinds import Machine
from bench.rig.mounts import connected_bricks
from bench.rig.waiting import until
from gd2raft.brick import marks

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]

DEEP = "stacks/caf\u00e9 blog/data"
SOON = "import gd2raft.features.subdirectories.sharded as m; m.AGAIN_S = m.RETRY_S = 1"
EARLIER = "import gd2raft.core.pool.feature_levels as f; f.FEATURES['safe-defaults'] = 99"
"""New volumes lack the protections, like those of an earlier release."""
NO_LOOKUPS = "import gd2raft.features.subdirectories.lookups as m; m.CREATE_S = 0"


def mounted(pool: Pool, **shape: int) -> Mount:
    """Self-heal is off, so that it cannot win the race for the directories."""
    root = copies.filled(pool.start().form(), "v", NO_SPINNING, **shape)
    (root / DEEP).mkdir(parents=True, mode=0o750)
    (root / DEEP / "old").write_text("old")
    if (
        "disperse" in shape
    ):  # A client stores it late, and an empty directory has the version 0 too.
        directory = str(pool[0].brick_directory("v") / DEEP)
        until(lambda: marks.fragment_version(directory)[0], "the directory has a version")
    pool.mounts[0].detach()
    pool[0].gd2_done("volume", "heal", "v", "disable")
    mount = pool.mount(f"v/{DEEP}")
    until(lambda: connected_bricks(mount.path) == 3, "the mount reaches all bricks")
    return mount


def change(pool: Pool, command: str) -> str:
    old, new = pool[1].brick("v"), pool[1].brick("new")
    if command == "reset-brick":
        pool[0].gd2_done("volume", command, "v", old, "start")
        shutil.rmtree(pool[1].brick_directory("v"))
    arguments = {
        "add-brick": [peer.brick("new") for peer in pool.peers],
        "replace-brick": [old, new, "commit"],
        "reset-brick": [old, old, "commit"],
    }
    return pool[0].gd2_done("volume", command, "v", *arguments[command], "force").prose


@pytest.mark.parametrize("command", ["add-brick", "replace-brick"])
@pytest.mark.parametrize("kind", ["replica", "disperse"])
def test_a_new_brick_has_the_mounted_directories_when_the_command_ends(
    make_pool: MakePool, kind: str, command: str
) -> None:
    mount = mounted(pool := make_pool(3), **{kind: 3})
    assert "may not reach" not in change(pool, command)
    assert (pool[1].brick_directory("new") / DEEP).is_dir()
    until(
        lambda: connected_bricks(mount.path) == len(pool.brick_status("v")),
        "the mount reaches all bricks",
    )
    (mount.path / "new").write_text("new")
    fresh = pool.mount(f"v/{DEEP}").path
    assert copies.files(fresh) == {"old": "old", "new": "new"}
    assert fresh.stat().st_mode & 0o777 == 0o750


@pytest.mark.parametrize("command", ["replace-brick", "reset-brick"])
def test_a_mount_outlasts_a_brick_that_lacks_its_directory(
    make_pool: MakePool, command: str
) -> None:
    pool = make_pool(3)
    for peer in pool.peers:
        peer.altered(NO_LOOKUPS, after_imports=True)
    mount = mounted(pool, replica=3)
    assert "blog/data of volume v may not reach" in change(pool, command)
    until(lambda: b"is not found" in mount.log.read_bytes(), "the brick has refused the mount")
    pool[0].gd2_done("volume", "heal", "v", "enable")
    until(lambda: connected_bricks(mount.path) == 3, "the mount reaches all bricks", 90)
    assert (mount.path / "old").read_text() == "old"


def test_a_repair_leaves_the_shards_alone_after_the_mount_of_a_subdirectory(
    make_pool: MakePool,
) -> None:
    pool, image = make_pool(2), os.urandom(5 << 20)
    for peer in pool.peers:
        peer.altered(EARLIER, after_imports=True)
    pool.start().form()
    sharded = {"features.shard": "on", "features.shard-block-size": "4MB"}
    (copies.filled(pool, "v", sharded, replica=2) / "image").write_bytes(image)
    (pool.mount("v/dir").path / "other").write_bytes(image)
    health_says(pool[1], "SHARD_SUBDIRECTORY_MOUNTED", "/dir")
    for mount in pool.mounts:
        mount.detach()
    repair = pool[0].gd2("volume", "repair", "v", "--wait")
    assert repair.code and "mounted a subdirectory" in repair.prose, repair.prose
    for command in ("stop", "start"):
        pool[0].gd2_done("volume", command, "v")
    is_whole = (pool.mount("v").path / "image").read_bytes() == image
    assert is_whole


def test_health_reports_a_mounted_subdirectory_of_a_sharded_volume(make_pool: MakePool) -> None:
    pool, code = make_pool(1, "namespaces"), "SHARD_SUBDIRECTORY_MOUNTED"
    (peer := pool[0]).altered(f"{SOON}; {EARLIER}", after_imports=True)
    pool.start().made("v")
    ((root := pool.mount("v").path) / "early").mkdir()
    (root / "late").mkdir()
    early = pool.mount("v/early")
    healthy(peer)
    assert "client connect" not in peer.gd2_done("events").prose

    peer.gd2_done("volume", "set", "v", "features.shard", "on", "features.shard-block-size", "4MB")
    health_says(peer, code, "has mounted the subdirectory /early")
    early.detach()
    healthy(peer)

    late = pool.mount("v/late")
    health_says(peer, code, "has mounted the subdirectory /late")
    assert "client connect" in peer.gd2_done("events").prose
    (late.path / "image").write_bytes(os.urandom(5 << 20))
    late.detach()
    health_says(peer, code, "a second .shard in the subdirectory /late")


def test_a_sharded_volume_refuses_subdirectories_from_peers_and_clients(
    make_pool: MakePool,
) -> None:
    pool = make_pool(1, "namespaces", spare=1).start()
    peer, client = pool[0], pool.spare[0]
    pool.made("v", options={"auth.allow": f"{client.address},fd00::1"})
    root = pool.mount("v").path
    (root / "dir").mkdir()

    def mount(machine: Machine, source: str, name: str) -> Path | None:
        (target := machine.directory / name).mkdir()
        log = f"-olog-file={target}.log"
        done = machine.run(
            ["mount", "-t", "glusterfs", log, f"{peer.address}:/{source}", str(target)]
        )
        path = machine.seen(target)
        # `mount` also exits with 0 if a refused client has unmounted before the script looks.
        is_mounted = not done.returncode and path.stat().st_dev != path.parent.stat().st_dev
        return path if is_mounted else None

    def has_ended(path: Path) -> bool:
        return not os.path.exists(path / "file")

    (root / "dir/file").touch()
    early = [mount(machine, "v/dir", "early") for machine in (peer.machine, client)]
    assert not any(map(has_ended, early))
    shard = ("volume", "set", "v", "features.shard", "on", "features.shard-block-size", "4MB")
    refused = peer.gd2(*shard)
    assert refused.code == 5 and "would end those of /dir" in refused.prose
    peer.gd2_done(*shard, "accept-mounts")
    until(lambda: all(map(has_ended, early)), "the mounts of the subdirectory have ended")

    (root / "image").write_bytes(image := os.urandom(5 << 20))
    pool.admit()
    lists = {
        "of-pool": ("reset", "v", "auth.allow"),
        "network": ("set", "v", "auth.allow", f"{client.address}/32"),
        "all": ("set", "v", "auth.allow", "*"),
    }
    for name, change in lists.items():
        peer.gd2_done("volume", *change)
        for machine in (peer.machine, client):
            late = mount(machine, "v/dir", f"late-{name}")
            log = machine.directory / f"late-{name}.log"
            assert late is None, f"it shows {os.listdir(late)}: {log.read_text()[-2000:]}"
            assert "AUTH_FAILED" in log.read_text()
            is_whole = (mount(machine, "v", name) / "image").read_bytes() == image
            assert is_whole
    assert not (peer.brick_directory("v") / "dir/.shard").exists()


def test_a_shared_process_whose_first_brick_has_left_gets_no_statedump(make_pool: MakePool) -> None:
    pool = make_pool(1, "namespaces").start()
    peer = pool[0]
    peer.gd2_done("volume", "set", "all", "cluster.brick-multiplex", "on")
    pool.made("first")
    pool.made("v")
    pool.mount("v")

    def warns_about_new_brick(name: str) -> bool:
        done = peer.gd2_done("volume", "add-brick", "v", peer.brick(name), "force")
        return "any subdirectories" in done.prose

    assert not warns_about_new_brick("second")
    peer.gd2_done("volume", "stop", "first")
    peer.gd2_done("volume", "start", "first")
    assert warns_about_new_brick("third")
    assert "a statedump could crash" in peer.log.read_text()
