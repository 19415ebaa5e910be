"""Arguments and results of the management programs of GlusterFS 10, and of brick operations.

A request with one value is decoded by a function, and one with several values by a struct. Each
result has its own encoding function. This module limits lengths but does not validate meaning.
"""

from collections.abc import Iterable, Mapping

import msgspec

from gd2raft.sunrpc.dict_codec import decode_text_dict, encode_dict
from gd2raft.sunrpc.xdr import Reader, Writer

NAME_BYTES_MAX = 8192
"""The limit for volfile keys and brick names, which fits a 4096-byte path and a prefix."""
DICT_BYTES_MAX = 256 * 1024
BRICK_OUTPUT_BYTES_MAX = 16 << 20


class GetspecArgs(msgspec.Struct, frozen=True):
    """The arguments of GETSPEC.

    Bit 0 of `flags` means that the caller accepts a list of further servers. `xdata` contains
    min-op-version, max-op-version and brick_name.
    """

    flags: int
    key: str
    xdata: dict[str, str]

    @staticmethod
    def decode(reader: Reader) -> GetspecArgs:
        flags, key = reader.u32(), reader.string(NAME_BYTES_MAX)
        return GetspecArgs(flags, key, decode_text_dict(reader.opaque(DICT_BYTES_MAX)))


def brick_name(reader: Reader) -> str:
    return reader.string(NAME_BYTES_MAX)


class SigninArgs(msgspec.Struct, frozen=True):
    """The arguments of SIGNIN. `pid` is 0 if an older brick does not send it."""

    brick: str
    port: int
    pid: int

    @staticmethod
    def decode(reader: Reader) -> SigninArgs:
        brick, port = reader.string(NAME_BYTES_MAX), reader.i32()
        return SigninArgs(brick, port, reader.i32() if reader.remaining >= 4 else 0)


def signed_out_brick(reader: Reader) -> str:
    brick, _port = brick_name(reader), reader.i32()
    return brick


class EventArgs(msgspec.Struct, frozen=True):
    op: int
    info: dict[str, str]

    @staticmethod
    def decode(reader: Reader) -> EventArgs:
        return EventArgs(reader.i32(), decode_text_dict(reader.opaque(DICT_BYTES_MAX)))


def volume_name(reader: Reader) -> str:
    return decode_text_dict(reader.opaque(DICT_BYTES_MAX)).get("volname", "")


class BrickOpReply(msgspec.Struct, frozen=True):
    """The reply of a brick process or self-heal daemon. An op_ret of 0 means success."""

    op_ret: int
    op_errno: int
    output: dict[str, str]
    error: str

    @staticmethod
    def decode(reader: Reader) -> BrickOpReply:
        op_ret, op_errno = reader.i32(), reader.i32()
        output = decode_text_dict(reader.opaque(BRICK_OUTPUT_BYTES_MAX), entries_max=1_000_000)
        return BrickOpReply(op_ret, op_errno, output, reader.string(DICT_BYTES_MAX))


def dump_result(gfs_id: int, programs: Iterable[tuple[str, int, int]]) -> bytes:
    """Encode the programs as a linked list: 1 before each (name, number, version), then 0."""
    writer = Writer().u64(gfs_id).i32(0).i32(0)
    for name, number, version in programs:
        writer.u32(1).string(name).u64(number).u64(version)
    return bytes(writer.u32(0))


def common_result(op_ret: int = 0, op_errno: int = 0) -> bytes:
    return bytes(Writer().i32(op_ret).i32(op_errno).opaque(b""))


def getspec_result(spec: str, xdata: Mapping[str, str]) -> bytes:
    """Encode a volfile. op_ret is its length in bytes, which clients use as its size."""
    body = spec.encode("utf-8", "surrogateescape")
    return bytes(Writer().i32(len(body)).i32(0).opaque(body).opaque(encode_dict(xdata)))


def getspec_refused(op_errno: int) -> bytes:
    return bytes(Writer().i32(-1).i32(op_errno).string("").opaque(b""))


def port_result(port: int, op_errno: int = 0) -> bytes:
    """Encode a port. Port 0 (unknown) is sent with op_ret -1, and the client retries in 3 s."""
    return bytes(Writer().i32(0 if port else -1).i32(op_errno).i32(0).i32(port))


def portmap_result(op_ret: int = 0, op_errno: int = 0) -> bytes:
    return bytes(Writer().i32(op_ret).i32(op_errno))


def volume_info_result(volume_id: str) -> bytes:
    return bytes(Writer().i32(0).i32(0).string("").opaque(encode_dict({"volume_id": volume_id})))


def volume_info_refused(op_errno: int, message: str) -> bytes:
    return bytes(Writer().i32(-1).i32(op_errno).string(message).opaque(b""))


def brick_op_args(name: str, op: int, values: Mapping[str, str | bytes]) -> bytes:
    return bytes(Writer().string(name).i32(op).opaque(encode_dict(values)).opaque(b""))


def attach_args(name: str, op: int, volfile: str, values: Mapping[str, str]) -> bytes:
    """Encode a brick operation whose input is a volfile, so that its dict comes last."""
    body = volfile.encode("utf-8", "surrogateescape")
    return bytes(Writer().string(name).i32(op).opaque(body).opaque(encode_dict(values)))
