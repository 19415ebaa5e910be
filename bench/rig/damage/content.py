"""The bytes of a sparse file, as the chunks that are not zero."""

import errno
import os
from dataclasses import dataclass, field
from pathlib import Path

CHUNK = 512
BLOCK = 128 * 1024
ZEROS = bytes(BLOCK)


@dataclass(frozen=True)
class Content:
    size: int = 0
    chunks: dict[int, bytes] = field(default_factory=dict)
    """The chunks by offset, without their trailing zeros."""

    @classmethod
    def of(cls, data: bytes) -> Content:
        return cls(len(data), _chunks(data, 0))

    @classmethod
    def read(cls, file: str | Path, *, skip_holes: bool = True) -> Content:
        """Read a file. A mount is read completely, because its holes are part of the verdict."""
        chunks: dict[int, bytes] = {}
        descriptor, offset = os.open(file, os.O_RDONLY | os.O_NOATIME), 0
        try:
            while True:
                offset = _next_data(descriptor, offset) if skip_holes else offset
                if not (data := os.pread(descriptor, BLOCK, offset)):
                    return cls(offset, chunks)
                chunks |= _chunks(data, offset)
                offset += len(data)
        finally:
            os.close(descriptor)

    def write(self, file: Path) -> None:
        """Replace the bytes of a file in place."""
        with file.open("wb") as opened:
            for offset, chunk in self.chunks.items():
                opened.seek(offset)
                opened.write(chunk)
            opened.truncate(self.size)

    def lacks_part_of(self, other: Content) -> bool:
        """Return whether replacing `other` with this content would shorten it or zero some of it."""
        return self.size < other.size or not other.chunks.keys() <= self.chunks.keys()


def _next_data(descriptor: int, offset: int) -> int:
    try:
        return os.lseek(descriptor, offset, os.SEEK_DATA)
    except OSError as error:
        if error.errno != errno.ENXIO:
            raise
        return os.fstat(descriptor).st_size


def _chunks(data: bytes, offset: int) -> dict[int, bytes]:
    if data == ZEROS[: len(data)]:
        return {}
    pieces = ((at, data[at : at + CHUNK]) for at in range(0, len(data), CHUNK))
    return {
        offset + at: piece.rstrip(b"\0") for at, piece in pieces if piece != ZEROS[: len(piece)]
    }
