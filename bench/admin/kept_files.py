"""Remembers the bricks that have left their volumes, and that must keep their files.

The manual promises that for a brick in a directory that is not a clone's. A dry run can promise it
for any brick.
"""

import contextlib
import re
from collections.abc import Iterable, Iterator

from bench.admin.servers import Servers
from bench.admin.state import State

LEAVES = "leaves the files on "
SAMPLE = "top-*/file"


class KeptFiles:
    def __init__(self, servers: Servers) -> None:
        self._servers = servers
        self._in_use: dict[str, list[str]] = {}
        """A sample of each brick's files, when the pool was last observed."""
        self._are_directories: set[str] = set()
        self._kept: dict[str, list[str]] = {}

    def observe(self, state: State, effects: Iterable[str] = ()) -> None:
        """`effects` are those that the dry runs have announced since the last call."""
        promised = " ".join(effect for effect in effects if effect.startswith(LEAVES))
        bricks = {state.brick_name(b): (b, v) for v in state.volumes() for b in v.bricks()}
        for name in self._in_use.keys() - bricks.keys():
            is_promised = re.search(rf":{re.escape(name.partition(':')[2])}[, ]", promised)
            if is_promised or name in self._are_directories:
                self._kept[name] = self._in_use[name]
        self._in_use = {}
        for name, (brick, volume) in bricks.items():
            self._kept.pop(name, None)
            # The files of a brick that is being emptied can be gone at any moment.
            self._in_use[name] = [] if state.running_job(volume) else self._sample(name)
            if not brick.device and not volume.origin:
                self._are_directories.add(name)

    def _sample(self, brick: str) -> list[str]:
        root = self._servers.brick_directory(brick)
        with contextlib.suppress(OSError):  # Its server may have no power.
            return [str(file.relative_to(root)) for file in root.glob(SAMPLE)]
        return []

    def faults(self) -> Iterator[str]:
        """Report each loss once."""
        for brick, files in list(self._kept.items()):
            if lost := sorted(set(files) - set(self._sample(brick))):
                del self._kept[brick]
                yield f"the former brick {brick} was to keep its files, but has lost {lost[0]!r}"
