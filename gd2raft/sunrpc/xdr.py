"""XDR (RFC 4506) as GlusterFS uses it: big-endian words, and byte strings padded to four bytes.

Every variable-length read takes a limit, so that an excessive length is refused before any of the
data is read. This module knows nothing about records, programs or sockets.
"""

import struct

_U32 = struct.Struct(">I")
_I32 = struct.Struct(">i")
_U64 = struct.Struct(">Q")
PRINTED_CHARS_MAX = 200


class XdrError(ValueError):
    """The data is too short, exceeds a limit, or is a string that contains a NUL."""


class Reader:
    """Reads values from `data` in order.

    Trailing bytes are allowed, because newer GlusterFS versions append fields.
    """

    __slots__ = ("_data", "_offset")

    def __init__(self, data: bytes) -> None:
        self._data = data
        self._offset = 0

    @property
    def remaining(self) -> int:
        return len(self._data) - self._offset

    def take(self, size: int) -> bytes:
        start = self._offset
        if start + size > len(self._data):
            raise self._too_short(size)
        self._offset += size
        return self._data[start : self._offset]

    def _too_short(self, size: int) -> XdrError:
        return XdrError(
            f"the GlusterFS RPC message is cut off: {size} bytes wanted at offset "
            f"{self._offset}, {self.remaining} left"
        )

    def rest(self) -> bytes:
        return self.take(self.remaining)

    def u32(self) -> int:
        try:
            value: int = _U32.unpack_from(self._data, self._offset)[0]
        except struct.error:
            raise self._too_short(4) from None
        self._offset += 4
        return value

    def i32(self) -> int:
        return int(_I32.unpack(self.take(4))[0])

    def u64(self) -> int:
        return int(_U64.unpack(self.take(8))[0])

    def opaque(self, bytes_max: int) -> bytes:
        """Read a byte string with a length prefix.

        The padding is skipped without checking, and may be missing at the end of the data.
        """
        size = self.u32()
        if size > bytes_max:
            raise XdrError(
                f"a GlusterFS RPC field is too long: {size} bytes announced, at most "
                f"{bytes_max} allowed"
            )
        value = self.take(size)
        self._offset = min(self._offset + (-size) % 4, len(self._data))
        return value

    def string(self, bytes_max: int) -> str:
        """Read a string. Invalid UTF-8, which a brick path may contain, is kept as surrogates."""
        value = self.opaque(bytes_max)
        if b"\0" in value:
            raise XdrError("the GlusterFS RPC message has a NUL inside a string")
        return value.decode("utf-8", "surrogateescape")


class Writer:
    """Collects encoded values. `bytes(writer)` returns their concatenation."""

    __slots__ = ("_parts",)

    def __init__(self) -> None:
        self._parts: list[bytes] = []

    def u32(self, value: int) -> Writer:
        self._parts.append(_U32.pack(value))
        return self

    def i32(self, value: int) -> Writer:
        self._parts.append(_I32.pack(value))
        return self

    def u64(self, value: int) -> Writer:
        self._parts.append(_U64.pack(value))
        return self

    def opaque(self, value: bytes) -> Writer:
        self._parts += (_U32.pack(len(value)), value, b"\0" * (-len(value) % 4))
        return self

    def string(self, value: str) -> Writer:
        return self.opaque(value.encode("utf-8", "surrogateescape"))

    def raw(self, value: bytes) -> Writer:
        self._parts.append(value)
        return self

    def __bytes__(self) -> bytes:
        return b"".join(self._parts)


def printable(text: str) -> str:
    """Make text from the wire safe to log by escaping special characters and truncating it."""
    shown = text[:PRINTED_CHARS_MAX].encode("unicode_escape", "backslashreplace").decode("ascii")
    return shown if len(text) <= PRINTED_CHARS_MAX else shown + "..."
