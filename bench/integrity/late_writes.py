"""Writes that stay unsynced for seconds, and whose fsync comes only after a power cut.

A client clears its marks a second after a write. A brick that loses the write afterwards looks
current, although the fsync on the other bricks has promised the bytes to the application.
"""

import os
from functools import partial

from bench.integrity.changes import Changes, Effect, Step, Steps
from bench.integrity.model import wrong_bytes

FILES = 6
"""There are this many of each kind, because a file's gfid decides which bricks a client reads."""
SIZES = {"overwritten": 20_000, "appended": 600, "healed": 20_000}
APPENDED_BYTES = 100
"""Most such appends stay within a stripe, so the size of a fragment does not reveal their loss."""


class LateWrites(Changes):
    def populate(self) -> Steps:
        if not self.tree:
            yield self._mkdir(self.top)
            for kind, size in SIZES.items():
                yield from (self._create(path, size) for path in self._files(kind))

    def write_unsynced(self) -> list[Steps]:
        """Write now, and return the step for each file that syncs it. Raises OSError."""
        spans = dict.fromkeys(self._files("overwritten"), (300, 15_000))
        spans |= {path: (self._size(path), APPENDED_BYTES) for path in self._files("appended")}
        syncs = []
        for path, span in spans.items():
            after, write = self._writes(path, [span])
            write(fd := os.open(f"{self.root}/{path}", os.O_RDWR))
            syncs.append(self._sync(path, fd, after[path].content))
        return syncs

    def write_for_heal(self) -> Steps:
        """Change the files that only self-heal writes on the offline brick."""
        yield from (self._write(path, (0, self._size(path))) for path in self._files("healed"))

    def read(self, root: str) -> tuple[list[str], list[str]]:
        """Read the files through another mount. Return the differences and the failed calls."""
        faults, errors = [], []
        for path in (path for kind in SIZES for path in self._files(kind)):
            try:
                with open(f"{root}/{path}", "rb", buffering=0) as file:
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                    got, wanted = file.read(), self.tree[path].content
            except OSError as error:
                errors.append(f"read {path!r}: {error.strerror}")
                continue
            if got != wanted:
                fault = wrong_bytes(got, wanted) or f"{len(got)} bytes instead of {len(wanted)}"
                faults.append(f"{path!r} has {fault}")
        return faults, errors

    def _sync(self, path: str, fd: int, content: bytes) -> Steps:
        after = self._with(path, content=content)
        yield Step(f"sync {path!r}", after, partial(_sync_and_close, fd), Effect.WRITE)

    def _files(self, kind: str) -> list[str]:
        paths = (f"{self.top}/{kind}{number}" for number in range(FILES))
        return [path for path in paths if path not in self.frozen]


def _sync_and_close(fd: int) -> None:
    try:
        os.fsync(fd)
    finally:
        os.close(fd)
