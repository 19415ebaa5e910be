"""Stores a brick's stamp on the brick, and its peer's memory in the state directory.

The stamp is a file, because self-heal copies the extended attributes of a brick's root to other
bricks. The file has two slots of a fixed size that are overwritten in turn. A write therefore needs
no free space and no journal commit, and a torn write leaves the previous stamp intact.

All functions block.
"""

import contextlib
import errno
import mmap
import os
import struct
import uuid
import zlib
from pathlib import Path
from typing import NamedTuple

import msgspec

from gd2raft.brick import heal_index
from gd2raft.core import model
from gd2raft.core.restored_bricks.generations import Memory, Stamp
from gd2raft.core.volumes.brick_layout import STAMP, is_internal
from gd2raft.durable_files import create_durably, sync_directory

SLOT_BYTES, PAGE_BYTES = 8192, 4096
_HEADER = struct.Struct(">IIQ")
"""The CRC-32 of what follows, the length of the JSON text, and the number of the write."""
MEMORIES = "generations"


class OnDisk(NamedTuple):
    """A brick's directory. `empty` is only determined if the brick has no stamp of its own."""

    stamp: Stamp | None
    empty: bool


def read(volume: model.Volume, brick: model.Brick) -> OnDisk | None:
    """Return None if the directory is not this volume's brick, as when its disk is not mounted.

    Raises OSError.
    """
    try:
        if os.getxattr(brick.path, "trusted.glusterfs.volume-id") != uuid.UUID(volume.id).bytes:
            return None
    except OSError as error:
        if error.errno in (errno.ENOENT, errno.ENOTDIR, errno.ENODATA, errno.ENOTSUP):
            return None
        raise
    stamp = latest(Path(brick.path, STAMP))[1]
    if stamp is not None and stamp.brick == brick.id:
        return OnDisk(stamp, empty=False)
    with os.scandir(brick.path) as entries:
        return OnDisk(stamp, empty=all(is_internal(entry.name) for entry in entries))


def write(brick_path: str, stamp: Stamp) -> None:
    """Store the stamp durably. Raises OSError."""
    path = Path(brick_path, STAMP)
    serial = latest(path)[0] + 1
    text = msgspec.json.encode(stamp)
    body = _HEADER.pack(0, len(text), serial)[4:] + text
    slot = struct.pack(">I", zlib.crc32(body)) + body
    slot += bytes(-len(slot) % PAGE_BYTES)
    if len(slot) > SLOT_BYTES:
        raise OSError(errno.EFBIG, "the brick's stamp is too large", str(path))
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_NOFOLLOW, 0o600)
    try:
        whole = slot.ljust(SLOT_BYTES, b"\0") * 2
        data, offset = (whole, 0) if serial == 1 else (slot, serial % 2 * SLOT_BYTES)
        if os.pwrite(descriptor, data, offset) != len(data):
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC), str(path))
        os.fdatasync(descriptor)
    finally:
        os.close(descriptor)
    if serial == 1:
        sync_directory(path.parent)


def read_uncached(brick_path: str) -> None:
    """Read the stamp from the disk itself, only in order to block if that disk hangs."""
    with contextlib.suppress(OSError), mmap.mmap(-1, PAGE_BYTES) as aligned:
        descriptor = os.open(Path(brick_path, STAMP), os.O_RDONLY | os.O_DIRECT | os.O_NOFOLLOW)
        try:
            os.readv(descriptor, [aligned])
        finally:
            os.close(descriptor)


def latest(path: Path) -> tuple[int, Stamp | None]:
    """Return the number of the latest intact write and its stamp."""
    try:
        data = path.read_bytes()
    except FileNotFoundError:
        return 0, None
    slots = filter(None, (_decode(data[:SLOT_BYTES]), _decode(data[SLOT_BYTES:])))
    return max(slots, key=lambda slot: slot[0], default=(0, None))


def _decode(slot: bytes) -> tuple[int, Stamp] | None:
    with contextlib.suppress(struct.error, msgspec.MsgspecError):
        checksum, length, serial = _HEADER.unpack_from(slot)
        end = _HEADER.size + length
        if zlib.crc32(slot[4:end]) == checksum:
            return serial, msgspec.json.decode(slot[_HEADER.size : end], type=Stamp)
    return None


def remove(brick_path: str) -> None:
    """Delete the stamp, for a brick that joins a pool whose other bricks do not remember it."""
    with contextlib.suppress(OSError):
        Path(brick_path, STAMP).unlink()


def may_have_pending_heals(brick_path: str) -> bool:
    try:
        return any(heal_index.listed(brick_path))
    except OSError:  # The stamp must still advance, and must not vouch for the other copies.
        return True


def recall(state: Path, brick_id: str) -> Memory:
    try:
        return msgspec.json.decode((state / MEMORIES / brick_id).read_bytes(), type=Memory)
    except OSError, msgspec.MsgspecError:
        return Memory()


def remember(state: Path, brick_id: str, memory: Memory) -> None:
    """Store the memory if the disk allows. Losing it only leaves the witnesses to tell.

    It is flushed only if it proves a rollback.
    """
    path, text = state / MEMORIES / brick_id, msgspec.json.encode(memory)
    with contextlib.suppress(OSError):
        if memory.lost or memory.witnessed or not path.exists():
            create_durably(path, text)
            return
        # Truncating would make ext4 and XFS flush the file. JSON ignores the padding.
        with path.open("r+b") as file:
            file.write(text.ljust(os.fstat(file.fileno()).st_size))


def forget_others(state: Path, brick_ids: set[str]) -> None:
    """Delete the memories of all bricks but these."""
    with contextlib.suppress(OSError):
        for name in set(os.listdir(state / MEMORIES)) - brick_ids:
            os.unlink(state / MEMORIES / name)
