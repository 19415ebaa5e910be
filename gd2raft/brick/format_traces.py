"""Reads what a directory shows of the settings under which its files were written.

The cost does not grow with the number of files. The functions block and raise OSError.
"""

import contextlib
import itertools
import os
import struct

from gd2raft.brick import heal_index, marks, sample
from gd2raft.brick.tree import attribute
from gd2raft.core.copies import parity
from gd2raft.core.copies.entries import DIRTY, shard_of
from gd2raft.core.volumes.brick_layout import handle_of, is_internal
from gd2raft.core.volumes.stored_format import StoredFile, Traces
from gd2raft.core.volumes.volume_paths import REMOVE_ME_GFID

FILES_MAX, SAMPLE_S = 32, 2.0
HEAD_BYTES = 4096
LAYOUT, SHARDED_SIZE = "trusted.glusterfs.dht", "trusted.glusterfs.shard.file-size"


def read(brick: str) -> Traces:
    """Examine a directory. One that does not exist, or never was a brick, has no traces."""
    try:
        with os.scandir(brick) as entries:
            has_names = any(not is_internal(entry.name) for entry in entries)
        if not has_names:
            return Traces(hashes=_hashes(brick))
        found = sample.first_files(brick, FILES_MAX, SAMPLE_S)
    except FileNotFoundError, NotADirectoryError:
        return Traces(sharded=has_shards(brick))
    files, sharded = {}, has_shards(brick)
    for gfid, status in found.files.items():
        with contextlib.suppress(FileNotFoundError):
            if not attribute(file := f"{brick}/{handle_of(gfid)}", marks.LINK_TO):
                files[gfid] = _stored(file, status.st_size)
                sharded = sharded or (_exceeds_first_shard(file) and not _marks_deletion(file))
    return Traces(
        has_names=True,
        sharded=sharded,
        files=files,
        unsampled=not files and found.scale > 1,
        hashes=_hashes(brick),
        accused=_accused(brick),
    )


def has_shards(brick: str) -> bool:
    try:
        with os.scandir(f"{brick}/.shard") as entries:
            return any(shard_of(f"/.shard/{entry.name}") for entry in entries)
    except FileNotFoundError, NotADirectoryError:
        return False


def _exceeds_first_shard(file: str) -> bool:
    """Recognize a long sparse file, which may have no further shard yet."""
    length = int.from_bytes(attribute(file, SHARDED_SIZE)[:8])
    return length > int.from_bytes(attribute(file, "trusted.glusterfs.shard.block-size")) > 0


def _marks_deletion(file: str) -> bool:
    """Recognize a marker in .shard/.remove_me, which carries the length of a deleted file."""
    names = (key for key in os.listxattr(file) if key.startswith("trusted.gfid2path."))
    return any(attribute(file, key).startswith(REMOVE_ME_GFID.encode()) for key in names)


def _stored(file: str, size: int) -> StoredFile:
    if len(config := attribute(file, marks.EC_CONFIG)) != 8:
        return StoredFile(size)
    with open(file, "rb", opener=lambda path, flags: os.open(path, flags | os.O_NOATIME)) as opened:
        sums = parity.plane_sums(memoryview(opened.read(HEAD_BYTES)))
    is_torn = any(marks.fragment_dirty(file))
    encoding = config[3], config[4]
    return StoredFile(size, encoding, marks.fragment_state(file), "" if is_torn else sums)


def _hashes(brick: str) -> tuple[int, int] | None:
    first, last = struct.unpack_from(">8xII", attribute(brick, LAYOUT).ljust(16, b"\0"))
    return (first, last) if last else None


def _accused(brick: str) -> tuple[str, ...]:
    names: set[str] = set()
    with contextlib.suppress(FileNotFoundError):
        for gfid in itertools.islice(heal_index.listed(brick), FILES_MAX):
            with contextlib.suppress(OSError):
                names.update(marks.read(heal_index.file_of(brick, gfid)))
    return tuple(sorted(names - {DIRTY}))
