"""Record marking (RFC 5531, section 11), which splits a byte stream into ONC RPC messages.

Each fragment starts with a 32-bit word. Its top bit marks the last fragment of a record, and the
other bits are the length. GlusterFS sends one fragment per record, but several are legal. This
module performs no I/O and does not interpret records.
"""

import struct

_MARK = struct.Struct(">I")
_LAST = 0x80000000
REQUEST_BYTES_MAX = 1 << 20
FRAGMENTS_MAX = 256


class RecordError(ValueError):
    """The stream can no longer be split into records, so the connection is unusable."""


def frame(record: bytes) -> bytes:
    """Frame a record as a single fragment.

    >>> frame(b"abcd").hex()
    '8000000461626364'
    """
    if len(record) >= _LAST:
        raise ValueError(
            f"a GlusterFS RPC message of {len(record)} bytes is too large to send, because it "
            "does not fit into one fragment"
        )
    return _MARK.pack(_LAST | len(record)) + record


class RecordAssembler:
    """Assembles the bytes passed to `feed` into the whole records that `pop` returns.

    It buffers at most one record plus the data of one `feed`.
    """

    def __init__(
        self, bytes_max: int = REQUEST_BYTES_MAX, fragments_max: int = FRAGMENTS_MAX
    ) -> None:
        self._bytes_max = bytes_max
        self._fragments_max = fragments_max
        self._buffer = bytearray()
        self._fragments: list[bytes] = []
        self._size = 0

    @property
    def partial(self) -> bool:
        """Whether a record has started and is not yet complete."""
        return bool(self._buffer or self._fragments)

    @property
    def buffered(self) -> int:
        """The number of bytes that `pop` has not returned yet."""
        return len(self._buffer) + self._size

    def feed(self, data: bytes) -> None:
        self._buffer += data

    def pop(self) -> bytes | None:
        """Return the next whole record, or None if more bytes are needed.

        Raises RecordError if a limit is exceeded.
        """
        while (fragment := self._pop_fragment()) is not None:
            last, body = fragment
            self._fragments.append(body)
            self._size += len(body)
            if last:
                return self._finish()
            if len(self._fragments) >= self._fragments_max:
                raise RecordError(
                    "a GlusterFS RPC message is malformed: it has more than "
                    f"{self._fragments_max} fragments"
                )
        return None

    def _pop_fragment(self) -> tuple[bool, bytes] | None:
        if len(self._buffer) < 4:
            return None
        mark = _MARK.unpack_from(self._buffer)[0]
        size = mark & ~_LAST
        self._check(size, last=bool(mark & _LAST))
        if len(self._buffer) < 4 + size:
            return None
        body = bytes(self._buffer[4 : 4 + size])
        del self._buffer[: 4 + size]
        return bool(mark & _LAST), body

    def _check(self, size: int, *, last: bool) -> None:
        if self._size + size > self._bytes_max:
            raise RecordError(
                f"a GlusterFS RPC message is too large: it has {self._size + size} bytes or more, "
                f"at most {self._bytes_max} allowed"
            )
        if size == 0 and not last:
            raise RecordError(
                "a GlusterFS RPC message is malformed: it has an empty fragment that is not the "
                "last"
            )

    def _finish(self) -> bytes:
        record = self._fragments[0] if len(self._fragments) == 1 else b"".join(self._fragments)
        self._fragments = []
        self._size = 0
        return record
