"""Large files that must not keep any space: one that is sparse, and others that are deleted."""

import contextlib
import os
from collections.abc import Iterable
from pathlib import Path

SPARSE = b"data".ljust(16 << 20, b"\0")
BALLAST_BYTES = 6 << 20
LARGE_BYTES = 1 << 19
"""No other file of the clients needs this much."""


class LargeFiles:
    def __init__(self, root: str) -> None:
        self._root, self._ballast = root, list[str]()
        self.errors: list[str] = []
        Path(root, "sparse").write_bytes(SPARSE.rstrip(b"\0"))
        os.truncate(Path(root, "sparse"), len(SPARSE))
        self.add_ballast()

    def add_ballast(self) -> None:
        self._ballast.append(name := f"ballast{len(self._ballast)}")
        with Path(self._root, name).open("wb") as file:
            file.write(os.urandom(BALLAST_BYTES))
            os.fsync(file.fileno())

    def delete_ballast(self, root: str) -> None:
        for name in self._ballast:
            try:
                Path(root, name).unlink()
            except OSError as error:
                self.errors.append(f"delete {name}: {error.strerror}")

    def faults(self, root: str) -> list[str]:
        with contextlib.suppress(OSError):
            if Path(root, "sparse").read_bytes() == SPARSE:
                return []
        return ["'sparse' has wrong bytes, or cannot be read"]


def still_used(bricks: Iterable[Path]) -> list[str]:
    """Name each inode on the bricks that occupies as much as only a large file can."""
    found = {}
    for brick in bricks:
        for file in (Path(top, name) for top, _, names in os.walk(brick) for name in names):
            with contextlib.suppress(FileNotFoundError):
                if (used := 512 * (status := file.lstat()).st_blocks) >= LARGE_BYTES:
                    found[brick, status.st_ino] = f"{file.relative_to(brick)} uses {used >> 10} KiB"
    return sorted(found.values())
