"""Finds the physical disks under directories, through partitions, LVM, RAID, loops and btrfs.

It reads the mount table and sysfs, and never wakes a disk. The functions block.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import filterfalse
from pathlib import Path

from gd2raft import mount_table
from gd2raft.mount_table import Mount

SYS = Path("/sys")
DEPTH_MAX = 16


@dataclass
class PhysicalDisk:
    """A disk, the directories that are stored on it, and the RAID arrays between them."""

    device: str
    paths: set[str] = field(default_factory=set)
    arrays: set[str] = field(default_factory=set)


def disks_under(paths: Iterable[str]) -> dict[str, PhysicalDisk]:
    """Return the disks by WWID. A missing directory has none, as its disk may not be mounted."""
    table, found = mount_table.mounts(), dict[Path, PhysicalDisk]()
    for path in filterfalse(_is_missing, paths):
        for block in _holders(table, os.path.realpath(path)):
            for *above, disk in _chains(table, block):
                if not (disk / "device/model").exists():
                    continue  # Paravirtual disks and those in memory have no SMART data.
                entry = found.setdefault(disk, PhysicalDisk(f"/dev/{disk.name}"))
                entry.paths.add(path)
                entry.arrays.update(f"/dev/{each.name}" for each in above if _is_redundant(each))
    return _by_identity(found)


def _by_identity(disks: dict[Path, PhysicalDisk]) -> dict[str, PhysicalDisk]:
    """Use the name if the WWID is missing or taken. Some enclosures give all disks the same one."""
    found: dict[str, PhysicalDisk] = {}
    for block in sorted(disks):
        wwid = _text(block / "wwid") or _text(block / "device/wwid")
        found[wwid if wwid and wwid not in found else block.name] = disks[block]
    return found


def _is_missing(path: str) -> bool:
    """A directory that returns errors is not missing, and its disk is of particular interest."""
    try:
        os.stat(path)
    except OSError as error:
        return isinstance(error, FileNotFoundError)
    return False


def _holders(table: Sequence[Mount], path: str) -> list[Path]:
    """Return the sysfs directories of the block devices of the file system that holds a path."""
    mount = mount_table.holding(table, path)
    if mount.fstype == "btrfs":  # Its device number is anonymous, and it may span several disks.
        name = os.path.basename(os.path.realpath(mount.source))
        members = (each.parent for each in SYS.glob("fs/btrfs/*/devices/*") if each.name == name)
        return [each for directory in members for each in sorted(directory.glob("*"))]
    return [block] if (block := SYS / "dev/block" / mount.device).exists() else []


def _chains(table: Sequence[Mount], block: Path, depth: int = 0) -> Iterator[tuple[Path, ...]]:
    """Yield each way from a block device down to one that has nothing below it."""
    block = block.resolve()
    if (block / "partition").exists():
        below = [block.parent]
    elif image := _text(block / "loop/backing_file"):
        below = _holders(table, image)
    elif not (below := sorted(block.glob("slaves/*"))):
        yield (block,)
    for each in below if depth < DEPTH_MAX else ():
        yield from ((block, *chain) for chain in _chains(table, each, depth + 1))


def _is_redundant(block: Path) -> bool:
    return _text(block / "md/level") in ("raid1", "raid4", "raid5", "raid6", "raid10")


def _text(file: Path) -> str:
    try:
        return file.read_text(errors="replace").strip()
    except OSError:
        return ""
