"""Keeps a copy of the state on this peer's disk, for starting while etcd is unreachable.

Reads, volfiles and bricks keep working from the copy. The file is replaced every few seconds if the
state has changed. It is never newer than etcd and may be slightly stale, like any state that is
read without a quorum. A file that is missing, damaged or from another pool is ignored.

At startup, the copy also reveals that etcd was restored from a backup. An administrator accepts
the older state by removing the file.
"""

import zlib

import msgspec
import structlog

from gd2raft.core.kv import Versioned
from gd2raft.store.raft.disk import Disk, DiskFull
from gd2raft.store.raft.errors import StorageError

NAME = "copy"
CRC_BYTES = 4

log = structlog.get_logger("etcd")


class Copy(msgspec.Struct, frozen=True, array_like=True):
    """The saved state, complete up to etcd's revision `seen`. `head` is the head's revision."""

    pool: str
    revision: int
    seen: int
    head: int
    items: dict[str, Versioned]


class CopyFile:
    def __init__(self, disk: Disk) -> None:
        self._disk = disk
        self.revision = 0  # The revision of the copy on disk.

    async def load(self, pool: str) -> Copy | None:
        try:
            data = await self._disk.read_later(NAME) or b""
            if zlib.crc32(data[CRC_BYTES:]).to_bytes(CRC_BYTES, "big") != data[:CRC_BYTES]:
                return None
            copy = msgspec.msgpack.decode(data[CRC_BYTES:], type=Copy)
        except OSError, StorageError, msgspec.MsgspecError:
            return None
        return copy if copy.pool == pool else None

    async def save(self, copy: Copy) -> None:
        """Write the copy. A full or failed disk is only logged, because etcd has all the data."""
        try:
            await self._disk.replace(NAME, await self._disk.compute(lambda: encode(copy)))
            self.revision = copy.revision
        except (OSError, StorageError, DiskFull) as error:
            log.warning(
                "cannot write the local copy of the etcd state; check the state disk "
                "(localstatedir)",
                why=str(error),
            )

    async def close(self) -> None:
        await self._disk.drain()
        self._disk.close()


def encode(copy: Copy) -> list[bytes]:
    data = msgspec.msgpack.encode(copy)
    return [zlib.crc32(data).to_bytes(CRC_BYTES, "big"), data]
