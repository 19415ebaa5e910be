"""Health names a mount exactly if a real shutdown of its file system undoes changes of names."""

import fcntl
import os
import struct
import subprocess
from pathlib import Path

import pytest

from gd2raft import mount_table
from gd2raft.devices import command_lines, durable_names

pytestmark = [pytest.mark.system, pytest.mark.root]

SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, struct.pack("I", 2)


def run(*arguments: str | Path) -> None:
    subprocess.run(arguments, check=True, capture_output=True)


@pytest.mark.parametrize(
    ("fstype", "options", "lacking"),
    [
        ("xfs", command_lines.MOUNT_OPTIONS, ""),
        ("xfs", "dirsync,nouuid", ""),
        ("xfs", "nouuid", "wsync"),
        ("xfs", "nouuid remount,sync", "wsync"),
        ("xfs", "nouuid remount,dirsync", "wsync"),
        ("ext4", "commit=600 remount,sync", ""),
        ("ext4", "dirsync", ""),
        ("ext4", "commit=600", "dirsync"),
        ("ext4", "commit=600 +D", ""),
    ],
)
def test_a_mount_that_health_accepts_keeps_its_names(
    tmp_path: Path, fstype: str, options: str, lacking: str
) -> None:
    image, root = tmp_path / "image", tmp_path / "disk"
    options, *remounts = options.split()
    run("truncate", "-s", "320M", image)
    run(f"mkfs.{fstype}", "-q", image)
    run("mount", "--mkdir", "-o", f"loop,{options}", image, root)
    try:
        (brick := root / "brick").mkdir()
        if remounts == ["+D"]:
            durable_names.set_attribute(str(brick), on=True)
            remounts = []
        for each in remounts:
            # From util-linux 2.39 on, mount uses a newer call, which refuses to change dirsync.
            run("env", "LIBMOUNT_FORCE_MOUNT2=always", "mount", "-o", each, root)
        (brick / ".glusterfs").mkdir()
        troubles = list(durable_names.troubles(mount_table.mounts(), [str(brick)]))
        run("touch", brick / "journal", brick / "head.lock")
        run("sync", "-f", root)
        (brick / "journal").unlink()
        (brick / "head.lock").rename(brick / "head")
        fcntl.ioctl(directory := os.open(root, os.O_RDONLY), SHUTDOWN, NO_LOG_FLUSH)
        os.close(directory)
    finally:
        run("umount", root)
    # Another test's namespace may have inherited the mount, and with it the loop device.
    run("cp", "--sparse=always", image, copy := tmp_path / "copy")
    run("mount", "-o", f"loop,{options}", copy, root)
    try:
        assert sorted(os.listdir(brick))[1:] == (["head.lock", "journal"] if lacking else ["head"])
    finally:
        run("umount", root)
    assert len(troubles) == bool(lacking)
    assert all(text.startswith(f"{root}, which holds") and lacking in text for text in troubles)


def test_btrfs_is_named_whatever_its_options_and_temporary_bricks_are_not() -> None:
    table = [
        mount_table.Mount("0:1", "/", "/", "btrfs", "/dev/sda", "rw,dirsync"),
        mount_table.Mount("0:2", "/", "/run", "tmpfs", "tmpfs", "rw"),
    ]
    (text,) = durable_names.troubles(table, ["/run/brick", "/tmp/brick", "/running"])
    assert text.startswith("/, which holds bricks, is btrfs")
    assert list(durable_names.troubles(table, ["/run/brick", "/tmp/brick"])) == []
    assert list(durable_names.troubles(table, ["/running", "/new"])) == [text], "it is a new notice"
