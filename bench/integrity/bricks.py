"""Reads the copies on a volume's bricks, and compares each one with the files that it stands for."""

import functools
import os
import stat
import uuid
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from bench.integrity import fragments, limits
from bench.integrity.changes import SHARD
from bench.integrity.model import wrong_bytes
from bench.integrity.tree import Entry, Tree, read_tree
from bench.integrity.volume_types import VolumeType
from bench.integrity.workload import HIDDEN

SHARDS = ".shard"
INTERNAL = (".glusterfs", f"{SHARDS}/.remove_me", *HIDDEN)
LINK_FILE = stat.S_IFREG | stat.S_ISVTX
"""The mode of an empty file with which the distribute layer points to another set."""
MOVING = stat.S_ISGID | stat.S_ISVTX
"""The bits with which a migration flags its source."""
WRITE_TIME = slice(25, 33)
"""The seconds of the last write in `Copy.times`."""


class Copy(NamedTuple):
    entry: Entry
    gfid: str
    size: int | None
    """The size of the whole file, which a fragment or a first shard records in an attribute."""
    times: bytes = b""
    version: bytes = b""


class Brick(NamedTuple):
    name: str
    copies: dict[str, Copy]
    errors: dict[str, str]
    link_files: set[str]


def read_brick(name: str, root: str) -> Brick:
    tree, errors = read_tree(root, INTERNAL)
    copies, link_files = {}, set()
    for path, entry in tree.items():
        read = functools.partial(_attribute, f"{root}/{path}")
        if entry.mode == LINK_FILE and read("trusted.glusterfs.dht.linkto"):
            link_files.add(path)
            continue
        gfid = read("trusted.gfid")
        size = read("trusted.glusterfs.shard.file-size")[:8] or read("trusted.ec.size")
        copies[path] = Copy(
            entry,
            str(uuid.UUID(bytes=gfid)) if gfid else "",
            int.from_bytes(size, "big") if size else None,
            read("trusted.glusterfs.mdata"),
            read("trusted.ec.version"),
        )
    return Brick(name, copies, errors, link_files)


def _attribute(path: str, name: str) -> bytes:
    try:
        return os.getxattr(path, name, follow_symlinks=False)
    except OSError:
        return b""


def differences(kind: VolumeType, bricks: Sequence[Brick], wanted: Tree) -> list[str]:
    """Return how the bricks differ from the tree. They are given in the volume's order."""
    sets = [bricks[at : at + kind.width] for at in range(0, len(bricks), kind.width)]
    faults = [
        f"{brick.name}: {path!r} cannot be read: {error}"
        for brick in bricks
        for path, error in brick.errors.items()
    ]
    faults += [
        f"{brick.name}: {path!r} should not exist"
        for brick in bricks
        for path in sorted(brick.copies.keys() - wanted.keys())
        if path.partition("/")[0] != SHARDS
    ]
    for path, entry in sorted(wanted.items()):
        faults += _compare_entry(kind, sets, path, entry)
    return faults


def holes(kind: VolumeType, bricks: Sequence[Brick]) -> list[tuple[str, int]]:
    """Return the file and the offset of each shard that no brick has."""
    if not kind.sharded:
        return []
    present = {path for brick in bricks for path in brick.copies}
    found = {
        (path, start)
        for brick in bricks
        for path, copy in brick.copies.items()
        if path.partition("/")[0] != SHARDS
        for number, start in enumerate(range(SHARD, copy.size or 0, SHARD), 1)
        if f"{SHARDS}/{copy.gfid}.{number}" not in present
    }
    return sorted(found)


def doubled_names(kind: VolumeType, bricks: Sequence[Brick]) -> set[str]:
    """Return the names that stand for different files in different sets."""
    files = {(path, copy.gfid) for b in bricks[:: kind.width] for path, copy in b.copies.items()}
    return {path for path, count in Counter(path for path, _ in files).items() if count > 1}


def bare_links(bricks: Sequence[Brick]) -> set[str]:
    """Return the paths at which every brick has only a link file."""
    return set.intersection(*(brick.link_files for brick in bricks))


def changed_after_move(kind: VolumeType, bricks: Sequence[Brick]) -> dict[str, str]:
    """Return the files that differ from a flagged source in another set, each with its brick."""
    firsts = bricks[:: kind.width]

    def state(copy: Copy) -> Entry:
        return copy.entry._replace(inode=0, mode=copy.entry.mode & ~MOVING, mtime_s=None)

    return {
        path: brick.name
        for old in firsts
        for path, source in old.copies.items()
        if stat.S_ISREG(source.entry.mode) and source.entry.mode & MOVING == MOVING
        for brick in firsts
        if (target := brick.copies.get(path)) and target.entry.mode & MOVING != MOVING
        if target.gfid == source.gfid and state(target) != state(source)
    }


def without_agreed_times(kind: VolumeType, bricks: Sequence[Brick]) -> list[str]:
    """Return the dispersed files of which too few fragments of one version agree on the times."""
    copies = [(path, c.times, c.version) for brick in bricks for path, c in brick.copies.items()]
    votes = Counter(each for each in copies if each[1])
    agreed = {path for (path, *_), count in votes.items() if count >= kind.data_bricks}
    return sorted({path for path, *_ in votes} - agreed)


def with_split_times(bricks: Sequence[Brick]) -> set[str]:
    """Return the files whose copies have recorded different times of the last write."""
    copies = (each for brick in bricks for each in brick.copies.items())
    times = {(path, copy.times[WRITE_TIME]) for path, copy in copies if copy.times}
    return {path for path, count in Counter(path for path, _ in times).items() if count > 1}


def _holders(sets: Sequence[Sequence[Brick]], path: str) -> list[Sequence[Brick]]:
    return [members for members in sets if any(path in brick.copies for brick in members)]


def _compare_entry(
    kind: VolumeType, sets: Sequence[Sequence[Brick]], path: str, wanted: Entry
) -> Iterator[str]:
    holders = _holders(sets, path)
    if len(holders) > 1 and stat.S_ISREG(wanted.mode):
        others = [members for members in sets if members not in holders]
        if any(not any(_compare_entry(kind, [h, *others], path, wanted)) for h in holders):
            yield f"{path!r} {limits.DOUBLED}"
            return
    # A set that was offline lacks new directories. Clients create them there when they need them.
    if not holders or (len(holders) > 1 and not stat.S_ISDIR(wanted.mode)):
        yield f"{path!r} is on {len(holders)} sets of bricks instead of one"
    gfids = {b.copies[path].gfid for members in holders for b in members if path in b.copies}
    if len(gfids) > 1:
        yield f"{path!r} has different gfids: {sorted(gfids)}"
    contents = _contents(kind, wanted)
    for members in holders:
        for brick, content in zip(members, contents, strict=True):
            if path not in brick.copies:
                yield f"{brick.name}: {path!r} is missing"
            elif faults := _faults(kind, brick.copies[path], wanted, content):
                yield f"{brick.name}: {path!r} has {', '.join(faults)}"
    if kind.sharded and stat.S_ISREG(wanted.mode) and gfids:
        yield from _compare_shards(kind, sets, path, min(gfids), wanted.content)


def _contents(kind: VolumeType, wanted: Entry) -> list[bytes]:
    """Return what each brick of a set stores under the entry's own name."""
    if not stat.S_ISREG(wanted.mode):
        return [wanted.content] * kind.width
    return _stored(kind, wanted.content[:SHARD] if kind.sharded else wanted.content)


def _stored(kind: VolumeType, data: bytes) -> list[bytes]:
    """Return what each brick of a set stores for a file or a shard with this data."""
    if kind.data_bricks:
        return fragments.encode(data, kind.data_bricks, kind.width)
    if kind.arbiter:
        return [data, data, b""]
    return [data] * kind.width


def _faults(kind: VolumeType, copy: Copy, wanted: Entry, content: bytes) -> list[str]:
    """Leave out the time, because clients get it from an attribute and not from the brick's inode."""
    got = copy.entry
    faults = [
        f"{field} {getattr(got, field)} instead of {getattr(wanted, field)}"
        for field in ("mode", "owner", "attributes")
        if getattr(got, field) != getattr(wanted, field)
    ]
    is_file = stat.S_ISREG(wanted.mode)
    if is_file and (kind.sharded or kind.data_bricks) and (copy.size or 0) != len(wanted.content):
        faults.append(f"the recorded size {copy.size} instead of {len(wanted.content)}")
    stored = got.content
    if is_file and kind.sharded:
        stored = _padded(stored, content)
    if len(stored) != len(content):
        faults.append(f"{len(stored)} bytes instead of {len(content)}")
    elif wrong := wrong_bytes(stored, content):
        faults.append(wrong)
    return faults


def _padded(data: bytes, other: bytes) -> bytes:
    return data.ljust(len(other), b"\0")


def _compare_shards(
    kind: VolumeType, sets: Sequence[Sequence[Brick]], path: str, gfid: str, content: bytes
) -> Iterator[str]:
    """A shard may be shorter than its part of the file, or absent. The rest reads as zeros."""
    for number, start in enumerate(range(SHARD, len(content), SHARD), 1):
        name, part = f"{SHARDS}/{gfid}.{number}", content[start : start + SHARD]
        holders = _holders(sets, name)
        if not holders and any(part):
            yield f"shard {number} of {path!r} is on no brick"
        for members in holders:
            for brick, wanted in zip(members, _stored(kind, part), strict=True):
                if name not in brick.copies and any(part):
                    yield f"{brick.name}: shard {number} of {path!r} is missing"
                    continue
                stored = brick.copies[name].entry.content if name in brick.copies else b""
                if wrong := wrong_bytes(_padded(stored, wanted), wanted):
                    yield f"{brick.name}: shard {number} of {path!r} has {wrong}"
