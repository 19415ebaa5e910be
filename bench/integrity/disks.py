"""Gives a peer disks that can lose power, be backed up and be restored.

Each disk is a file system on a loop device. Its image is in a tmpfs that only the peer sees, so
everything disappears with the peer's namespaces.
"""

import fcntl
import os
import struct
from collections.abc import Sequence
from dataclasses import dataclass

from bench.rig import machine
from bench.rig.namespaces import Host
from bench.rig.waiting import wait_for

XFS, XFS_WITHOUT_WSYNC, BTRFS = "xfs", "xfs without wsync", "btrfs"
STATE, BRICKS = "/var/lib/gd2raft", machine.BRICKS
SIZE = "2G"
XFS_IOC_GOINGDOWN, NO_LOG_FLUSH = 0x8004587D, 2


@dataclass(frozen=True)
class Disk:
    host: Host
    mount_point: str
    file_system: str = XFS

    @property
    def image(self) -> str:
        return f"{self.host.directory}/images/{os.path.basename(self.mount_point)}"

    def create(self, size: str = SIZE) -> None:
        images = os.path.dirname(self.image)
        _shell(
            self.host,
            f"mountpoint -q {images} || mount --mkdir -t tmpfs tmpfs {images}",
            f"truncate -s {size} {self.image}",
            f"mkfs.{BTRFS if self.file_system == BTRFS else XFS} -q {self.image}",
            self._mount_command(),
        )

    def stop_storing(self) -> None:
        """Write the journal, and let the next power cut discard every later change.

        The caller must prevent any sync that matters, because the cut undoes that too.
        """
        if self.file_system == BTRFS:  # Its fsync stores only one file.
            _shell(self.host, f"sync --file-system {self.mount_point}")
        else:  # Unsynced contents stay in memory, as they do when XFS writes its journal by itself.
            _shell(self.host, f"echo >> {self.mount_point}/mark", f"sync {self.mount_point}/mark")
        wait_for(f"{self.image} is idle", self._copy_image, every=0.1)

    def cut_power(self) -> None:
        """Discard everything that has not been written to the device."""
        if self.host.path(f"{self.image}.cut").exists():
            return
        if self.file_system == BTRFS:
            wait_for(f"{self.image} is idle", self._copy_image, every=0.1)
            return
        fd = os.open(self.host.path(self.mount_point), os.O_RDONLY)
        try:
            fcntl.ioctl(fd, XFS_IOC_GOINGDOWN, struct.pack("I", NO_LOG_FLUSH))
        finally:
            os.close(fd)

    def _copy_image(self) -> bool:
        """Copy the device for the next mount, and return whether it stayed the same meanwhile.

        Most kernels cannot shut btrfs down, so unmounting it writes everything to the old image.
        """
        image = self.host.path(self.image)
        written_ns = image.stat().st_mtime_ns
        _shell(self.host, f"cp --sparse=always {self.image} {self.image}.cut")
        return image.stat().st_mtime_ns == written_ns

    def remount(self, *, from_backup: bool = False) -> None:
        restore = [f"mv {self.image}.backup {self.image}"] if from_backup else []
        if self.host.path(f"{self.image}.cut").exists():
            restore.insert(0, f"mv {self.image}.cut {self.image}")
        # A killed process leaves the list of processes before it has closed its files.
        wait_for(
            f"{self.mount_point} is unmounted",
            lambda: not self.host.run(["umount", self.mount_point], check=False).returncode,
            every=0.1,
        )
        _shell(self.host, *restore, self._mount_command())

    def _mount_command(self) -> str:
        options = "loop" if self.file_system == BTRFS else "loop,nouuid"
        if self.file_system == XFS and self.mount_point != STATE:
            options += ",wsync"  # The manual asks for it, and gd2raft mounts its own bricks so.
        return f"mount -o {options} {self.image} {self.mount_point}"


def back_up(disks: Sequence[Disk]) -> None:
    """Copy disks of one running peer at one instant, as a hypervisor with a guest agent does."""
    _shell(
        disks[0].host,
        *(f"fsfreeze --freeze {disk.mount_point}" for disk in disks),
        *(f"cp --sparse=always {disk.image} {disk.image}.backup || failed=1" for disk in disks),
        *(f"fsfreeze --unfreeze {disk.mount_point}" for disk in disks),
        'exit "${failed:-0}"',
    )


def _shell(host: Host, *lines: str) -> None:
    host.run(["sh", "-ec", "\n".join(lines)])
