"""Real bricks whose process is suspended, or whose file system is frozen."""

import contextlib
import os
import signal
from collections.abc import Callable, Iterator

import pytest
from kit.backups import findings
from kit.disks import shell
from kit.peer import Peer
from kit.pool import MakePool, Mount, Pool

from bench.rig.waiting import until
from gd2raft.features.maintenance.hung_bricks import OPTION

pytestmark = pytest.mark.real
QUICK = "import gd2raft.observe.bricks.hang_watch as h; h.LOOK_S = 0.5"
PATIENT = {"network.ping-timeout": "1000", "storage.health-check-interval": "1000"}
"""Neither the client nor the brick gives up by itself during a test."""
DATA = os.urandom(1 << 16)


def test_a_hung_brick_is_unhealthy_until_it_resumes(make_pool: MakePool) -> None:
    pool = make_pool(1)
    peer = pool[0]
    peer.altered(QUICK, after_imports=True)
    pool.start()
    pool.made("v", peers=[0], options={OPTION: "on"})
    pid = pool.online("v")[peer.brick("v")]

    def reported() -> list[str]:
        found = peer.get("/v1/health")["findings"]
        return [f["what"] for f in found if f["severity"] != "info"]

    os.kill(pid, signal.SIGSTOP)
    try:
        assert until(reported, "health reports the brick") == [
            f"volume v: brick {peer.brick('v')} hangs: its process is suspended"
        ]
        assert "isolate-brick" not in findings(peer)["BRICK_HANGS"]["command"]
    finally:
        os.kill(pid, signal.SIGCONT)
    until(lambda: not reported(), "the brick resumes")
    names = [event["name"] for event in peer.get("/v1/events")]
    assert names[-2:] == ["BRICK_HANGS", "BRICK_WORKS"]

    assert "only copy" in peer.gd2("volume", "isolate-brick", "v", peer.brick("v")).prose
    assert peer.gd2("volume", "isolate-brick", "v", peer.brick("unknown")).code
    assert pool.online("v") == {peer.brick("v"): pid}
    peer.gd2_done("volume", "isolate-brick", "v", peer.brick("v"), "force")
    assert pool.online("v") != {peer.brick("v"): pid}
    assert "not a valid boolean" in peer.gd2("volume", "set", "v", OPTION, "onn").prose


@pytest.fixture
def on_disks(make_pool: MakePool) -> Pool:
    """Return a pool of three, whose last two peers keep their bricks on disks of their own."""
    pool = make_pool(3, "namespaces")
    for peer in pool.peers[1:]:
        peer.altered(QUICK, after_imports=True)
        image = peer.directory / "disk.img"
        shell(peer, f"truncate -s 400M {image}; mkfs.xfs -q {image}; mkdir -p {peer.bricks}")
        shell(peer, f"mount -o loop {image} {peer.bricks}")
    return pool.start().form()


@contextlib.contextmanager
def frozen(peer: Peer) -> Iterator[None]:
    shell(peer, f"fsfreeze --freeze {peer.bricks}")
    try:
        yield
    finally:
        shell(peer, f"fsfreeze --unfreeze {peer.bricks}")


def start_write(mount: Mount) -> Callable[[], int | None]:
    """Write DATA in the background, and return a function that polls for the exit code."""
    (source := mount.peer.directory / "data").write_bytes(DATA)
    command = ["dd", f"if={source}", f"of={mount.target}/file", "bs=64k", "conv=fsync"]
    return mount.peer.machine.start(command, mount.peer.directory / "dd.log").poll


def hanging(pool: Pool) -> list[dict[str, str]]:
    return [f for f in pool[0].get("/v1/health")["findings"] if f["code"] == "BRICK_HANGS"]


def check_healed(pool: Pool, volume: str = "v") -> None:
    """Read the file through a new mount, and compare the copy on the disk that was frozen."""
    pool.online(volume)
    until(lambda: pool[0].get("/v1/health")["healthy"], "the brick is healed", 120, every=1.0)
    assert (pool.mount(volume).path / "file").read_bytes() == DATA
    assert pool[2].machine.seen(pool[2].brick_directory(volume) / "file").read_bytes() == DATA


def test_the_advice_releases_a_writer_from_a_frozen_disk(on_disks: Pool) -> None:
    pool = on_disks
    pool.made("v", replica=3, options=PATIENT)
    mount = pool.mount("v")
    with frozen(pool[2]):
        exit_code = start_write(mount)
        (finding,) = until(lambda: hanging(pool), "health reports the brick")
        pool[2].kill_process(pool.online("v")[pool[2].brick("v")])
        refused = pool[0].gd2("volume", "isolate-brick", "v", pool[1].brick("v"))
        print(refused.err, pool[0].gd2("health").out)
        assert refused.code and pool[2].brick("v") in refused.prose
        assert exit_code() is None
        pool[0].gd2_done(*finding["command"].split()[1:])
        until(lambda: exit_code() == 0, "the write succeeds")
        until(lambda: "isolated" in pool[0].gd2("health").prose, "health explains the brick")
        print(pool[0].gd2("health").out)
    check_healed(pool)


@pytest.mark.long
def test_the_pool_isolates_a_brick_only_while_the_other_copies_are_good(on_disks: Pool) -> None:
    pool = on_disks
    pool.made("v", replica=3, options=PATIENT)
    mount, pids = pool.mount("v"), pool.online("v")
    with frozen(pool[2]):
        with frozen(pool[1]):
            until(lambda: len(hanging(pool)) == 2, "health reports both idle bricks")
            pool[0].gd2_done("volume", "set", "v", OPTION, "on")
            exit_code = start_write(mount)
            assert " hangs" in pool[0].gd2("volume", "isolate-brick", "v", pool[2].brick("v")).prose
            assert pool.online("v") == pids
        until(lambda: exit_code() == 0, "the write succeeds")
    check_healed(pool)
    assert pool.online("v")[pool[1].brick("v")] == pids[pool[1].brick("v")]


@pytest.mark.long
def test_isolation_considers_every_brick_of_a_shared_process(on_disks: Pool) -> None:
    pool = on_disks
    pool[0].gd2_done("cluster", "set", "cluster.brick-multiplex", "on")
    for name in ("v", "w"):
        pool.made(name, replica=3, options=PATIENT)
    assert set(pool.online("v").values()) == set(pool.online("w").values())
    pool[0].gd2_done("volume", "reset-brick", "w", pool[1].brick("w"), "start")
    mount, command = pool.mount("v"), ("volume", "isolate-brick", "v", pool[2].brick("v"))
    with frozen(pool[2]):
        exit_code = start_write(mount)
        assert "volume w: " in pool[0].gd2(*command).prose
        pool[0].gd2_done(*command, "force")
        until(lambda: exit_code() == 0, "the write succeeds")
        assert not pool.brick_status("w")[2]["online"]
    until(lambda: pool.brick_status("w")[2]["online"], "the other brick returns too")
    pool.remove("w")
    check_healed(pool)


@pytest.mark.long
def test_an_isolated_brick_can_be_replaced_while_its_disk_hangs(on_disks: Pool) -> None:
    pool = on_disks
    pool.made("v", replica=3, options=PATIENT | {OPTION: "on"})
    mount, new = pool.mount("v"), pool[2].directory / "new"
    with frozen(pool[2]):
        exit_code = start_write(mount)
        until(lambda: exit_code() == 0, "the write succeeds")
        bricks = pool[2].brick("v"), f"{pool[2].address}:{new}"
        print(pool[0].gd2_done("volume", "replace-brick", "v", *bricks, "commit", "force"))
        copy = new / "file"
        until(lambda: copy.exists() and copy.read_bytes() == DATA, "the new brick is filled")
