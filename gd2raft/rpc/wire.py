"""Encodes and decodes the frames of the peer RPC, without I/O.

A frame is a 32-bit big-endian length followed by that many bytes of CBOR. The CBOR is one array
whose first element is the frame's kind.

    HELLO   [1, info, dialled]             after the proofs, each way; `dialled` is the address the
                                           dialer used
    REFUSED [2, code, message]             instead of HELLO: the connection ends
    CALL    [3, call_id, method, deadline_ms, body]   the deadline is relative, so the peers'
                                                      clocks need not agree
    REPLY   [4, call_id, body]
    ERROR   [5, call_id, code, message, fields]
    NOTIFY  [6, method, body]
    CANCEL  [7, call_id]                   the caller no longer wants the answer
    PING    [8]    PONG [9]

Fields may be appended to an array. An unknown kind is an error, so a new kind requires a new
protocol version (handshake.py). This module does not interpret methods.
"""

import struct
from collections.abc import Iterable, Iterator
from typing import Annotated, Any

import msgspec
from msgspec import Meta, Struct

from gd2raft.rpc import cbor
from gd2raft.rpc.errors import FrameError, FrameTooLarge
from gd2raft.rpc.fields import Millis, Text
from gd2raft.rpc.hello import HelloInfo
from gd2raft.rpc.limits import RpcLimits
from gd2raft.rpc.service import Method

LENGTH = struct.Struct(">I")
_DEFAULT = RpcLimits()

CallId = Annotated[int, Meta(ge=0, le=0x7FFFFFFFFFFFFFFF)]
MethodNumber = Annotated[int, Meta(ge=0, le=0xFFFF)]
Code = Annotated[str, Meta(max_length=64)]
Fields = Annotated[dict[Annotated[str, Meta(max_length=64)], Text], Meta(max_length=32)]


class Hello(Struct, frozen=True, array_like=True, tag=1):
    info: HelloInfo
    dialled: Annotated[str, Meta(max_length=300)] = ""


class Refused(Struct, frozen=True, array_like=True, tag=2):
    code: Code
    message: Text


class CallFrame(Struct, frozen=True, array_like=True, tag=3):
    call_id: CallId
    method: MethodNumber
    deadline_ms: Millis
    body: Any


class Reply(Struct, frozen=True, array_like=True, tag=4):
    call_id: CallId
    body: Any


class Error(Struct, frozen=True, array_like=True, tag=5):
    call_id: CallId
    code: Code
    message: Text
    fields: Fields = {}


class Notify(Struct, frozen=True, array_like=True, tag=6):
    method: MethodNumber
    body: Any


class Cancel(Struct, frozen=True, array_like=True, tag=7):
    call_id: CallId


class Ping(Struct, frozen=True, array_like=True, tag=8):
    pass


class Pong(Struct, frozen=True, array_like=True, tag=9):
    pass


Frame = Hello | Refused | CallFrame | Reply | Error | Notify | Cancel | Ping | Pong

KINDS: dict[int, type[Frame]] = {
    1: Hello, 2: Refused, 3: CallFrame, 4: Reply, 5: Error, 6: Notify, 7: Cancel, 8: Ping, 9: Pong,
}  # fmt: skip
"""The frame types by tag.

Converting to the union instead would analyze it again for every frame, at forty times the cost.
"""


NOTIFY_HEAD = b"\x83\x06"
"""The first bytes of a NOTIFY frame: an array of three elements, and the kind."""


def _encode_payload(number: int, payload: bytes) -> bytes:
    """Encode a NOTIFY whose only field is `payload`, with the same result as encode().

    The method number must be below 24, and the payload must have 24 to 65,535 bytes. This fast path
    exists because Raft messages are most of a pool's traffic, and general encoding costs more than
    the rest of sending them.
    """
    size = len(payload)
    length = b"\x58" + bytes((size,)) if size < 256 else b"\x59" + size.to_bytes(2, "big")
    body = NOTIFY_HEAD + bytes((number, 0x81)) + length
    return LENGTH.pack(len(body) + size) + body + payload


def _decode_payload(data: bytes) -> Notify | None:
    """Decode the exact format of _encode_payload, or return None for anything else."""
    if len(data) > 28 and data[2] < 24 and data[3] == 0x81:
        if data[4] == 0x58 and 24 <= data[5] == len(data) - 6:
            return Notify(data[2], [data[6:]])
        if data[4] == 0x59 and 256 <= (data[5] << 8) + data[6] == len(data) - 7:
            return Notify(data[2], [data[7:]])
    return None


def encode(frame: Frame, frame_bytes_max: int = _DEFAULT.frame_bytes_max) -> bytes:
    """Encode a frame with its length prefix. Raises FrameTooLarge if it exceeds the limit."""
    payload = cbor.dumps(msgspec.to_builtins(frame, builtin_types=cbor.SUPPORTED))
    if len(payload) > frame_bytes_max:
        raise FrameTooLarge(
            f"a message to another peer is too large to send: a {type(frame).__name__} of "
            f"{len(payload)} bytes does not fit into a frame of {frame_bytes_max} bytes"
        )
    return LENGTH.pack(len(payload)) + payload


def decode(payload: bytes, depth_max: int = _DEFAULT.depth_max) -> Frame:
    """Decode one frame without its length prefix. Raises FrameError."""
    if payload.startswith(NOTIFY_HEAD) and (notify := _decode_payload(payload)) is not None:
        return notify
    value = cbor.loads(payload, depth_max=depth_max)
    tag = value[0] if isinstance(value, list) and value else None
    kind = KINDS.get(tag) if type(tag) is int else None
    if kind is None:
        raise FrameError(
            "a message from the other peer is not a frame of the peer protocol: an array that "
            f"begins with 1 to {len(KINDS)} was expected"
        )
    try:
        frame: Frame = msgspec.convert(value, kind, builtin_types=cbor.SUPPORTED)
    except (msgspec.ValidationError, TypeError, ValueError) as error:
        raise FrameError(
            f"a message from the other peer is not a frame of the peer protocol: {error}"
        ) from None
    return frame


class Notice(Struct, frozen=True, gc=False):
    """An encoded notification, and its method's name."""

    name: str
    frame: bytes


def encode_notify[Req: msgspec.Struct](
    method: Method[Req, Any], message: Req, frame_bytes_max: int = _DEFAULT.frame_bytes_max
) -> Notice:
    """Encode a notification once, to be passed to notify_encoded on many connections."""
    if not method.one_way:
        raise TypeError(
            f"internal error: {method.name} expects an answer: use call instead of notify"
        )
    if method.only_payload and method.number < 24:
        payload: bytes = message.payload  # type: ignore[attr-defined]
        if 24 <= len(payload) < 0x10000 and len(payload) + 7 <= frame_bytes_max:
            return Notice(method.name, _encode_payload(method.number, payload))
    return Notice(method.name, encode(Notify(method.number, message), frame_bytes_max))


class Decoder:
    """Splits a byte stream into frames.

    It buffers at most one unfinished frame, so frame_bytes_max bounds its memory. Consume every
    frame that `feed` returns, or discard the decoder. A FrameError ends the stream permanently,
    because the start of the next frame is then unknown.
    """

    def __init__(
        self, frame_bytes_max: int = _DEFAULT.frame_bytes_max, depth_max: int = _DEFAULT.depth_max
    ) -> None:
        self._frame_bytes_max = frame_bytes_max
        self._depth_max = depth_max
        self._buffer = bytearray()

    def feed(self, data: bytes) -> Iterable[tuple[Frame, int]]:
        """Add bytes and return each completed frame with its size on the wire."""
        size = len(data) - LENGTH.size
        # The common case is exactly one complete frame.
        if (
            not self._buffer
            and 0 < size <= self._frame_bytes_max
            and LENGTH.unpack_from(data)[0] == size
        ):
            return ((decode(data[LENGTH.size :], self._depth_max), len(data)),)
        return self._each(data)

    def _each(self, data: bytes) -> Iterator[tuple[Frame, int]]:
        for payload in self._payloads(data):
            yield decode(payload, self._depth_max), len(payload) + LENGTH.size

    def _payloads(self, data: bytes) -> Iterator[bytes]:
        # Appending is amortized O(1) and deleting the front moves nothing, so the cost is linear.
        if self._buffer:
            self._buffer += data
            source: bytes | bytearray = self._buffer
        else:
            source = data
        start = 0
        while (end := self._end_of_frame(source, start)) is not None:
            yield bytes(memoryview(source)[start + LENGTH.size : end])
            start = end
        if source is self._buffer:
            del self._buffer[:start]
        else:
            self._buffer += memoryview(data)[start:]

    def _end_of_frame(self, source: bytes | bytearray, start: int) -> int | None:
        if len(source) - start < LENGTH.size:
            return None
        (length,) = LENGTH.unpack_from(source, start)
        if not 0 < length <= self._frame_bytes_max:
            raise FrameError(
                "a message from the other peer has an invalid size: the frame header announces "
                f"{length} bytes, but a frame must have 1 to {self._frame_bytes_max}"
            )
        end = start + LENGTH.size + length
        return end if end <= len(source) else None
