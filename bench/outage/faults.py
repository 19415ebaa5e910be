"""The faults of the benchmark. Each lasts for the duration of a context."""

import contextlib
import os
from collections.abc import Iterator, Sequence
from pathlib import Path

from bench.rig.namespaces import Host, Rig
from bench.rig.waiting import NotDone

CGROUPS = Path("/sys/fs/cgroup")
DISK_BYTES = 4 << 30
_DROP = "table ip cut {{ chain in {{ type filter hook input priority 0; {} drop; }}; }}"


@contextlib.contextmanager
def packets_dropped(rig: Rig, victim: Host) -> Iterator[None]:
    """Drop all packets from and to a machine at the receiver, so that no sender gets an error."""
    for host in rig.hosts:
        match = "iifname eth0" if host is victim else f"ip saddr {victim.address}"
        host.run(["nft", _DROP.format(match)])
    try:
        yield
    finally:
        for host in rig.hosts:
            host.run(["nft", "delete table ip cut"])


@contextlib.contextmanager
def suspended(host: Host, pids: Sequence[str]) -> Iterator[None]:
    host.run(["kill", "-STOP", *pids])
    try:
        yield
    finally:
        host.run(["kill", "-CONT", *pids])


def add_disk(host: Host) -> None:
    """Give the host's bricks their own file system, which disappears with the host.

    Writes are synchronous, because cgroup v1 does not throttle the kernel's writeback.
    """
    with (image := host.directory / "disk.img").open("wb") as file:
        file.truncate(DISK_BYTES)
    host.run(["mkfs.xfs", "-q", image])
    host.run(["mount", "-o", "loop,sync", image, host.directory / "bricks"])


@contextlib.contextmanager
def disk_frozen(host: Host) -> Iterator[None]:
    host.run(["fsfreeze", "--freeze", host.directory / "bricks"])
    try:
        yield
    finally:
        host.run(["fsfreeze", "--unfreeze", host.directory / "bricks"])


@contextlib.contextmanager
def disk_throttled(host: Host, pids: Sequence[str], bytes_per_s: int) -> Iterator[None]:
    """Limit the rate at which the processes together write to the disk from `add_disk`."""
    device = host.path(str(host.directory / "bricks")).stat().st_dev
    root, file, limit = CGROUPS / "blkio", "blkio.throttle.write_bps_device", str(bytes_per_s)
    if not root.is_dir():
        root, file, limit = CGROUPS, "io.max", f"wbps={bytes_per_s}"
    (group := root / host.directory.parent.name).mkdir()
    try:
        if not (group / file).exists():
            raise NotDone(f"cannot throttle a disk, because the cgroups in {root} have no {file}")
        (group / file).write_text(f"{os.major(device)}:{os.minor(device)} {limit}")
        for pid in pids:  # These pids are valid only inside the host.
            host.run(["sh", "-c", f"echo {pid} > {group}/cgroup.procs"])
        yield
    finally:
        for pid in (group / "cgroup.procs").read_text().split():
            (root / "cgroup.procs").write_text(pid)
        group.rmdir()
