"""A shared-memory file in which daemons record when their state reached each revision.

Times are CLOCK_MONOTONIC, which is the same for the whole machine. Each peer has one row, with its
revision and the times of the last REMEMBERED revisions.
"""

import mmap
import struct
from pathlib import Path

REMEMBERED = 2048
_HEAD = struct.Struct("<q")
_TIME = struct.Struct("<d")
ROW = _HEAD.size + REMEMBERED * _TIME.size


class Board:
    """The benchmark creates the file with `make`, and the daemons open it."""

    def __init__(self, path: Path) -> None:
        with path.open("r+b") as file:
            self._memory = mmap.mmap(file.fileno(), 0)

    @staticmethod
    def make(path: Path, peers: int) -> Board:
        with path.open("wb") as file:
            file.truncate(peers * ROW)
        return Board(path)

    def reached(self, peer: int, revision: int, at: float) -> None:
        """Record that a peer has now reached `revision`, and all revisions since its last one."""
        row = peer * ROW
        (before,) = _HEAD.unpack_from(self._memory, row)
        first, times, time = (
            max(before + 1, revision - REMEMBERED + 1),
            row + _HEAD.size,
            _TIME.pack(at),
        )
        while first <= revision:  # in one piece, or two if the row wraps around
            place = first % REMEMBERED
            count = min(revision + 1 - first, REMEMBERED - place)
            self._memory[times + place * _TIME.size : times + (place + count) * _TIME.size] = (
                time * count
            )
            first += count
        _HEAD.pack_into(self._memory, row, revision)

    def revision(self, peer: int) -> int:
        return int(_HEAD.unpack_from(self._memory, peer * ROW)[0])

    def time_of(self, peer: int, revision: int) -> float | None:
        """Return when the peer reached the revision, or None if not yet or too long ago."""
        now = self.revision(peer)
        if not now - REMEMBERED < revision <= now:
            return None
        return float(
            _TIME.unpack_from(
                self._memory, peer * ROW + _HEAD.size + revision % REMEMBERED * _TIME.size
            )[0]
        )

    def forget(self, peer: int) -> None:
        """Reset the revision of a killed peer to 0."""
        _HEAD.pack_into(self._memory, peer * ROW, 0)
