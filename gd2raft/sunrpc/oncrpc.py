"""Encoding and decoding of the headers of ONC RPC calls and replies (RFC 5531).

A call's credential is limited in size and then skipped. It never grants any access. This module
does not decode the arguments of any program.
"""

import struct
from enum import IntEnum

import msgspec

from gd2raft.sunrpc.xdr import Reader, Writer, XdrError

CALL, REPLY = 0, 1
RPC_VERSION = 2
AUTH_NONE, AUTH_GLUSTERFS_V3 = 0, 390040
"""GlusterFS 11 dropped versions 1 and 2 of its credential. Version 3 exists since 4.0."""
CREDENTIAL_BYTES_MAX = 2048
"""RFC 5531 allows 400 bytes, but GlusterFS sends up to 2 KiB of groups and lock owner."""

_ROOT_CREDENTIAL = bytes(32) + b"\0\0\0\4" + bytes(4)
"""A credential with pid, uid, gid, flags and ctime 0, no groups, and a 4-byte zero lock owner."""


class AcceptStat(IntEnum):
    SUCCESS = 0
    PROG_UNAVAIL = 1
    PROG_MISMATCH = 2
    PROC_UNAVAIL = 3
    GARBAGE_ARGS = 4
    SYSTEM_ERR = 5


class OncCall(msgspec.Struct, frozen=True):
    """A decoded call header. The program decodes `args`.

    If `rpc_version` is not 2, the remaining fields are zero.
    """

    xid: int
    rpc_version: int
    program: int = 0
    version: int = 0
    procedure: int = 0
    args: bytes = b""


class Reply(msgspec.Struct, frozen=True):
    """An accepted reply. `results` is empty unless stat is SUCCESS."""

    xid: int
    stat: int
    results: bytes = b""


def message_type(record: bytes) -> int:
    """Return CALL or REPLY. Raise XdrError for any other type."""
    reader = Reader(record)
    reader.u32()
    kind = reader.u32()
    if kind not in (CALL, REPLY):
        raise XdrError(
            f"a GlusterFS RPC message is malformed: its type {kind} is neither call nor reply"
        )
    return kind


def decode_call(record: bytes) -> OncCall:
    """Decode a call. Raise XdrError if its header is truncated or a credential exceeds 2 KiB."""
    reader = Reader(record)
    xid, _kind, rpc_version = reader.u32(), reader.u32(), reader.u32()
    if rpc_version != RPC_VERSION:
        return OncCall(xid, rpc_version)
    program, version, procedure = reader.u32(), reader.u32(), reader.u32()
    for _ in ("credential", "verifier"):
        reader.u32()
        reader.opaque(CREDENTIAL_BYTES_MAX)
    return OncCall(xid, rpc_version, program, version, procedure, reader.rest())


def encode_call(
    xid: int,
    program: int,
    version: int,
    procedure: int,
    args: bytes = b"",
    *,
    credential: bool = False,
    caller: bytes = _ROOT_CREDENTIAL,
) -> bytes:
    """Encode a call. Callbacks have no credential, and requests to bricks have `caller`."""
    writer = Writer().u32(xid).u32(CALL).u32(RPC_VERSION).u32(program).u32(version).u32(procedure)
    if credential:
        writer.u32(AUTH_GLUSTERFS_V3).opaque(caller)
    else:
        writer.u32(AUTH_NONE).opaque(b"")
    return bytes(writer.u32(AUTH_NONE).opaque(b"").raw(args))


def encode_success(xid: int, results: bytes) -> bytes:
    return _accepted(xid, AcceptStat.SUCCESS) + results


def encode_error(xid: int, stat: AcceptStat, versions: tuple[int, int] = (0, 0)) -> bytes:
    """Encode an error reply. `versions` (lowest, highest) is sent only with PROG_MISMATCH."""
    writer = Writer().raw(_accepted(xid, stat))
    if stat is AcceptStat.PROG_MISMATCH:
        writer.u32(versions[0]).u32(versions[1])
    return bytes(writer)


def encode_rpc_mismatch(xid: int) -> bytes:
    """Encode the denial of a call whose RPC version is not 2."""
    return bytes(Writer().u32(xid).u32(REPLY).u32(1).u32(0).u32(RPC_VERSION).u32(RPC_VERSION))


def decode_reply(record: bytes) -> Reply:
    """Decode a reply. Raise XdrError if it is not a reply, is truncated or is a denial."""
    reader = Reader(record)
    xid, kind, denied = reader.u32(), reader.u32(), reader.u32()
    if kind != REPLY:
        raise XdrError("a call came where a GlusterFS RPC reply was expected")
    if denied:
        raise XdrError("the GlusterFS process denied the RPC call; see its log")
    reader.u32()
    reader.opaque(CREDENTIAL_BYTES_MAX)
    stat = reader.u32()
    return Reply(xid, stat, reader.rest() if stat == AcceptStat.SUCCESS else b"")


def _accepted(xid: int, stat: AcceptStat) -> bytes:
    """Encode a MSG_ACCEPTED header with an empty verifier."""
    return struct.pack(">6I", xid, REPLY, 0, AUTH_NONE, 0, stat)
