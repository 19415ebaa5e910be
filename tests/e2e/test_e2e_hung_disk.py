"""A disk that answers neither reads nor writes delays nothing on its peer's other disks.

The disk is behind bindfs, which the tests stop with SIGSTOP. fsfreeze would block only writes.
"""

import contextlib
import os
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from kit.disks import shell
from kit.peer import Peer
from kit.pool import MakePool, Pool

from bench.rig.waiting import pause, until

pytestmark = pytest.mark.real
QUICK = """
import gd2raft.observe.bricks.hang_watch as watch, gd2raft.gluster.diagnostics.self_heal as heal
watch.LOOK_S, heal.COUNT_TIMEOUT_S = 0.5, 3.0
"""
HANG_AT_PAUSE = """
import os, signal
from gd2raft.devices.pause import Pauses
usual = Pauses.pause
async def pause(self, key, path):
    await usual(self, key, path)
    os.kill(%d, signal.SIGSTOP)
Pauses.pause = pause
"""


class HangingDisk:
    """Mounts bindfs at `point`, or with `mkfs` a file system whose image is behind bindfs."""

    def __init__(self, peer: Peer, point: Path, mkfs: str = "") -> None:
        self._peer = peer
        back, front = peer.directory / "back", peer.directory / "front" if mkfs else point
        shell(peer, f"mkdir -p {back} {front} {point}")
        script = f"bindfs -f {back} {front} & echo $! > {back}.pid; wait"
        peer.machine.start(["sh", "-c", script], peer.directory / "bindfs.log")
        until(lambda: f" {front} " in shell(peer, "cat /proc/mounts"), "bindfs is mounted")
        self.pid = int(shell(peer, f"cat {back}.pid"))
        if mkfs:
            shell(peer, f"truncate -s 400M {back}/image; {mkfs} -q {back}/image")
            shell(peer, f"mount -o loop {front}/image {point}")

    @contextlib.contextmanager
    def hanging(self, *, at_once: bool = True) -> Iterator[None]:
        if at_once:
            shell(self._peer, f"kill -STOP {self.pid}")
        try:
            yield
        finally:
            shell(self._peer, f"kill -CONT {self.pid}")


def keep_writing(pool: Pool, volume: str) -> None:
    mount = pool.mount(volume)
    script = f"while dd if=/dev/zero of={mount.target}/f bs=4k count=1 conv=fsync; do sleep 1; done"
    mount.peer.machine.start(["sh", "-c", script], mount.peer.directory / "dd.log")
    until((mount.path / "f").exists, "the client writes")


def reported(peer: Peer, code: str) -> set[str]:
    return {f["about"]["volume"] for f in peer.get("/v1/health")["findings"] if f["code"] == code}


def threads_added_by_100_requests(peer: Peer) -> int:
    before = threads_of(peer)
    with ThreadPoolExecutor(50) as clients:
        list(clients.map(peer.get, ["/v1/volumes/v/bricks", "/v1/volumes/v/heal-count"] * 50))
    return threads_of(peer) - before


def threads_of(peer: Peer) -> int:
    return len(os.listdir(f"/proc/{peer.pid}/task"))


@pytest.mark.parametrize("mkfs", ["", pytest.param("mkfs.xfs", marks=pytest.mark.long)])
def test_commands_health_and_self_heal_work_beside_a_hung_disk(
    make_pool: MakePool, mkfs: str
) -> None:
    pool = make_pool(3, "namespaces")
    peer = pool[2]
    peer.altered(QUICK, after_imports=True)
    disk, healthy = HangingDisk(peer, peer.brick_directory("v"), mkfs), peer.brick_directory("w")
    shell(peer, f"mkdir {healthy}; truncate -s 400M {healthy}.img; mkfs.xfs -q {healthy}.img")
    shell(peer, f"mount -o loop {healthy}.img {healthy}")
    pool.start().form()
    for name in "vw":
        pool.made(name, replica=3)
    pool[0].gd2_done("volume", "quota", "v", "enable")
    pool[0].gd2_done("volume", "quota", "v", "limit-usage", "/", "100MB")
    keep_writing(pool, "v")
    with disk.hanging():
        until(lambda: reported(peer, "BRICK_HANGS") == {"v"}, "health reports the hang", every=1)
        # A directory with files is compared with the directory of every running brick.
        shell(peer, f"mkdir {peer.bricks}/used; touch {peer.bricks}/used/file")
        peer.gd2_done("volume", "create", "used", peer.brick("used"), "force")
        pool[0].gd2_done("volume", "isolate-brick", "v", peer.brick("v"))
        threads_added_by_100_requests(peer)
        # Each watcher also blocks one thread at its next poll. A leak would grow in every round.
        until(lambda: threads_added_by_100_requests(peer) <= 0, "100 requests add no thread")
        assert [each["entries"] for each in peer.get("/v1/volumes/w/heal-count")] == [0, 0, 0]

        pool.made("x", replica=3, by=2, started=False)
        moved = (peer.brick("v"), peer.brick("new"))
        space = os.statvfs(peer.machine.seen(healthy))
        shell(peer, f"fallocate -l {space.f_bavail * space.f_frsize * 93 // 100} {healthy}/.big")
        until(lambda: "w" in reported(peer, "BRICK_FULL"), "health reports the full disk", every=1)
        shell(peer, f"rm {healthy}/.big")

        mount, behind = pool.mount("w"), pool[1].brick("w")
        peer.gd2_done("volume", "reset-brick", "w", behind, "start")
        (mount.path / "missed").write_text("data")
        peer.gd2_done("volume", "reset-brick", "w", behind, behind, "commit", "force")
        copy = pool[1].brick_directory("w") / "missed"
        until(lambda: copy.read_text() == "data", "the other volume heals")
        peer.gd2_done("volume", "replace-brick", "v", *moved, "commit", "force")


@pytest.mark.parametrize("moment", [pytest.param("before", marks=pytest.mark.long), "paused"])
def test_a_daemon_answers_while_all_its_disks_hang_during_a_snapshot(
    make_pool: MakePool, moment: str
) -> None:
    pool = make_pool(1, "namespaces")
    peer, names = pool[0], [f"v{number}" for number in range(8)]
    disk = HangingDisk(peer, peer.bricks, "mkfs.btrfs")
    shell(peer, "; ".join(f"btrfs subvolume create {peer.bricks / name}" for name in names))
    if moment == "paused":
        peer.altered(HANG_AT_PAUSE % disk.pid, after_imports=True)
    pool.start()
    peer.gd2_done("volume", "create", "v", *map(peer.brick, names), "force")
    peer.gd2_done("volume", "start", "v")
    keep_writing(pool, "v")
    with ThreadPoolExecutor() as clients, disk.hanging(at_once=moment == "before"):
        snapshot = clients.submit(peer.gd2, "--timeout=15", "snapshot", "create", "s", "v")
        while not snapshot.done():
            for path in ("health", "volumes/v/bricks", "snapshots"):
                peer.get(f"/v1/{path}")
            pause(1)
        assert snapshot.result().code
        assert "(stopped)" in shell(peer, f"cat /proc/{disk.pid}/status")
        other = {"name": "other", "bricks": [f"{peer}:{peer.directory}/other"], "force": True}
        peer.must("POST", "/v1/volumes", other)
