"""A disk that still works is retired while another peer of its set is offline, turns up
after it was given up, or is swapped with another one.
"""

import fcntl
import shlex
import subprocess
from pathlib import Path

import pytest
from kit.backups import findings
from kit.devices import all_there, devices, disk_of, equip, images, mounted, write
from kit.peer import Peer
from kit.pool import NO_SPINNING, MakePool

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]
HEAL_S = 90.0


def switch_off(peer: Peer) -> None:
    peer.kill()
    for pid in peer.machine.gluster_processes():
        peer.kill_process(pid)


def take_out_disk(peer: Peer) -> Path:
    """Switch the peer off, and return where its device's directory is now."""
    switch_off(peer)
    for path in mounted(peer):
        until(lambda path=path: peer.machine.run(["umount", path]).returncode == 0, "unmounted")
    disk = peer.machine.seen(disk_of(peer))
    return disk.rename(disk.with_name("drawer"))


def rescued(image: Path, directory: Path, texts: dict[str, bytes]) -> bool:
    """Read the files in the way that the manual describes."""
    subprocess.run(["mount", "-o", "loop,ro,nouuid", image, directory], check=True)
    try:
        return all_there(directory / "brick", texts)
    finally:
        subprocess.run(["umount", directory], check=True)


def test_a_working_brick_waits_for_its_set_and_is_kept_until_its_successor_is_full(
    make_pool: MakePool, tmp_path: Path
) -> None:
    pool = equip(make_pool(5).start().form(), "2GiB")
    asked, retired, absent = pool[0], pool[3], pool[4]
    members = [peer.address for peer in (asked, retired, absent)]
    asked.must(
        "POST", "/v1/volumes", {"name": "v", "size": 1 << 30, "replica": 3, "limit-peers": members}
    )
    asked.must("POST", "/v1/volumes/v/options", {"options": NO_SPINNING})
    asked.must("POST", "/v1/volumes/v/start")
    brick = next(name for name in pool.online("v") if name.startswith(f"{retired.address}:"))
    device = f"{retired.address}:{disk_of(retired)}"
    mount = pool.mount("v")
    texts = write(mount.path, "before")
    with (mount.path / "before/f0").open("r+b") as file:
        fcntl.lockf(file, fcntl.LOCK_EX)
        preview = asked.gd2_done("device", "set", device, "failed", "--dry-run")
    assert "stays for now" in preview.prose and "/before/f0" in preview.prose

    def note() -> str:
        return str(devices(asked)[retired.address]["note"])

    # The retired peer's brick outlives its daemon, and still makes up the quorum.
    switch_off(absent)
    texts |= write(mount.path, "meanwhile")
    retired.kill()
    until(lambda: sum(peer["online"] for peer in asked.peers()) == 3, "both peers are offline")
    asked.gd2_done("device", "set", device, "failed")
    until(lambda: "it may still work" in note(), "the brick waits")
    assert all_there(mount.path, texts)

    retired.start().ready()
    until(lambda: note().endswith("/brick is offline"), "the brick waits for the absent one")
    refusal = asked.gd2(
        "volume", "replace-brick", "v", brick, pool[1].brick("v"), "commit", "force"
    )
    assert refusal.code and f"still needs {brick}, which works" in refusal.prose
    assert all_there(pool.mount("v").path, texts)

    asked.gd2_done("cluster", "set", "evacuation.per-peer", "0")
    absent.start().ready()
    pool.online("v")
    asked.gd2_done("volume", "heal", "v", "--wait")
    asked.gd2_done("volume", "heal", "v", "disable")
    until(lambda: "paused" in note(), "the move is paused")
    asked.gd2_done("cluster", "set", "evacuation.per-peer", "2")
    until(lambda: not mounted(retired), "the old brick is unmounted", HEAL_S)
    assert "kept until its successor is full" in asked.gd2_done("device", "info", device).out
    assert "keeps the files" in asked.gd2("device", "remove", device).prose
    (image,) = images(retired)
    assert rescued(retired.machine.seen(disk_of(retired)) / image, tmp_path, texts)

    asked.gd2_done("volume", "heal", "v", "enable")
    until(lambda: not images(retired), "the old brick is freed", HEAL_S, every=0.5)
    switch_off(absent)
    assert all_there(pool.mount("v").path, texts)


def test_a_brick_starts_when_its_disk_turns_up_after_a_new_one_took_its_name(
    make_pool: MakePool,
) -> None:
    pool = equip(make_pool(1).start().form(), "2GiB")
    peer = pool[0]
    peer.gd2_done("volume", "create", "v", "size", "1GiB")
    peer.gd2_done("volume", "start", "v")
    mount = pool.mount("v")
    texts = write(mount.path, "before")
    mount.detach()
    (old,) = peer.get("/v1/devices")
    in_drawer = take_out_disk(peer)
    peer.machine.seen(disk_of(peer)).mkdir()
    peer.start().ready()

    peer.gd2_done("device", "set", old["id"], "failed")
    peer.gd2_done(
        "device", "add", peer.address, disk_of(peer), "provisioner", "loop", "size", "1GiB"
    )
    peer.gd2_done("device", "set", old["id"], "online")
    former = f"{disk_of(peer)}.former-{old['id'][:8]}"

    def finding() -> dict[str, str] | None:
        found = (f for f in peer.get("/v1/health")["findings"] if f["code"] == "BRICK_NOT_MOUNTED")
        return next((f for f in found if f"mount the device's disk at {former}" in f["what"]), None)

    assert f"{former} failed" in until(finding, "health says where the disk belongs")["do"]
    in_drawer.rename(peer.machine.seen(Path(former)))
    pool.online("v")
    assert all_there(pool.mount("v").path, texts)


def test_swapped_loop_devices_give_one_finding_for_each_disk(make_pool: MakePool) -> None:
    pool = equip(make_pool(2).start().form(), "2GiB")
    first, second = pool.peers
    first.gd2_done("volume", "create", "v", "size", "1GiB")
    first.gd2_done("volume", "start", "v")
    mount = pool.mount("v")
    texts = write(mount.path, "before")
    mount.detach()
    # The volume is stopped and one disk is a spare, so no missing brick reveals the swap.
    first.gd2_done("-y", "volume", "stop", "v")
    disks = [take_out_disk(peer) for peer in pool.peers]
    for disk, peer in zip(disks, (second, first), strict=True):
        disk.rename(peer.machine.seen(disk_of(peer)))
        peer.start()
    pool.whole()

    def causes() -> list[tuple[str, str]]:
        found = first.get("/v1/health")["findings"]
        storage = (f for f in found if f["code"].startswith(("DEVICE_", "BRICK_")))
        return sorted((f["code"], f["command"]) for f in storage if not f["cause"])

    one, other = (f"{peer.address}:{disk_of(peer)}" for peer in pool.peers)
    commands = sorted((f"gd2 device adopt {one} {other}", f"gd2 device adopt {other} {one}"))
    expected = [("DEVICE_MISPLACED", command) for command in commands]
    until(lambda: causes() == expected, "health names each disk once")
    first.gd2_done(*shlex.split(commands[0])[1:])
    until(lambda: not causes(), "one command has settled both disks")
    first.gd2_done("volume", "start", "v")
    assert all_there(pool.mount("v").path, texts)


def test_a_device_leaves_an_older_copy_of_its_disk_for_the_current_one(make_pool: MakePool) -> None:
    pool = equip(make_pool(1).start().form(), "2GiB")
    peer = pool[0]
    peer.gd2_done("volume", "create", "v", "size", "1GiB")
    peer.gd2_done("volume", "start", "v")
    own = peer.machine.seen(disk_of(peer))
    older, current = own.with_name("older"), disk_of(peer).with_name("current")
    in_drawer = take_out_disk(peer)
    subprocess.run(["cp", "-a", "--sparse=always", in_drawer, older], check=True)
    in_drawer.rename(own)
    peer.start().ready()
    pool.online("v")
    mount = pool.mount("v")
    texts = write(mount.path, "later")
    mount.detach()
    adopt = ("device", "adopt", f"{peer.address}:{disk_of(peer)}")
    assert "is running" in peer.gd2(*adopt, f"{peer.address}:{older}").prose

    take_out_disk(peer).rename(peer.machine.seen(current))
    older.rename(own)
    peer.start().ready()
    pool.online("v")
    until(lambda: "BRICK_STALE" in findings(peer), "health reports the older copy")
    peer.gd2_done(*adopt, f"{peer.address}:{current}")
    pool.online("v")
    until(lambda: "BRICK_STALE" not in findings(peer), "the brick is current")
    assert all_there(pool.mount("v").path, texts)
