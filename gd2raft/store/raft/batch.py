"""Encodes a batch of operations as the payload of one log entry. It does not depend on the log.

The format is MessagePack because every peer decodes every operation, and msgspec does that ten
times faster than a CBOR library.
"""

from collections.abc import Sequence

import msgspec

from gd2raft.core.kv import Operation

_encoder = msgspec.msgpack.Encoder()
_operation = msgspec.msgpack.Decoder(Operation)
_operations = msgspec.msgpack.Decoder(list[Operation])


def encode_operation(operation: Operation) -> bytes:
    return _encoder.encode(operation)


def decode_operation(data: bytes) -> Operation:
    """Decode one operation. Raises msgspec.DecodeError."""
    return _operation.decode(data)


def join(operations: Sequence[bytes]) -> bytes:
    """Join encoded operations into a MessagePack array without encoding them again."""
    return b"\xdd" + len(operations).to_bytes(4, "big") + b"".join(operations)


decode = _operations.decode
"""Decode a payload into operations. Raises msgspec.DecodeError.

This is a bound method without a wrapper because every peer calls it for every change.
"""
