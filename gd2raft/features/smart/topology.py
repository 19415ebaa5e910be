"""Finds the physical disks under directories, through partitions, LVM, RAID, loops and btrfs.

It reads the mount table and sysfs, and never wakes a disk. The functions block.
"""

import os
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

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


class Layout(NamedTuple):
    """The disks by WWID, and for each directory that is not only on such disks, the reason."""

    disks: dict[str, PhysicalDisk]
    unwatched: dict[str, str]


def resolve(path: str) -> str | None:
    """Return the real path, or None if the directory is missing. Only this call touches a disk."""
    return None if _is_missing(path) else os.path.realpath(path)


def layout_of(resolved: Mapping[str, str | None]) -> Layout:
    """Find the disks under directories, each of which is given with the result of `resolve`."""
    table, found, unwatched = mount_table.mounts(), dict[Path, PhysicalDisk](), dict[str, str]()
    for path, real in resolved.items():
        blocks = _holders(table, real) if real else []
        if not (chains := [chain for block in blocks for chain in _chains(table, block)]):
            unwatched[path] = _why_none(table, real)
        for *above, disk in chains:
            if not (disk / "device/model").exists():
                unwatched[path] = f"/dev/{disk.name} is a virtual disk or has no SMART interface"
                continue
            entry = found.setdefault(disk, PhysicalDisk(f"/dev/{disk.name}"))
            entry.paths.add(path)
            entry.arrays.update(f"/dev/{each.name}" for each in above if _is_redundant(each))
    return Layout(_by_identity(found), unwatched)


def _why_none(table: Sequence[Mount], real: str | None) -> str:
    if real is None:
        return "the directory is missing, so its disk may not be mounted"
    if (fstype := mount_table.holding(table, real).fstype) == "zfs":
        return "the disks of a ZFS pool are not followed, so watch them with smartd and ZED"
    return f"no disk was found under this {fstype} file system"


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
    elif _text(block / "dm/uuid").startswith("mpath-"):  # All its paths lead to one disk.
        below = [max(below, key=lambda path: _text(path / "device/state") == "running")]
    for each in below if depth < DEPTH_MAX else ():
        yield from ((block, *chain) for chain in _chains(table, each, depth + 1))


def _is_redundant(block: Path) -> bool:
    return _text(block / "md/level") in ("raid1", "raid4", "raid5", "raid6", "raid10")


def _text(file: Path) -> str:
    try:
        return file.read_text(errors="replace").strip()
    except OSError:
        return ""
