"""A brick that is replaced on its host keeps its name, so mounts keep their graph and their files."""

import contextlib
import fcntl
import os
import shutil
from pathlib import Path
from typing import Any

import pytest
from kit.devices import equip
from kit.judges import Judges, verdict
from kit.peer import Peer
from kit.pool import MakePool, Mount, Pool
from kit.signatures import signed_file

from bench.rig.mounts import connected_bricks
from bench.rig.waiting import until

pytestmark = pytest.mark.real

SHAPES: dict[str, dict[str, Any]] = {
    "replica": {"replica": 3},
    "arbiter": {"replica": 3, "arbiter": 1},
    "disperse": {"disperse": 3},
    "sharded": {"replica": 3, "options": {"features.shard": "on"}},
}


def graph_of(mount: Mount) -> str:
    return str((mount.path / ".meta/graphs/active").readlink())


def replace(peer: Peer, old: str, new: str) -> None:
    words = ("v", peer.brick(old), peer.brick(new), "commit", "force")
    warnings = peer.gd2_done("volume", "replace-brick", *words).err.splitlines()
    if "a statedump could crash" in peer.log.read_text():
        warnings = [each for each in warnings if "mounts of any subdirectories" not in each]
    assert not warnings


def exchange_for_an_empty_one(peer: Peer, brick: str, how: str) -> Path:
    directory = Path(brick.partition(":")[2])
    if how == "replace":
        peer.gd2_done("volume", "replace-brick", "v", brick, f"{brick}-new", "commit", "force")
        directory = Path(f"{directory}-new")
    else:
        peer.gd2_done("volume", "reset-brick", "v", brick, "start")
        shutil.rmtree(directory)
        peer.gd2_done("volume", "reset-brick", "v", brick, brick, "commit", "force")
    return directory


def await_all_bricks(pool: Pool, mount: Mount) -> None:
    until(lambda: connected_bricks(mount.path) == 3, "the mount has all bricks")
    pool[0].gd2_done("volume", "heal", mount.volume, "--wait")


@pytest.mark.parametrize("shape", SHAPES)
def test_open_files_lose_nothing_when_bricks_are_replaced_on_their_hosts(
    make_pool: MakePool, shape: str
) -> None:
    pool = make_pool(3).start().form()
    pool.made("v", **SHAPES[shape])
    pool.online("v")
    mount = pool.mount("v")
    graph = graph_of(mount)
    with contextlib.closing(Judges(mount.path)) as judges:
        for peer in pool.peers[1:]:
            replace(peer, "v", "new")
            judges.work()
            await_all_bricks(pool, mount)
        judges.work()
    assert graph_of(mount) == graph
    listed = pool[0].get("/v1/volumes/v/heal-info")
    assert [b["name"] for b in listed] == [
        pool[0].brick("v"),
        *(p.brick("new") for p in pool.peers[1:]),
    ]
    pool[0].gd2_done("volume", "reset-brick", "v", pool[0].brick("v"), "start")
    assert verdict(pool.mount("v").path) == (60, 30), "as the two new bricks alone have it"


@pytest.mark.parametrize(("shape", "how"), [("replica", "replace"), ("arbiter", "reset")])
def test_writes_under_a_lock_reach_a_new_brick_through_a_descriptor_from_before(
    make_pool: MakePool, shape: str, how: str
) -> None:
    pool = make_pool(1).start()
    pool.made("v", peers=[0, 0, 0], **SHAPES[shape])
    brick, peer, mount = min(pool.online("v")), pool[0], pool.mount("v")
    (mount.path / "a/b").mkdir(parents=True)
    with (mount.path / "a/b/db").open("w+b", buffering=0) as file:
        file.write(b"before")
        directory = exchange_for_an_empty_one(peer, brick, how)
        await_all_bricks(pool, mount)
        assert (directory / "a/b/db").read_bytes() == b"before"
        fcntl.lockf(file, fcntl.LOCK_EX)
        os.pwrite(file.fileno(), b"after!", 0)
        os.fsync(file.fileno())
        assert (directory / "a/b/db").read_bytes() == b"after!"
    assert "reopen failed" not in mount.log.read_text()


@pytest.mark.parametrize("how", ["replace", "reset"])
def test_files_stay_deleted_although_the_mount_reaches_the_new_brick_after_self_heal(
    make_pool: MakePool, how: str
) -> None:
    pool = make_pool(1).start()
    pool.made("v", peers=[0, 0, 0], replica=3)
    brick, peer, mount = max(pool.online("v")), pool[0], pool.mount("v")
    names = {f"file{number}" for number in range(300)}
    for name in names:
        (mount.path / name).touch()
    directory = exchange_for_an_empty_one(peer, brick, how)
    until(lambda: len(list(directory.glob("file*"))) >= 10, "self-heal has begun", every=0.01)
    for copy in list(directory.glob("file*"))[:10]:
        (mount.path / copy.name).unlink()
        names.remove(copy.name)
    await_all_bricks(pool, mount)
    assert set(os.listdir(pool.mount("v").path)) == names


def test_a_brick_leaves_a_failed_device_for_another_one_on_its_peer(make_pool: MakePool) -> None:
    pool = equip(make_pool(4).start().form(), "3GiB")
    pool[0].gd2_done("volume", "create", "v", "--size", "1GiB", "--replica", "3")
    options = {"user.protect-open-files": "on"}
    pool[0].must("POST", "/v1/volumes/v/options", {"options": options})
    pool[0].must("POST", "/v1/volumes/v/start")
    bricks = set(pool.online("v"))
    failed = next(device for device in pool[0].get("/v1/devices") if device["bricks"])
    owner = next(peer for peer in pool.peers if peer.address == failed["host"])
    (disk := owner.directory / "smaller").mkdir()
    owner.gd2_done("device", "add", owner.address, disk, "provisioner", "loop", "size", "2GiB")
    mount = pool.mount("v")
    graph = graph_of(mount)
    with contextlib.closing(Judges(mount.path)) as judges:
        pool[0].gd2_done("device", "set", failed["id"], "failed")
        (new,) = until(lambda: set(pool.online("v")) - bricks, "the brick has moved")
        assert new.startswith(f"{owner.address}:")
        await_all_bricks(pool, mount)
        judges.work()
    assert graph_of(mount) == graph and verdict(pool.mount("v").path) == (20, 10)


def test_services_and_reports_reach_a_brick_by_its_alias(make_pool: MakePool) -> None:
    pool = make_pool(3).start().form()
    pool.made("v", replica=3)
    peer, mount = pool[1], pool.mount("v")
    for words in ("bitrot v enable", "bitrot v signing-time 1", "profile v start"):
        peer.gd2_done("volume", *words.split())
    pool.online("v")
    replace(peer, "v", "new")
    await_all_bricks(pool, mount)
    crawled = f"Completed crawling brick [{{brick-path={peer.brick_directory('new')}}}]"
    until(lambda: crawled in (peer.directory / "log/bitd.log").read_text(), "the signer is ready")
    assert signed_file(mount.path, b"data", {peer: peer.brick_directory("new")})
    for words in ("profile v info", "top v open", "status v clients"):
        bricks = peer.gd2_done("--json", "volume", *words.split()).json
        assert len(bricks) == 3 and not any(brick.get("error") for brick in bricks), words

    peer.gd2_done("volume", "set", "v", "auth.allow", "127.*")
    for words in ("stop", "start"):
        peer.gd2_done("volume", words, "v")
    until(lambda: os.listdir(mount.path), "the mount has reconnected")
    await_all_bricks(pool, mount)
    until(lambda: peer.get("/v1/health")["healthy"], "the pool is healthy")


@pytest.mark.parametrize("multiplex", ["off", "on"])
def test_the_old_path_can_be_used_again_and_each_brick_obeys_only_its_own_commands(
    make_pool: MakePool, multiplex: str
) -> None:
    pool = make_pool(1).start()
    peer = pool[0]
    peer.gd2_done("volume", "set", "all", "cluster.brick-multiplex", multiplex)

    def create(name: str, *directories: str) -> Mount:
        body = {"name": name, "replica": 3, "force": True}
        peer.must("POST", "/v1/volumes", body | {"bricks": list(map(peer.brick, directories))})
        peer.must("POST", f"/v1/volumes/{name}/start")
        return pool.mount(name)

    first = create("v", "a", "b", "c")
    graph = graph_of(first)
    replace(peer, "a", "d")
    await_all_bricks(pool, first)
    shutil.rmtree(peer.brick_directory("a"))
    second = create("w", "a", "e", "f")
    await_all_bricks(pool, second)
    pids = pool.online("v")
    peer.restart().ready()
    for mount, directory in ((first, "d"), (second, "a")):
        (mount.path / "file").write_text(mount.volume)
        assert (peer.brick_directory(directory) / "file").read_text() == mount.volume
        bricks = peer.gd2_done("--json", "volume", "status", mount.volume, "clients").json
        assert all("fuse" in {c["name"] for c in b["details"]["client"]} for b in bricks)

    second.detach()
    pool.remove("w")
    assert pool.online("v") == pids
    shutil.rmtree(peer.brick_directory("a"))
    replace(peer, "d", "a")
    await_all_bricks(pool, first)
    assert (peer.brick_directory("a") / "file").read_text() == "v"
    assert graph_of(first) == graph
    replace(peer, "b", "g")
    first.detach()
    pool.remove("v")
    until(lambda: not peer.brick_pids(), "no brick is left")
