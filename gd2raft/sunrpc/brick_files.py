"""Extends the client of a brick with the calls that a migration needs. All calls raise OSError."""

import errno
import os
import struct
import uuid
from collections.abc import Mapping
from typing import NamedTuple

from gd2raft.sunrpc.brick_locks import (
    LOOKUP,
    NO_DICT,
    POSIX_LOCKS,
    SETXATTR,
    BrickLocks,
    Rejected,
    decode_values,
    encode_values,
    lookup_of,
)
from gd2raft.sunrpc.records import REQUEST_BYTES_MAX
from gd2raft.sunrpc.xdr import Reader, Writer

UNLINK, STATFS, FSYNC, FSYNCDIR, READDIR = 5, 14, 16, 21, 28
READ, SEEK = 12, 48
SEEK_DATA, SEEK_HOLE = 0, 1
MIGRATION_PID = -3
"""Quota, the changelog, the trash and root squashing ignore a client with this pid."""
ANONYMOUS = struct.pack(">q", -2)
"""With this descriptor, the brick opens the file for one call."""
LISTING_BYTES = 32 << 10
DESCRIPTORS = "glusterfs.open-fd-count"
ACL, TIMES = "system.posix_acl_access", "trusted.glusterfs.mdata"
_ASKED = encode_values(dict.fromkeys((DESCRIPTORS, POSIX_LOCKS, ACL, TIMES, "list-xattr"), 1))
_STATUS = struct.Struct(">16s24xQQ24xqq16xII8xIII4xI")


class Status(NamedTuple):
    """A file on one brick. `values` has its extended attributes, DESCRIPTORS and POSIX_LOCKS."""

    gfid: str
    mode: int
    uid: int
    gid: int
    size: int
    names: int
    device: int
    atime_ns: int
    mtime_ns: int
    values: dict[str, bytes]

    def number(self, key: str) -> int:
        return int.from_bytes(self.values.get(key, b""))


class Entry(NamedTuple):
    """`kind` is the `d_type` of readdir(3)."""

    name: bytes
    kind: int


class Space(NamedTuple):
    free_bytes: int
    total_bytes: int


class BrickFiles(BrickLocks):
    internal_pid, process_name = MIGRATION_PID, "rebalance"

    async def status(self, gfid: str, name: bytes = b"") -> Status | None:
        """Describe a file, or a name in the directory `gfid`. Return None if it does not exist."""
        try:
            _, values, rest = await self._ask(LOOKUP, lookup_of(gfid, name), _ASKED)
        except Rejected as error:
            if error.errno in (errno.ENOENT, errno.ESTALE):
                return None
            raise
        own, device, size, *times, names, uid, gid, mode = _STATUS.unpack(rest.take(_STATUS.size))
        atime_ns, mtime_ns = (times[at] * 10**9 + times[at + 2] for at in (0, 1))
        gfid = str(uuid.UUID(bytes=own))
        return Status(gfid, mode, uid, gid, size, names, device, atime_ns, mtime_ns, values)

    async def entries(self, gfid: str, offset: int) -> tuple[list[Entry], int | None]:
        """Return a part of a directory, and the offset of the next part if there is one."""
        request = _about(gfid).raw(ANONYMOUS).u64(offset).u32(LISTING_BYTES)
        number, _, rest = await self._ask(READDIR, request)
        found = []
        while rest.u32():
            offset, kind = struct.unpack(">8xQ4xI", rest.take(24))
            found.append(Entry(rest.opaque(REQUEST_BYTES_MAX), kind))
        is_last = number == errno.ENOENT or not found
        return [e for e in found if e.name not in (b".", b"..")], None if is_last else offset

    async def space(self, gfid: str) -> Space:
        without_quota = encode_values({"ignore-deem-statfs": 1})
        _, _, rest = await self._ask(STATFS, _about(gfid), without_quota)
        unit, total, free = struct.unpack(">8xQQ8xQ", rest.take(40))
        return Space(free * unit, total * unit)

    async def compresses_reads(self, gfid: str, size: int) -> bool:
        """Read the beginning of a file, and return whether the brick has compressed its answer."""
        request = _about(gfid).raw(ANONYMOUS).u64(0).u32(size).u32(0)
        _, rest = await self._send(READ, request, NO_DICT)
        rest.take(_STATUS.size + 4)  # In this reply, the status and the size come first.
        return "deflate" in decode_values(rest)

    async def seek(self, gfid: str, offset: int, what: int) -> int | None:
        """Return where the next data or hole begins, or None if there is none before the end."""
        try:
            _, _, rest = await self._ask(SEEK, _about(gfid).raw(ANONYMOUS).u64(offset).u32(what))
        except Rejected as error:
            if error.errno == errno.ENXIO:
                return None
            raise
        return int.from_bytes(rest.take(8))

    async def set_attributes(self, gfid: str, values: Mapping[str, bytes | int]) -> None:
        await self._ask(SETXATTR, _about(gfid).u32(0).raw(encode_values(values)))

    async def remove_link_file(self, parent: str, name: bytes) -> None:
        """The brick itself refuses if the name stands for anything else."""
        only = encode_values({"unlink-only-if-dht-linkto-file": 1, "glusterfs-internal-fop": 1})
        await self._ask(UNLINK, _about(parent).opaque(name).u32(0), only)

    async def sync(self, gfid: str, *, is_directory: bool = False) -> None:
        await self._ask(FSYNCDIR if is_directory else FSYNC, _about(gfid).raw(ANONYMOUS).u32(0))

    async def _ask(
        self, procedure: int, request: Writer, asked: bytes = NO_DICT
    ) -> tuple[int, dict[str, bytes], Reader]:
        number, rest = await self._send(procedure, request, asked)
        return number, decode_values(rest), rest

    async def _send(self, procedure: int, request: Writer, asked: bytes) -> tuple[int, Reader]:
        ((result, number, rest),) = await self._call([(procedure, request.raw(asked))])
        if result < 0:
            raise Rejected(number, os.strerror(number))
        return number, rest


def _about(gfid: str) -> Writer:
    return Writer().raw(uuid.UUID(gfid).bytes)
