"""Entries at the top of a volume that never change, and that a new brick or set must not lose.

A second set can hide the directories. The empty files keep self-heal busy with the root, so that a
client creates the directory of the shards on a new brick before self-heal does.
"""

import os
import stat
from dataclasses import dataclass, field
from pathlib import Path

from bench.integrity.tree import Tree

DIRECTORIES = 12
EMPTY_FILES = 150


@dataclass(frozen=True)
class Crowd:
    entries: dict[str, bytes | None] = field(default_factory=dict)
    """The content of each path, which is None for a directory."""

    @classmethod
    def create(cls, root: str, *, sharded: bool) -> Crowd:
        entries: dict[str, bytes | None] = {}
        for number in range(EMPTY_FILES if sharded else 0):
            entries[f"empty-{number}"] = b""
        for number in range(DIRECTORIES):
            entries[f"top-{number}"] = None
            entries[f"top-{number}/file"] = b"%d" % number
        for path, content in entries.items():
            if content is None:
                Path(root, path).mkdir()
                continue
            with Path(root, path).open("wb", buffering=0) as file:
                if content:
                    file.write(content)
                    os.fsync(file.fileno())
        return cls(entries)

    def faults(self, found: Tree) -> list[str]:
        faults = []
        for path, content in self.entries.items():
            if (entry := found.get(path)) is None:
                faults.append(f"{path!r} is missing")
            elif (None if stat.S_ISDIR(entry.mode) else entry.content) != content:
                faults.append(f"{path!r} has other contents")
        return faults
