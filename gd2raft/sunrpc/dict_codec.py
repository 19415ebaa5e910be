"""The encoding of GlusterFS's dict_t inside an XDR opaque of the management programs.

The format is a count, followed for each entry by key length, value length, key, NUL and value.
There is no padding. Numbers are decimal text. The length of a text value includes its trailing NUL,
and some values, such as UUIDs, are raw bytes. This module does not interpret the keys.
"""

import struct
from collections.abc import Mapping

from gd2raft.sunrpc.xdr import Reader, XdrError

ENTRIES_MAX = 1024
KEY_BYTES_MAX = 4096


def encode_dict(values: Mapping[str, str | bytes]) -> bytes:
    """Encode a dict, adding a NUL to text values but not to bytes. An empty dict encodes as b"".

    >>> encode_dict({"a": "1"})
    b'\\x00\\x00\\x00\\x01\\x00\\x00\\x00\\x01\\x00\\x00\\x00\\x02a\\x001\\x00'
    """
    if not values:
        return b""
    parts = [struct.pack(">I", len(values))]
    for key, value in values.items():
        name = key.encode("utf-8", "surrogateescape")
        body = (
            value if isinstance(value, bytes) else value.encode("utf-8", "surrogateescape") + b"\0"
        )
        parts += (struct.pack(">II", len(name), len(body)), name, b"\0", body)
    return b"".join(parts)


def decode_dict(data: bytes, entries_max: int = ENTRIES_MAX) -> dict[str, bytes]:
    """Return the raw values by key. The last of duplicate keys wins. Raises XdrError."""
    if not data:
        return {}
    reader = Reader(data)
    count = reader.u32()
    if count > entries_max:
        raise XdrError(
            f"a GlusterFS RPC message is malformed: a dictionary has {count} entries, at most "
            f"{entries_max} allowed"
        )
    return dict(_entry(reader) for _ in range(count))


def decode_text_dict(data: bytes, entries_max: int = ENTRIES_MAX) -> dict[str, str]:
    """Decode like decode_dict, but as text without the NUL. Invalid UTF-8 becomes surrogates."""
    return {key: _text(value) for key, value in decode_dict(data, entries_max).items()}


def _entry(reader: Reader) -> tuple[str, bytes]:
    key_size, value_size = reader.u32(), reader.u32()
    if key_size > KEY_BYTES_MAX:
        raise XdrError(
            f"a GlusterFS RPC message is malformed: a dictionary has a key of {key_size} bytes, "
            f"at most {KEY_BYTES_MAX} allowed"
        )
    key, nul = reader.take(key_size), reader.take(1)
    if nul != b"\0":
        raise XdrError(
            "a GlusterFS RPC message is malformed: a dictionary has a key without its closing "
            "NUL byte"
        )
    return key.decode("utf-8", "surrogateescape"), reader.take(value_size)


def _text(value: bytes) -> str:
    return value.removesuffix(b"\0").decode("utf-8", "surrogateescape")
