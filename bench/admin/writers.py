"""The writers of one volume during one burst. They run in the client's process.

They are those of `bench integrity`, with two additions. They remember every state, so that a
snapshot can be judged whenever it appears. They can also continue with files that already exist,
as in a clone.
"""

import enum
import itertools
import stat
from collections import Counter
from collections.abc import Sequence

from bench.integrity import workload
from bench.integrity.crowd import Crowd
from bench.integrity.pacing import Stuck
from bench.integrity.tree import Tree
from bench.integrity.volume_types import VolumeType
from bench.integrity.workload import Recording, Workload, Workloads

BUSY_S, IDLE_S = 0.15, 1.5
SET_TIMES_BEFORE_S = 16 * 10**8
"""The writers set only earlier times, and only on files. Nobody has promised any other time."""
FIXTURES = ("mixed/setuid", "mixed/a/setuid", "mixed/untouched")
LARGE_FILES = ("mixed/large", "mixed/sparse")

Mark = list[int]
"""A moment, as the position in each writer's history."""


class Mode(enum.IntEnum):
    PAUSED = 0
    NO_OPEN_FILES = 1
    """Each file is open only for the time of one change."""
    WRITING = 2


class Writers(Workload):
    def __init__(
        self, root: str, seed: str, journal: str, kind: VolumeType, applications: Sequence[str] = ()
    ) -> None:
        super().__init__(root, seed, journal, kind, applications)
        self.start_recording()

    def populate(self) -> None:
        """Create the first files. Only a sharded volume gets large ones, which are slow to judge."""
        self._crowd = Crowd.create(self._mixed.changes.root, sharded=False)
        self._mixed.changes.has_large_files = self._kind.sharded
        mixed = self._mixed.changes.populate()
        if not (self._mixed.perform(mixed) and self._hot.perform(self._hot.changes.populate_hot())):
            raise Stuck(f"the first files cannot be written: {self.totals().errors}")

    def adopt(self, found: Tree) -> None:
        """Continue with these files, which have been judged."""
        tops = {writer.changes.top: writer.changes for writer in self._writers}
        names = Counter(entry.inode for entry in found.values())
        crowd: dict[str, bytes | None] = {}
        for path, entry in found.items():
            if (changes := tops.get(path.partition("/")[0])) is None:
                crowd[path] = None if stat.S_ISDIR(entry.mode) else entry.content
                continue
            was_set = entry.mtime_s is not None and entry.mtime_s <= SET_TIMES_BEFORE_S
            is_promised = was_set and not stat.S_ISDIR(entry.mode)
            changes.tree[path] = entry if is_promised else entry._replace(mtime_s=None)
            if names[entry.inode] > 1:
                changes.linked.add(entry.inode)
        self._crowd = Crowd(crowd)
        self._mixed.changes.frozen.update(FIXTURES, set(LARGE_FILES) - found.keys())
        for changes in tops.values():
            changes.numbers = itertools.count(_next_number(found))
        self.start_recording()

    def set_mode(self, mode: Mode, busy: bool) -> None:
        """Return once the files that the mode forbids are closed."""
        pace_s = BUSY_S if busy else IDLE_S
        if mode is Mode.PAUSED:
            self.pause()
            return
        if busy:
            self._mixed.set_pace(None)  # This ends its current wait.
        self._mixed.set_pace(pace_s)
        if mode is Mode.WRITING:
            self._hot.set_pace(2 * pace_s)
        else:
            self._hot.set_pace(None)
            self._hot.wait()
            self._hot.close()

    def avoid_fallocate(self) -> None:
        self._mixed.changes.uses_fallocate = False

    def mark(self) -> Mark:
        """Return the latest moment whose changes are all synced."""
        return [writer.synced_position() for writer in self._writers]

    def record_since(self, mark: Mark) -> int:
        """Return a number that stands for all the states between the mark and now."""
        pairs = zip(self._writers, mark, strict=True)
        self._recordings.append(Recording([w.recorded_since(start) for w, start in pairs], []))
        return len(self._recordings) - 1

    def retire(self) -> None:
        """Free the states that no recording needs. The writers must be paused."""
        self.start_recording()


def _next_number(found: Tree) -> int:
    """Return a number above those that the names end with."""
    endings = (path[len(path.rstrip("0123456789")) :] for path in found)
    return 1 + max(int(ending) for ending in endings if ending)


def serve() -> None:
    Workloads.register("Workload", Writers)
    workload.serve()
