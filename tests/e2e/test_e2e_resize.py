"""Volumes on loop devices grow in place and move to other devices, while they are in use."""

import contextlib
import errno
import json
import os
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from kit.backups import findings, power_off
from kit.devices import devices, disk_of
from kit.disks import LoopDevices, mount_points, shell
from kit.pool import NO_SPINNING, MakePool, Mount, Pool
from kit.resizes import WITH_HOLDS, mount_point, resize_until_held, sizes_of
from kit.snapshot_volumes import checksums, fill, read, take

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

MIB, GIB = 1 << 20, 1 << 30
PAUSE_S_MAX = 2.0
PROGRAMS = """
import json, os, pathlib, sqlite3, subprocess, sys, time
from concurrent.futures import ThreadPoolExecutor
root, control = map(pathlib.Path, sys.argv[1:])

def database():
    connection = sqlite3.connect(root / "db", autocommit=True)
    connection.execute("create table t (n, padding)")
    while True:
        connection.execute("insert into t values (?, zeroblob(1000))", [(yield)])

def image():
    subprocess.run(["qemu-img", "create", "-qf", "qcow2", root / "vm", "8G"], check=True)
    pipes = dict(stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    with subprocess.Popen(["qemu-io", "-t", "directsync", root / "vm"], **pipes) as qemu:
        while True:
            number = yield
            print(f"write -P {number % 251} {number * 4096} 4096", file=qemu.stdin, flush=True)
            answer = qemu.stdout.readline()
            assert "wrote 4096/4096" in answer, answer
            qemu.stdout.readline()

def appender():
    with open(root / "log", "ab", buffering=0) as log:
        while True:
            log.write(b"%d\\n" % (yield))
            os.fsync(log.fileno())

def run(program):
    steps, count, pause_s = program(), 0, 0.0
    next(steps)
    while not (control / "stop").exists():
        began = time.monotonic()
        steps.send(count)
        count += 1
        if count > 5:  # The first steps start the program.
            pause_s = max(pause_s, time.monotonic() - began)
        (control / program.__name__).with_suffix(".new").write_text(str(count))
        (control / program.__name__).with_suffix(".new").rename(control / program.__name__)
        time.sleep(0.03)
    steps.close()
    return pause_s

with ThreadPoolExecutor() as threads:
    print(json.dumps(list(threads.map(run, (database, image, appender)))))
"""
NAMES = ("database", "image", "appender")


@pytest.fixture
def pool(make_pool: MakePool) -> Pool:
    """Three peers with a device of 8 GiB each, on XFS with reflinks."""
    made = make_pool(3, "namespaces").start().form()
    LoopDevices(made.peers)
    return made


def create(pool: Pool, name: str, **shape: object) -> None:
    body = {"name": name, "size": GIB, "replica": 3, "options": NO_SPINNING, **shape}
    pool[0].must("POST", "/v1/volumes", body)
    pool[0].must("POST", f"/v1/volumes/{name}/start")


def size_at(mount: Mount) -> int:
    found = os.statvfs(mount.path)
    return found.f_blocks * found.f_frsize


def graphs(mount: Mount) -> int:
    return mount.log.read_text().count("Final graph:")


def occupy_bricks(pool: Pool, volume: str, left: int) -> None:
    """Take all but `left` bytes of each brick's file system, which is faster than a client."""
    for peer in pool.peers:
        point = mount_point(peer, volume)
        free = os.statvfs(peer.machine.seen(point))
        shell(peer, f"fallocate -l {free.f_bavail * free.f_frsize - left} {point}/ballast")


def append(path: Path) -> int:
    """Append a block, and return the error number or 0."""
    try:
        with path.open("ab", buffering=0) as file:
            file.write(b"x" * 4096)
            os.fsync(file.fileno())
    except OSError as error:
        return error.errno or -1
    return 0


def await_full_bricks(pool: Pool, mount: Mount, volume: str) -> None:
    """Wait until every brick refuses to grow the file `probe`, and then remove that file.

    Each brick measures its space on its own timer. An append that only one brick has accepted
    fails, but self-heal can add it to the other copies later.
    """
    copies = [peer.machine.seen(mount_point(peer, volume)) / "brick/probe" for peer in pool.peers]

    def is_refused_everywhere() -> bool:
        before = [copy.stat().st_size for copy in copies]
        error = append(mount.path / "probe")
        return error == errno.ENOSPC and [copy.stat().st_size for copy in copies] == before

    until(is_refused_everywhere, "all bricks are full", every=0.3)
    (mount.path / "probe").unlink()


@contextlib.contextmanager
def programs(pool: Pool, mount: Mount, volume: str) -> Iterator[list[float]]:
    """Run SQLite, QEMU and an appender, and then check their files through a new mount.

    The list gets the longest pause of each program when the block ends.
    """
    control = pool[0].directory / f"programs-{volume}"
    control.mkdir()
    log, pauses = control / "output", []
    command = ["env", sys.executable, "-c", PROGRAMS, mount.target, control]
    process = pool[0].machine.start(command, log)

    def counts() -> list[int]:
        return [int((control / n).read_text()) if (control / n).exists() else 0 for n in NAMES]

    def await_progress() -> None:
        before = counts()
        until(
            lambda: all(a > b + 10 for a, b in zip(counts(), before, strict=True)), "all work", 60
        )

    try:
        await_progress()
        yield pauses
        await_progress()
    finally:
        (control / "stop").touch()
        assert process.wait(60) == 0, log.read_text()
    pauses += json.loads(log.read_text())
    rows, blocks, lines = counts()
    fresh = pool.mount(volume, 1)
    query = "pragma integrity_check; select count(distinct n) from t"
    assert shell(pool[1], f"sqlite3 {fresh.target}/db '{query}'").split() == ["ok", str(rows)]
    assert (fresh.path / "log").read_text().split() == [str(n) for n in range(lines)]
    reads = control / "reads"
    reads.write_text("".join(f"read -P {n % 251} {n * 4096} 4096\n" for n in range(blocks)))
    output = shell(
        pool[1], f"qemu-img check {fresh.target}/vm; qemu-io {fresh.target}/vm < {reads}"
    )
    assert output.count("read 4096/4096") == blocks and "verification failed" not in output
    fresh.detach()


def test_a_full_volume_grows_in_place_and_snapshots_from_before_and_after_restore(
    pool: Pool,
) -> None:
    create(pool, "v")
    asked, mount = pool[0], pool.mount("v")
    assert append(mount.path / "log") == 0
    small = fill(mount.path, "small")
    take(asked, "before", "v")
    (mount.path / "probe").touch()
    occupy_bricks(pool, "v", left=4 * MIB)
    await_full_bricks(pool, mount, "v")
    assert append(mount.path / "log") == errno.ENOSPC

    assert "its size is now 2.0 GiB" in asked.gd2_done("volume", "resize", "v", "2GiB").out
    assert [append(mount.path / "log") for _ in range(20)] == [0] * 20
    assert size_at(mount) > 1.9 * GIB and graphs(mount) == 1
    assert [sizes_of(peer, "v") for peer in pool.peers] == [(2 * GIB, 2 * GIB)] * 3
    assert {device["size"]["used"] for device in devices(asked).values()} == {2 * GIB}
    large = fill(mount.path, "large")
    take(asked, "after", "v")
    mount.detach()

    for snapshot, files in (("before", small), ("after", large)):
        asked.must("POST", "/v1/volumes/v/stop")
        asked.must("POST", f"/v1/snapshots/{snapshot}/restore")
        asked.must("POST", "/v1/volumes/v/start")
        assert read(pool, "v") == files
        assert [sizes_of(peer, "v") for peer in pool.peers] == [(2 * GIB, 2 * GIB)] * 3
    asked.gd2_done("snapshot", "clone", "old", "before")
    assert sizes_of(asked, "old") == (GIB, GIB)
    assert {device["size"]["used"] for device in devices(asked).values()} == {3 * GIB}


@pytest.mark.long
@pytest.mark.parametrize(
    "shape",
    [{}, {"replica": 2, "arbiter": 1}, {"replica": 0, "disperse": 3, "size": 2 * GIB}],
    ids=["replicated", "arbiter", "dispersed"],
)
def test_programs_on_a_full_volume_run_through_a_resize(pool: Pool, shape: dict[str, int]) -> None:
    create(pool, "v", **shape)
    mount = pool.mount("v")
    occupy_bricks(pool, "v", left=40 * MIB)
    with programs(pool, mount, "v") as pauses:
        assert os.statvfs(mount.path).f_bavail * os.statvfs(mount.path).f_frsize < 64 * MIB
        pool[0].gd2_done("volume", "resize", "v", "4GiB")
        shell(pool[0], f"fallocate -l 128M {mount.target}/more-than-was-free")
    print("longest pauses:", dict(zip(NAMES, pauses, strict=True)))
    assert max(pauses) < PAUSE_S_MAX and size_at(mount) > 3.8 * GIB and graphs(mount) == 1


@pytest.mark.long
@pytest.mark.parametrize("holder", [0, 1], ids=["initiator", "other-peer"])
@pytest.mark.parametrize("fault", ["kill", "power-cut"])
def test_a_resize_that_is_interrupted_at_any_point_is_finished(
    pool: Pool, fault: str, holder: int
) -> None:
    peer, size = pool[holder], GIB + 256 * MIB
    usual = peer.program
    peer.altered(WITH_HOLDS)
    peer.restart().ready()
    pool.whole()
    operations = ["truncate", "losetup", "xfs_growfs", "sync", "record"]
    written = {}
    for name in (f"at{number}" for number in range(len(operations))):
        create(pool, name)
        mount = pool.mount(name, 2)
        written[name] = fill(mount.path, "before")
        mount.detach()
    shell(peer, "sync")
    assert resize_until_held(pool[0], peer, list(written), size) == operations

    if fault == "power-cut":
        disk = disk_of(peer)
        shell(peer, f"xfs_io -x -c shutdown {disk}")  # Whatever was not flushed is lost.
        power_off(peer)
        bricks = [point for point in mount_points(peer) if point.startswith(f"{peer.state}/mounts")]
        for point in (*bricks, disk):
            until(lambda p=point: not peer.machine.run(["umount", p]).returncode, "it is unmounted")
        shell(peer, f"mount -o loop {disk}.img {disk}")
    peer.program = usual
    peer.restart().ready()
    pool.settled()

    for name, files in written.items():
        pool.online(name)
        for each in pool.peers:
            until(lambda e=each, n=name: sizes_of(e, n) == (size, size), f"{name} has grown", 30)
        assert pool[2].get(f"/v1/volumes/{name}")["capacity"] == size and read(pool, name) == files
    assert {device["size"]["used"] for device in devices(pool[2]).values()} == {5 * size}
    assert "BRICK_NOT_GROWN" not in findings(peer)


@pytest.mark.long
def test_a_volume_moves_to_other_devices_under_running_programs(pool: Pool) -> None:
    asked = pool[0]
    create(pool, "v")
    for peer in pool.peers:
        shell(peer, f"mkdir {peer.directory}/ssd")
        place = (peer.address, peer.directory / "ssd", "provisioner", "loop", "size", "2GiB")
        asked.gd2_done("device", "add", *place, "tags", "tier=ssd")
    mount = pool.mount("v")
    (mount.path / "old").mkdir()
    files = fill(mount.path / "old", "before")
    take(asked, "before", "v")

    with programs(pool, mount, "v") as pauses:
        moved = asked.gd2("volume", "move", "v", "tags", "tier=ssd", "--wait", timeout_s=240)
    print(moved.out, moved.err, "longest pauses:", pauses)
    assert moved.code == 0 and "3 of 3 bricks moved and full" in moved.out
    assert "snapshots stay on the old devices" in moved.prose and graphs(mount) == 1
    for peer in pool.peers:
        point = mount_point(peer, "v")
        assert (peer.directory / "ssd" / f"{point.name}.img").exists()
        assert checksums(peer.machine.seen(point / "brick/old")) == files

    asked.gd2_done("snapshot", "clone", "old", "before")
    asked.gd2_done("volume", "start", "old")
    assert checksums(pool.mount("old", 1).path / "old") == files
