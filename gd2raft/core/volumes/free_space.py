"""Finds the copies that a change of a volume starts, and decides whether they can fit.

A file system's used space only brackets what a copy needs. So a copy is too large if even the
lower bound exceeds the room, and doubtful if only the upper one does. This module performs no I/O.
"""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

import msgspec

from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.storage.placement import shown
from gd2raft.core.volumes import option_values
from gd2raft.core.wording import listed

RESERVE, MIN_FREE = ("storage.reserve", "1"), ("cluster.min-free-disk", "10%")
"""The options, with their defaults, at which self-heal and a migration stop filling a brick."""
HOLES = "self-heal writes out the holes of sparse files on a dispersed volume"

Bricks = tuple[model.Brick, ...]


class Bounds(NamedTuple):
    least: int = 0
    most: int = 0


class Usage(msgspec.Struct, frozen=True, kw_only=True):
    """The figures of the file system that holds a directory, or that would hold it.

    disk: Identifies the file system on its peer.
    size, inodes: What the directory uses. The lower bounds are 0 on a shared file system.
    inodes_free: None if there is no limit.
    lengths: The lengths of its fragments including their holes, from a sample.
    compresses: More than `free` may fit.
    """

    disk: str
    capacity: int
    free: int
    inodes_free: int | None = None
    size: Bounds = Bounds()
    inodes: Bounds = Bounds()
    lengths: Bounds = Bounds()
    compresses: bool = False


Usages = Mapping[str, Usage]
"""The figures by brick id. A brick that did not answer is missing."""


class Transfer(NamedTuple):
    """The data of the sets `sources` goes to `targets`, which is one brick unless it `migrates`.

    `replaced` is the brick whose copy is given up for it.
    """

    sources: tuple[Bricks, ...]
    targets: tuple[Bricks, ...]
    replaced: model.Brick | None = None
    migrates: bool = False

    def bricks(self) -> list[model.Brick]:
        return [brick for bricks in (*self.sources, *self.targets) for brick in bricks]


class Shortage(NamedTuple):
    text: str
    is_certain: bool = False


def sets_of(volume: model.Volume) -> list[Bricks]:
    """Return the groups of bricks over which files are distributed."""
    if volume.kind == "distribute":
        return [(brick,) for brick in volume.bricks()]
    return [subvol.bricks for subvol in volume.subvols]


def transfers(before: model.Volume, after: model.Volume) -> Iterator[Transfer]:
    old, sets = {brick.index: brick for brick in before.bricks()}, sets_of(after)
    for bricks in sets:
        kept = tuple(b for b in bricks if _contents(b) == _contents(old.get(b.index)))
        for new in (brick for brick in bricks if kept and brick not in kept):
            replaced = old.get(new.index)
            # Placement gives a brick the size of its set, and it has no file system yet.
            if not new.device or (replaced and replaced.id == new.id):
                sources = (*kept, replaced) if replaced and replaced.id != new.id else kept
                yield Transfer((sources,), ((new,),), replaced)
    leaving = tuple(bricks for bricks in sets if bricks[0].decommissioned)
    if leaving and not any(brick.decommissioned for brick in old.values()):
        yield Transfer(leaving, tuple(s for s in sets if s not in leaving), migrates=True)


def _contents(brick: model.Brick | None) -> tuple[str, int] | None:
    return (brick.id, brick.epoch) if brick else None


def merge_by_file_system(found: Sequence[Transfer], usages: Usages) -> list[Transfer]:
    """Combine the transfers to bricks that share a file system."""
    groups: dict[object, Transfer] = {}
    for each in found:
        target = each.targets[0][0]
        key = (_disk(target, usages), target.type) if target.id in usages else target.id
        first = groups.get(key)
        groups[key] = first._replace(sources=first.sources + each.sources) if first else each
    return list(groups.values())


def shortage(
    view: model.View, volume: model.Volume, transfer: Transfer, usages: Usages
) -> Shortage | None:
    """Return the most certain reason why the transfer may not fit."""
    targets = [[b for b in bricks if b.id in usages] for bricks in transfer.targets]
    sources = [[b for b in bricks if b.id in usages] for bricks in transfer.sources]
    where = f"brick {brick_name(view, transfer.targets[0][0])}"
    where = "the remaining bricks" if transfer.migrates else where
    if not all(targets) or not all(map(_with_data, sources)):
        silent = listed([brick_name(view, b) for b in transfer.bricks() if b.id not in usages], 3)
        return Shortage(f"it is unknown whether the data fits on {where}: {silent} did not answer")
    if transfer.migrates:  # A file that moves within a file system frees as much as it takes.
        disks = {_disk(brick, usages) for bricks in targets for brick in bricks}
        sources = [s for s in sources if not all(_disk(brick, usages) in disks for brick in s)]
    figures = _Figures(sources, targets, usages, transfer.migrates, where)
    found = filter(None, (figures.of_bytes(volume), figures.of_inodes()))
    return max(found, key=lambda each: each.is_certain, default=None)


class _Figures(NamedTuple):
    sources: list[list[model.Brick]]
    targets: list[list[model.Brick]]
    usages: Usages
    migrates: bool
    where: str

    def of_bytes(self, volume: model.Volume) -> Shortage | None:
        usages, targets = self.usages, list(map(_with_data, self.targets))
        if not all(targets):
            return None
        limits = (RESERVE, MIN_FREE) if self.migrates else (RESERVE,)
        room = self._total(
            {b.id: _free(volume, usages[b.id], limits) for bricks in targets for b in bricks}
        )
        sources = [[usages[brick.id] for brick in _with_data(s)] for s in self.sources]
        need = _sum([[usage.size for usage in each] for each in sources])
        lengths = _sum([[usage.lengths for usage in each] for each in sources])
        why = f"; a migration leaves {MIN_FREE[0]} free" if self.migrates else ""
        if not self.migrates:
            why = f"; {HOLES}" if lengths.most > need.most else ""
            need = Bounds(max(need.least, lengths.least), max(need.most, lengths.most))
        if need.most <= room:
            return None
        compresses = any(usages[b.id].compresses for bricks in targets for b in bricks)
        is_certain = need.least > room and not compresses
        return self._shortage(shown(need.most), shown(room) + why, is_certain)

    def of_inodes(self) -> Shortage | None:
        need = _sum([[self.usages[brick.id].inodes for brick in each] for each in self.sources])
        free = {b.id: self.usages[b.id].inodes_free for bricks in self.targets for b in bricks}
        room = self._total({key: need.most if n is None else n for key, n in free.items()})
        if need.most <= room:
            return None
        # The remaining sets already have all directories.
        is_certain = need.least > room and not self.migrates
        return self._shortage(f"{need.most} inodes", str(room), is_certain)

    def _total(self, free: Mapping[str, int]) -> int:
        """Add up the room of each set's fullest brick, and count each file system once."""
        known = ([brick for brick in bricks if brick.id in free] for bricks in self.targets)
        fullest = (min(bricks, key=lambda brick: free[brick.id]) for bricks in known)
        return sum({_disk(brick, self.usages): free[brick.id] for brick in fullest}.values())

    def _shortage(self, need: str, room: str, is_certain: bool) -> Shortage:
        verb, bound = ("does not", "about") if is_certain else ("may not", "up to")
        text = f"the data {verb} fit on {self.where}: it needs {bound} {need}"
        return Shortage(f"{text}, and there is room for {room}", is_certain)


def _with_data(bricks: Sequence[model.Brick]) -> list[model.Brick]:
    return [brick for brick in bricks if brick.type is model.BrickType.BRICK]


def _disk(brick: model.Brick, usages: Usages) -> tuple[str, str]:
    return brick.peer_id, usages[brick.id].disk


def _sum(sets: Sequence[Sequence[Bounds]]) -> Bounds:
    """Add up the sets. The fullest brick stands for its set, as another one may be incomplete."""
    fullest = [max(each) for each in sets]
    return Bounds(sum(each.least for each in fullest), sum(each.most for each in fullest))


def _free(volume: model.Volume, usage: Usage, limits: Sequence[tuple[str, str]]) -> int:
    kept = max(reserved(usage.capacity, volume.options.get(*limit)) for limit in limits)
    return max(0, usage.free - kept)


def reserved(capacity: int, value: str) -> int:
    """Return the bytes that an option in percent or bytes keeps free."""
    amount = _percent_or_bytes(value)
    return round(capacity * amount / 100 if amount < 100 else amount)


@functools.lru_cache(maxsize=64)
def _percent_or_bytes(value: str) -> float:
    """Parse an option's value. The pool's capacity needs it for every brick."""
    amount = 0.0
    with contextlib.suppress(option_values.ValueRefused):
        amount = option_values.size_bytes(value.strip().removesuffix("%"))
        amount = option_values.percentage(value)
    return amount
