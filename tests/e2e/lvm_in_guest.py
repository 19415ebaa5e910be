"""One daemon with the real LVM. These tests run only in a guest, started by test_e2e_lvm.py.

The disks are loop devices, because those can be renamed, resized and taken away. Every program is
slow in a guest, so the tests share the daemon. Each has its own disks.
"""

import asyncio
import os
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from kit.disks import ThinVolumes
from kit.machine import ForkingLoopback
from kit.peer import Peer
from kit.snapshots import Scenario, checksums, fill
from kit.traps import WITH_TRAPS, Points

from bench.rig.rest import RestResponse
from bench.rig.waiting import until
from gd2raft.devices.snapshots import thin_kernel

MIB, GIB = 1 << 20, 1 << 30
WAIT_S = 90.0
IMAGES = Path("/dev/shm")
LONG = bool(os.environ.get("GD2_LONG"))
long_only = pytest.mark.skipif(not LONG, reason="slow: GD2_LONG=1")  # `searches` imports slowly.

assert "User Mode Linux" in Path("/proc/cpuinfo").read_text(), "these tests need their guest"


def sh(script: str) -> str:
    done = subprocess.run(["sh", "-ec", script], capture_output=True, text=True)
    assert done.returncode == 0, f"{script}: {done.stderr}"
    return done.stdout.strip()


def eventually[T](condition: Callable[[], T], what: str) -> T:
    """Poll rarely, because the daemon and LVM share one slow CPU with the test."""
    return until(condition, what, WAIT_S, every=0.5)


def new_disk(number: int, size: int) -> str:
    (IMAGES / str(number)).touch()
    os.truncate(IMAGES / str(number), size)
    sh(f"losetup /dev/loop{number} {IMAGES}/{number}")
    return f"/dev/loop{number}"


@pytest.fixture(scope="module")
def daemon(tmp_path_factory: pytest.TempPathFactory) -> Peer:
    """Start the daemon. It is never stopped, because the guest's power is cut."""
    peer = Peer(ForkingLoopback("127.18.0.1", tmp_path_factory.mktemp("p")))
    quick = "from gd2raft.devices import manager, pause; manager.RETRY_S, pause.PAUSE_S = 2.0, 40.0"
    peer.altered(f"{WITH_TRAPS}\n{quick}", after_imports=True)
    eventually(peer.start().answers, "the daemon answers")
    return peer


@pytest.fixture
def peer(daemon: Peer) -> Iterator[Peer]:
    before = daemon.log.stat().st_size
    yield daemon
    lines = daemon.log.read_text()[before:].splitlines()
    print(*(line for line in lines if "method='GET'" not in line), sep="\n")
    assert not [line for line in lines if "failed and restarts in" in line]


def add(peer: Peer, disk: str) -> tuple[str, str]:
    """Add a device, and return its URL and the name of its volume group."""
    device = peer.must("POST", f"/v1/devices/{peer.id}", {"device": disk, "tags": {"on": disk[5:]}})
    return f"/v1/devices/{peer.id}/{device['id']}", f"vg_{device['id']}"


def create(peer: Peer, name: str, disk: str) -> Path:
    """Create a volume with one brick on that disk, and return the brick's mount point."""
    request = {"name": name, "size": GIB, "device-tags": {"on": disk[5:]}}
    volume = peer.must("POST", "/v1/volumes", request)
    return Path(volume["subvols"][0]["bricks"][0]["path"]).parent


def occupy(path: Path, size: int, chunk: int = 256 << 10) -> None:
    """One block in each chunk of a thin pool allocates as much as writing all of them."""
    with path.open("wb", buffering=0) as file:
        os.posix_fallocate(file.fileno(), 0, size)
        for offset in range(0, size, chunk):
            os.pwrite(file.fileno(), b"x" * 4096, offset)
        os.fsync(file.fileno())


def findings(peer: Peer) -> dict[str, str]:
    return {found["code"]: found["what"] for found in peer.get("/v1/health")["findings"]}


def finding(peer: Peer, code: str) -> str:
    return eventually(lambda: findings(peer).get(code, ""), f"health reports {code}")


def brick_of(peer: Peer, volume: str) -> Any:
    return peer.get(f"/v1/volumes/{volume}/bricks")[0]


def test_snapshots_of_thin_volumes_that_an_administrator_made(peer: Peer) -> None:
    scenario = Scenario(ThinVolumes(peer, new_disk(7, 2 * GIB), "own"), "own", poll_s=0.05)
    scenario.snapshot_clone_reboot_and_restore()
    # The restore fails after it has activated one brick's copy. The other brick's exchange is undone.
    scenario.interrupt_each_command(
        Points("fail", "step diskcopy.take 1|attach 1|remove 1", once=True)
    )

    assert asyncio.run(thin_kernel.has_room("own-pool-tpool")), "the kernel's status is understood"
    scenario.post("snapshots", volname="own", snapname="last")
    occupy(scenario.disks.shared[0] / "big", 760 * MIB, chunk=64 << 10)
    output = peer.call("POST", "/v1/snapshots", {"volname": "own", "snapname": "more"}).message
    assert "thin pool own/pool has used 8" in output
    assert "thin pool own/pool" in finding(peer, "THIN_POOL_FULL")
    peer.must("DELETE", "/v1/snapshots/last")
    scenario.post("volumes/own/stop")
    peer.must("DELETE", "/v1/volumes/own")
    eventually(lambda: "THIN_POOL_FULL" not in findings(peer), "the pool holds no copies")


@long_only
def test_a_restore_keeps_an_enlarged_volume_and_spares_its_thin_pool(peer: Peer) -> None:
    ThinVolumes(peer, new_disk(10, 2 * GIB), "grown", pool_size="300M").create("grown")
    alone, shared = (peer.directory / "grown" / name for name in ("grown", "grown-shared"))

    def post(path: str, **body: object) -> RestResponse:
        return peer.call("POST", f"/v1/{path}", body or None, timeout_s=3 * WAIT_S)

    assert post("volumes/grown/start").status == 200
    written = fill(alone / "brick")
    sh(f"fallocate -l 200M {shared}/deeper/brick/big")
    assert post("snapshots", volname="grown", snapname="small").status == 201
    assert "gd2_" in Path("/etc/lvm/backup/grown").read_text()
    output = peer.gd2_done("snapshot", "schedule", "grown", "--monthly", "1").err
    assert "no room reserved for snapshots" in output
    eventually(lambda: "grown-auto" in str(peer.get("/v1/snapshots")), "the schedule has run")
    eventually(lambda: post("volumes/grown/stop").status == 200, "the volume stops")
    sh(f"lvextend -L 2G grown/grown; xfs_growfs {alone}")
    size = os.statvfs(alone).f_blocks
    fill(alone / "brick")

    assert "its thin pool grown/pool has" in post("snapshots/small/restore").message
    sh("lvextend -L 1G grown/pool")
    assert (answer := post("snapshots/small/restore")).status == 200, answer.message
    assert checksums(alone / "brick") == written and os.statvfs(alone).f_blocks == size
    version = sh("vgs --noheadings -o vg_seqno grown")
    assert f"seqno = {version}\n" in Path("/etc/lvm/backup/grown").read_text()
    peer.gd2_done("snapshot", "delete", "volume", "grown")
    peer.must("DELETE", "/v1/volumes/grown")


@long_only
def test_the_usage_of_a_volume_agrees_with_df_and_lvs(peer: Peer) -> None:
    disk = new_disk(11, 3 * GIB)
    url, group = add(peer, disk)
    request = {"name": "team", "size": GIB, "device-tags": {"on": disk[5:]}}
    volume = peer.must("POST", "/v1/volumes", request | {"snapshot-schedule": {"monthly": 1}})
    mount = Path(volume["subvols"][0]["bricks"][0]["path"]).parent
    sh(f"lvchange --zero n {group}/tp_{mount.name}")
    peer.must("POST", "/v1/volumes/team/start")
    occupy(mount / "big", 300 * MIB)
    peer.must("POST", "/v1/snapshots", {"volname": "team", "snapname": "kept"})

    def mapped(name: str) -> float:
        report = f"lvs --noheadings --units b --nosuffix -o lv_size,data_percent {group}/{name}"
        size, percent = map(float, sh(report).split())
        return size * percent / 100

    def agrees(held: float) -> bool:
        (usage,) = (each for each in peer.get("/v1/usage") if each["name"] == "team")
        print(usage, held)
        shown = usage["held-by-snapshots"]
        return shown is not None and abs(shown - held) < 0.02 * GIB

    eventually(lambda: agrees(0), "a new snapshot holds nothing")
    sh(f"rm {mount}/big; sync --file-system {mount}")
    eventually(lambda: agrees(300 * MIB), "the snapshot holds the deleted file")
    sh(f"fstrim {mount}")
    only_in_pool = mapped(f"tp_{mount.name}") - mapped(f"brick_{mount.name}")
    assert only_in_pool >= 300 * MIB
    eventually(lambda: agrees(only_in_pool), "the figure is that of lvs")
    (usage,) = (each for each in peer.get("/v1/usage") if each["name"] == "team")
    used = int(sh(f"df --block-size=1 --output=used {mount}").split()[-1])
    assert abs(usage["size"]["used"] - used) < 0.02 * GIB
    peer.must("DELETE", "/v1/snapshots/kept")
    peer.must("POST", "/v1/volumes/team/stop")
    peer.must("DELETE", "/v1/volumes/team")
    eventually(lambda: not peer.get(url)["bricks"], "the space is freed")
    peer.must("DELETE", url)


@long_only
def test_a_clone_on_a_device_outlives_its_source_and_then_frees_the_pool(peer: Peer) -> None:
    disk = new_disk(8, 2 * GIB)
    url, group = add(peer, disk)
    written = fill(create(peer, "source", disk) / "brick")
    peer.must("POST", "/v1/volumes/source/clone", {"name": "twin"})
    peer.must("DELETE", "/v1/volumes/source")
    (brick,) = peer.get("/v1/volumes/twin")["subvols"][0]["bricks"]
    assert checksums(Path(brick["path"])) == written and peer.get(url)["size"]["used"] >= GIB
    assert "brick_" not in sh(f"lvs {group}") and "SPACE_NOT_FREED" not in findings(peer)
    peer.must("DELETE", "/v1/volumes/twin")
    eventually(lambda: not peer.get(url)["bricks"], "the space is freed")
    peer.must("DELETE", url)


def test_a_disk_without_room_for_a_brick_is_refused_and_left_untouched(peer: Peer) -> None:
    answer = peer.call("POST", f"/v1/devices/{peer.id}", {"device": new_disk(0, 100 * MIB)})
    assert "it has 100 MiB, at least 512 MiB are needed" in answer.message
    assert not peer.get("/v1/devices") and (IMAGES / "0").stat().st_blocks == 0


def test_resync_and_remove_follow_a_disk_that_swapped_names_with_another(peer: Peer) -> None:
    ours, foreign = new_disk(1, 2 * GIB), new_disk(2, 2 * GIB)
    url, _ = add(peer, ours)
    size = peer.get(url)["size"]["capacity"]
    sh(f"pvcreate {foreign}; losetup -d {ours} {foreign}; truncate -s 3G {IMAGES}/1 {IMAGES}/2")
    sh(f"losetup {foreign} {IMAGES}/1; losetup {ours} {IMAGES}/2")

    assert peer.must("POST", f"{url}/resync")["size"]["capacity"] == size + GIB
    assert f"device {ours} is now {foreign}" in finding(peer, "DEVICE_RENAMED")
    peer.must("DELETE", url)
    both = f"pvs --noheadings -o pv_name,pv_size --devices {ours},{foreign}"
    assert sh(both).split() == [ours, "2.00g"]
    assert "DEVICE_RENAMED" not in findings(peer)


def test_thin_pools_are_trimmed_and_watched_and_snapshots_outlive_their_volume(peer: Peer) -> None:
    disk = new_disk(3, 2 * GIB)
    url, group = add(peer, disk)
    mount = create(peer, "thin", disk)
    brick, pool = f"{group}/brick_{mount.name}", f"{group}/tp_{mount.name}"
    sh(f"lvchange --zero n {pool}")  # Zeroing each new chunk would fill the guest's memory.

    def used_percent() -> float:
        return float(sh(f"lvs --noheadings -o data_percent {pool}"))

    occupy(mount / "deleted", 200 * MIB)
    sh(
        f"rm {mount}/deleted; echo precious > {mount}/file; fsfreeze -f {mount}; fsfreeze -u {mount}"
    )
    assert used_percent() > 20
    peer.must("POST", f"{url}/resync")
    eventually(lambda: "a brick was trimmed" in peer.log.read_text(), "the brick is trimmed")
    assert used_percent() < 10

    occupy(mount / "held", 800 * MIB)
    sh(f"lvcreate -s -kn -n mine {brick}; rm {mount}/held")
    peer.must("POST", f"{url}/resync")
    assert f"{pool} of volume thin has used 8" in finding(peer, "THIN_POOL_FULL")

    sh(f"lvcreate -s -L 64M -n classic {brick}")
    assert "did not create (classic)" in peer.call("DELETE", "/v1/volumes/thin").message
    assert not peer.volumes()
    sh(f"lvremove -f {group}/classic")
    eventually(lambda: "(mine)" in finding(peer, "SPACE_NOT_FREED"), "the pool is kept")
    read = f"mount -o ro,nouuid /dev/{group}/mine /mnt; cat /mnt/file; umount /mnt"
    assert sh(read) == "precious" and peer.get(url)["size"]["used"] >= GIB

    sh(f"lvremove -f {group}/mine")
    eventually(lambda: not peer.get(url)["bricks"], "the space is freed")
    free = int(sh(f"vgs --noheadings --units b --nosuffix -o vg_free {group}"))
    assert peer.get(url)["size"]["free"] == free


def test_a_hanging_or_absent_disk_affects_only_its_own_brick_and_keeps_its_space(
    peer: Peer,
) -> None:
    good, bad = new_disk(4, 2 * GIB), new_disk(5, 2 * GIB)
    (_, good_group), (url, group) = add(peer, good), add(peer, bad)
    good_mount, mount = create(peer, "good", good), create(peer, "bad", bad)
    peer.must("POST", "/v1/volumes/good/start")
    peer.must("POST", "/v1/volumes/bad/start")
    bricks = [brick_of(peer, name)["pid"] for name in ("good", "bad")]
    peer.kill()
    sh(f"kill -9 {bricks[0]} {bricks[1]}")
    eventually(lambda: not any(os.path.exists(f"/proc/{pid}/cwd") for pid in bricks), "bricks exit")
    sh(f"umount {good_mount} {mount}; vgchange -an {good_group}")
    # Without --nolockfs, the mount would fail instead of hanging.
    sh(f"dmsetup suspend --nolockfs {group}-brick_{mount.name}")

    eventually(peer.start().answers, "the daemon answers")
    eventually(lambda: brick_of(peer, "good")["online"], "the good brick starts")
    hanging = finding(peer, "BRICK_NOT_MOUNTED")
    assert f"volume bad on device {bad}" in hanging and "failed with" not in hanging
    assert "volume bad" in finding(peer, "BRICK_OFFLINE")
    sh(f"dmsetup resume {group}-brick_{mount.name}")
    eventually(lambda: brick_of(peer, "bad")["online"], "the other brick starts")

    peer.must("POST", "/v1/volumes/bad/stop")
    sh(f"umount {mount}; vgchange -an {group}; losetup -d {bad}")
    assert "is missing" in peer.call("DELETE", "/v1/volumes/bad").message
    assert f"the disk of device {bad} is missing" in finding(peer, "SPACE_NOT_FREED")
    assert peer.get(url)["size"]["used"] >= GIB
    assert "is missing" in peer.call("POST", f"{url}/resync").message
    assert bad in finding(peer, "DEVICE_MISSING")

    sh(f"losetup /dev/loop6 {IMAGES}/5")
    eventually(lambda: not peer.get(url)["bricks"], "the space is freed")
    assert sh(f"lvs --noheadings {group}") == ""


@long_only
def test_a_pool_file_turns_an_empty_disk_into_a_volume(peer: Peer) -> None:
    disk, file = new_disk(9, 2 * GIB), peer.directory / "pool.yaml"
    devices = f"peers: {{{peer.address}: {{devices: {{{disk}: {{tags: {{use: file}}}}}}}}}}\n"
    file.write_text(devices + "volumes: {filed: {size: 3GiB, tags: {use: file}}}")
    assert "volumes.filed.size" in peer.gd2("diff", "-f", file).err, "the disk was measured"
    file.write_text(devices + "volumes: {filed: {size: 1GiB, tags: {use: file}}}")
    assert f"formats {peer.address}:{disk} for LVM" in peer.gd2_done("apply", "-f", file).out
    assert disk in sh("pvs") and "filed" in peer.volumes()
    file.write_text(
        devices.replace("tags: {use: file}", "state: absent") + "volumes: {filed: {state: absent}}"
    )
    peer.gd2_done("apply", "-f", file, "--allow-destructive")
    assert disk not in sh("pvs")
