"""A restore harms nothing else on its disk, and risky settings cause warnings."""

import os
from pathlib import Path

import pytest
from kit.disks import shell
from kit.peer import Peer
from kit.pool import NO_SPINNING, Pool
from kit.snapshot_volumes import DISK, checksums, fill, pool, read, take, volume

__all__ = ["pool"]  # pytest finds these by name.

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

MIB = 1 << 20


def used_bytes(peer: Peer) -> int:
    return int(shell(peer, f"sync -f {DISK}; df -B1 --output=used {DISK}").split()[-1])


def refusals(peer: Peer, snapshot: str) -> list[str]:
    """Return the errors of a dry run and of the restore itself."""
    runs = [peer.gd2("snapshot", "restore", snapshot, *flag) for flag in (["--dry-run"], [])]
    assert all(ran.code for ran in runs), runs
    return [ran.err for ran in runs]


def test_a_restore_that_copies_files_keeps_their_attributes_and_shares_their_data(
    pool: Pool,
) -> None:
    peer, brick = pool[0], f"{DISK}/vm/brick"
    shell(peer, f"btrfs subvolume create {DISK}/vm; touch {DISK}/vm/other; mkdir {brick}")
    shell(peer, f"chattr +C {brick}")
    body = {"name": "vm", "bricks": [f"{peer.address}:{brick}"], "options": NO_SPINNING}
    peer.must("POST", "/v1/volumes", {**body, "force": True})
    peer.must("POST", "/v1/volumes/vm/start")
    mount = pool.mount("vm")
    (mount.path / "cow").mkdir()
    shell(peer, f"chattr -C {brick}/cow")
    for name in ("image", "cow/image"):
        (mount.path / name).write_bytes(os.urandom(16 * MIB))
    os.link(mount.path / "image", mount.path / "cow" / "link")
    wanted = fill(mount.path, "early")
    describe = (
        f"cd {brick}; lsattr -d . image cow cow/*; stat -c '%n %a %h %Y' image cow cow/*; "
        "getfattr -de hex -m trusted.gfid image cow cow/*"
    )
    attributes = shell(peer, describe)
    take(peer, "vm1", "vm")
    fill(mount.path, "late")
    mount.detach()
    peer.must("POST", "/v1/volumes/vm/stop")
    before = used_bytes(peer)

    peer.gd2_done("snapshot", "restore", "vm1", "--dry-run")
    peer.gd2_done("snapshot", "restore", "vm1")
    assert shell(peer, describe) == attributes
    assert used_bytes(peer) < before + 8 * MIB
    peer.must("POST", "/v1/volumes/vm/start")
    assert read(pool, "vm") == wanted


def test_a_restore_is_refused_if_its_copy_does_not_fit(pool: Pool) -> None:
    peer = pool[1]
    shell(peer, f"mkdir {DISK}/device")
    peer.gd2_done("device", "add", peer.address, f"{DISK}/device", "provisioner", "loop")
    made = peer.must("POST", "/v1/volumes", {"name": "tight", "size": 1 << 30})
    brick = Path(made["subvols"][0]["bricks"][0]["path"])
    peer.must("POST", "/v1/volumes/tight/start")
    mount = pool.mount("tight")
    (mount.path / "big").write_bytes(os.urandom(40 * MIB))
    wanted = checksums(mount.path)
    take(peer, "tight1", "tight")
    (mount.path / "later").touch()
    mount.detach()
    peer.must("POST", "/v1/volumes/tight/stop")
    free = int(shell(peer, f"df -B1 --output=avail {brick}").split()[-1])
    shell(peer, f"fallocate -l {free - 30 * MIB} {brick.parent}/other")

    assert all("its files must be copied" in error for error in refusals(peer, "tight1"))
    assert shell(peer, f"ls -A {brick.parent}; ls {brick}").split() == [
        "brick",
        "other",
        "big",
        "later",
    ]
    assert "gd2_" not in shell(peer, "cat /proc/mounts")
    shell(peer, f"truncate -s 0 {brick.parent}/other")
    peer.gd2_done("snapshot", "restore", "tight1")
    peer.must("POST", "/v1/volumes/tight/start")
    assert read(pool, "tight") == wanted


@pytest.mark.parametrize(
    ("name", "make", "remove"),
    [
        ("subvolume", "btrfs subvolume create {0}", "btrfs subvolume delete {0}"),
        ("mount", "mkdir {0}; mount -t tmpfs none {0}", "umount {0}"),
    ],
)
def test_a_brick_that_contains_another_file_system_is_neither_copied_nor_restored(
    pool: Pool, name: str, make: str, remove: str
) -> None:
    peer, inner = pool[2], f"{DISK}/{name}0/brick/d/inner"
    mount = volume(pool, name, (2,))
    fill(mount.path, "early")
    shell(peer, f"btrfs subvolume create {DISK}/{name}0/brick-neighbour")
    take(peer, name, name)
    shell(peer, make.format(inner))
    assert inner in peer.call("POST", "/v1/snapshots", {"snapname": "s", "volname": name}).message
    mount.detach()
    peer.must("POST", f"/v1/volumes/{name}/stop")
    assert all(inner in error for error in refusals(peer, name))
    shell(peer, remove.format(inner))
    peer.gd2_done("snapshot", "restore", name)


def test_a_directory_quota_on_a_sharded_volume_causes_a_warning_in_either_order(pool: Pool) -> None:
    peer, limit = pool[0], ("volume", "quota", "q", "limit-usage")
    (volume(pool, "q", (0,)).path / "projects").mkdir()
    peer.gd2_done("volume", "quota", "q", "enable")
    assert not peer.gd2_done(*limit, "/projects", "10MB").err
    (file := peer.directory / "pool.yaml").write_text(
        "volumes: {q: {options: {features.shard: on}}}"
    )
    warning = "size limit on /projects counts only the first shard"
    assert warning in peer.gd2_done("diff", "-f", file).out
    assert warning in peer.gd2_done("volume", "set", "q", "shard", "on").err
    assert warning in peer.gd2_done(*limit, "/projects", "20MB").err
    assert not peer.gd2_done(*limit, "/", "1GB").err
    assert warning in str(peer.get("/v1/health"))
    peer.gd2_done("volume", "quota", "q", "remove", "/projects")
    assert "QUOTA_NOT_ENFORCED" not in str(peer.get("/v1/health"))
