"""Gives peers loop devices, and compares their records with their disks."""

import os
from pathlib import Path
from typing import Any

from kit.peer import Peer
from kit.pool import Pool


def disk_of(peer: Peer) -> Path:
    return peer.directory / "disk"


def equip(pool: Pool, size: str) -> Pool:
    """Give each peer a directory as a device, unless it has one."""
    if not pool[0].get("/v1/devices"):
        for peer in pool.peers:
            peer.machine.seen(disk_of(peer)).mkdir()
            peer.gd2_done(
                "device",
                "add",
                peer.address,
                str(disk_of(peer)),
                "provisioner",
                "loop",
                "size",
                size,
            )
    return pool


def devices(peer: Peer) -> dict[str, dict[str, Any]]:
    """Host -> its device."""
    return {d["host"]: d for d in peer.get("/v1/devices")}


def images(peer: Peer) -> set[str]:
    return {path.name for path in peer.machine.seen(disk_of(peer)).glob("*.img*")}


def mounted(peer: Peer) -> set[str]:
    """On its machine, which may have mounts of its own."""
    table = peer.machine.run(["cat", "/proc/mounts"]).stdout
    return {line.split()[1] for line in table.splitlines() if f" {peer.state}/mounts/" in line}


def records_match_disks(pool: Pool) -> bool:
    """Check that the records of each device match the contents of its directory."""
    for peer in pool.peers:
        written = {
            f"{b['id'].replace('-', '')}.img" for b in devices(pool[0])[peer.address]["bricks"]
        }
        assert images(peer) == written and len(mounted(peer)) == len(written)
    return True


def write(directory: Path, name: str) -> dict[str, bytes]:
    (directory / name).mkdir()
    texts = {f"{name}/f{i}": os.urandom(2000) for i in range(8)}
    for path, text in texts.items():
        (directory / path).write_bytes(text)
    return texts


def all_there(directory: Path, texts: dict[str, bytes]) -> bool:
    assert {path: (directory / path).read_bytes() for path in texts} == texts
    return True
