"""Disks on which bricks can be copied: btrfs, loop devices with reflinks, and LVM thin volumes.

Use them on machines with mounts of their own (the setting "namespaces", or a guest), because copies
are mounted below /run/gluster. LVM works only in a guest.
"""

import os
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

from .peer import Peer

GIB = 1 << 30
NEIGHBOUR = "neighbour"
"""A file next to a brick that does not have its file system to itself."""


def shell(peer: Peer, script: str) -> str:
    done = peer.machine.run(["sh", "-ec", script])
    assert done.returncode == 0, f"{script}: {done.stderr}"
    return done.stdout.strip()


def mount_points(peer: Peer) -> list[str]:
    return shell(peer, "cut -d ' ' -f 2 /proc/mounts").splitlines()


def mount_new_disk(peer: Peer, mkfs: str) -> Path:
    disk = peer.directory / "disk"
    shell(
        peer,
        f"truncate -s 8G {disk}.img; {mkfs} -q {disk}.img; mkdir {disk}; "
        f"mount -o loop {disk}.img {disk}",
    )
    return disk


class Disks:
    """One disk on each of the peers. `shared` lists the directories that hold a NEIGHBOUR."""

    def __init__(self, peers: Sequence[Peer]) -> None:
        self.peers = peers
        self.shared: list[Path] = []
        # A new mount namespace starts with a copy of the mounts that other tests have at that
        # moment. Each copy disappears when its test removes the mount point.
        self._inherited = {peer: set(mount_points(peer)) for peer in peers}

    def create(self, volume: str) -> None:
        """Create a distributed volume with two bricks on the first peer and one on each other."""
        first, *others = self.peers
        alone = [f"{peer}:{self._file_system(peer, volume)}/brick" for peer in (first, *others)]
        root = self._file_system(first, f"{volume}-shared")
        shell(first, f"mkdir {root}/deeper; echo old > {root}/{NEIGHBOUR}")
        self.shared.append(first.machine.seen(root))
        bricks = [*alone, f"{first}:{root}/deeper/brick"]
        first.must("POST", "/v1/volumes", {"name": volume, "bricks": bricks, "force": True})

    def contents(self) -> set[str]:
        """List the subvolumes, images or logical volumes, the bricks' neighbours and the mounts."""
        found = {str(path) for root in self.shared for path in root.glob("deeper/*")}
        for peer in self.peers:
            listed = shell(peer, f"{self._listing(peer)}; cut -d ' ' -f 2 /proc/mounts")
            own = Counter(line for line in listed.splitlines() if line not in self._inherited[peer])
            found |= {f"{peer}:{line.strip()} ({count})" for line, count in own.items()}
        return found

    def lose_mounts(self, peer: Peer) -> None:
        """Undo what the daemon has mounted, as a reboot does."""
        table = mount_points(peer)
        own = [point for point in table if point.startswith(("/run/gluster/", f"{peer.state}/"))]
        shell(peer, f"umount {' '.join(reversed(own))}; rm -rf /run/gluster/snaps")

    def _file_system(self, peer: Peer, name: str) -> Path:
        raise NotImplementedError

    def _listing(self, peer: Peer) -> str:
        raise NotImplementedError


class Subvolumes(Disks):
    def __init__(self, peers: Sequence[Peer]) -> None:
        super().__init__(peers)
        self._disks = {peer: mount_new_disk(peer, "mkfs.btrfs") for peer in peers}

    def _file_system(self, peer: Peer, name: str) -> Path:
        shell(peer, f"btrfs subvolume create {self._disks[peer] / name}")
        return self._disks[peer] / name

    def _listing(self, peer: Peer) -> str:
        return f"btrfs subvolume list {self._disks[peer]} | cut -d ' ' -f 9"


class LoopDevices(Disks):
    def __init__(self, peers: Sequence[Peer]) -> None:
        super().__init__(peers)
        for peer in peers:
            device = {"device": str(mount_new_disk(peer, "mkfs.xfs")), "provisioner": "loop"}
            peer.must("POST", f"/v1/devices/{peer.id}", device)

    def create(self, volume: str) -> None:
        count = 2 * len(self.peers)
        request = {"name": volume, "size": count * GIB, "distribute": count}
        self.peers[0].must("POST", "/v1/volumes", request)

    def _listing(self, peer: Peer) -> str:
        return f"ls {peer.directory}/disk"


class ThinVolumes(Disks):
    """Thin volumes that an administrator made in the pool GROUP/pool."""

    def __init__(self, peer: Peer, disk: str, group: str, pool_size: str = "1G") -> None:
        super().__init__([peer])
        self.group = group
        shell(peer, f"vgcreate -q {group} {disk}; lvcreate -Zn -L {pool_size} -T {group}/pool")

    def lose_mounts(self, peer: Peer) -> None:
        super().lose_mounts(peer)
        shell(peer, f"lvchange -an -S 'vg_name={self.group} && lv_name=~^gd2_'")

    def _file_system(self, peer: Peer, name: str) -> Path:
        device, root = f"/dev/{self.group}/{name}", peer.directory / self.group / name
        os.makedirs(root)
        shell(
            peer,
            f"lvcreate -V 1G -T {self.group}/pool -n {name}; mkfs.xfs -qK {device}; "
            f"mount {device} {root}",
        )
        return root

    def _listing(self, peer: Peer) -> str:
        # The last attribute shows whether a volume is skipped at boot.
        return f"lvs --noheadings -o lv_name,lv_attr {self.group} | tr -s ' '"
