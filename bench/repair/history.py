"""The tree of a round: a first version, and then changes that a brick can lose.

Every step runs on the mount and on a plain directory, which is the truth.
"""

import os
import random
import shutil
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from bench.repair.layouts import SHARD_BYTES

DIRECTORIES = ("a", "a/b", "c", "empty")
IMAGE = "a/image"
Step = Callable[[Path], object]


class Change(NamedTuple):
    """A change of names. A brick that loses it has the earlier state of all `paths`."""

    kind: str
    paths: tuple[str, ...]


def write(file: Path, offset: int, data: bytes) -> None:
    """Write at an offset, or append if it is negative."""
    descriptor = os.open(file, os.O_WRONLY | os.O_CREAT, 0o644)
    try:
        os.pwrite(descriptor, data, offset if offset >= 0 else os.fstat(descriptor).st_size)
        os.fsync(descriptor)  # Closing a file does not flush its shards.
    finally:
        os.close(descriptor)


def _make_directories(root: Path) -> None:
    for name in DIRECTORIES:
        (root / name).mkdir()


class History:
    """Each method of `KINDS` adds a file to the first version, and one later change of it."""

    KINDS = (
        *("overwrite", "append", "shorten", "rewrite", "chmod", "label", "create"),
        *("unlink", "rename", "replace", "link", "rename_directory", "remove_directory"),
    )

    def __init__(self, draw: random.Random, *, sharded: bool) -> None:
        self._draw = draw
        self.first: list[Step] = [_make_directories]
        self.later: list[Step] = []
        self.changes: list[Change] = []
        self._constants()
        self._image(SHARD_BYTES if sharded else 300 * 1024)
        for kind in ("overwrite", *draw.sample(self.KINDS[1:], 5)):
            getattr(self, kind)(self._name(kind))

    @staticmethod
    def play(steps: Sequence[Step], *roots: Path) -> None:
        for root in roots:
            for step in steps:
                step(root)

    def _name(self, name: str) -> str:
        return self._draw.choice(("", "a/", "a/", "a/b/", "c/")) + name

    def _write(self, steps: list[Step], name: str, offset: int = 0, most: int = 14000) -> None:
        data = self._draw.randbytes(self._draw.randrange(most // 3, most))
        steps.append(lambda root: write(root / name, offset, data))

    def _changed(self, kind: str, step: Step, *names: str) -> None:
        self.later.append(step)
        self.changes.append(Change(kind, tuple(f"/{name}" for name in names)))

    def _constants(self) -> None:
        self._write(self.first, "a/b/plain")
        self._write(self.first, "c/twin")
        second, symlink, empty = map(self._name, ("second twin", "symlink", "nothing"))
        self.first.append(lambda root: os.link(root / "c/twin", root / second))
        self.first.append(lambda root: (root / symlink).symlink_to("some/target"))
        self.first.append(lambda root: write(root / empty, 0, b""))

    def _image(self, stride: int) -> None:
        """Add a sparse file with data in two or three distant places, each a shard if there are any."""
        self._write(self.first, IMAGE)
        self._write(self.first, IMAGE, stride)
        self._write(self.later, IMAGE, stride + 1000, 3000)
        self._write(self.later, IMAGE, self._draw.choice((-1, 2 * stride)))

    def overwrite(self, name: str) -> None:
        self._write(self.first, name)
        self._write(self.later, name, self._draw.randrange(1500), 3000)

    def append(self, name: str) -> None:
        self._write(self.first, name)
        self._write(self.later, name, -1)

    def shorten(self, name: str) -> None:
        self._write(self.first, name)
        size = self._draw.randrange(600, 4000)
        self.later.append(lambda root: os.truncate(root / name, size))

    def rewrite(self, name: str) -> None:
        self._write(self.first, name)
        self.later.append(lambda root: os.truncate(root / name, 0))
        self._write(self.later, name)

    def chmod(self, name: str) -> None:
        self._write(self.first, name)
        self.later.append(lambda root: (root / name).chmod(0o600))
        self.later.append(lambda root: os.chown(root / name, 1000, 1000))

    def label(self, name: str) -> None:
        self._write(self.first, name)
        self.first.append(lambda root: os.setxattr(root / name, "user.colour", b"green"))
        self.later.append(lambda root: os.setxattr(root / name, "user.colour", b"blue"))

    def create(self, name: str) -> None:
        self._changed("create", lambda root: write(root / name, 0, b""), name)
        self._write(self.later, name)

    def unlink(self, name: str) -> None:
        self._write(self.first, name)
        self._changed("unlink", lambda root: (root / name).unlink(), name)

    def rename(self, name: str) -> None:
        self._write(self.first, name)
        new = self._name("renamed")
        self._changed("rename", lambda root: (root / name).rename(root / new), name, new)

    def replace(self, name: str) -> None:
        self._write(self.first, name)
        self._write(self.later, f"{name}.new")
        self._changed("replace", lambda root: (root / f"{name}.new").rename(root / name), name)

    def link(self, name: str) -> None:
        self._write(self.first, name)
        new = self._name("linked")
        self._changed("link", lambda root: os.link(root / name, root / new), new)

    def rename_directory(self, name: str) -> None:
        self._directory(name)
        new = self._name("renamed_directory")
        self._changed("rename_directory", lambda root: (root / name).rename(root / new), name, new)

    def remove_directory(self, name: str) -> None:
        inner = self._directory(name)
        self._changed("remove_directory", lambda root: shutil.rmtree(root / name), name, *inner)

    def _directory(self, name: str) -> list[str]:
        self.first.append(lambda root: (root / name).mkdir())
        for inner in (names := [f"{name}/one", f"{name}/two"]):
            self._write(self.first, inner)
        return names
