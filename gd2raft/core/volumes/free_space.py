"""Finds the copies that a change of a volume starts, and decides whether they can fit.

A file system's used space only brackets what a copy needs. So a copy is too large if even the
lower bound exceeds the free space, and doubtful if only the upper one does. This module performs no
I/O.
"""

import contextlib
import functools
import itertools
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

import msgspec

from gd2raft.core import model
from gd2raft.core.findings import brick_name
from gd2raft.core.options import option_values
from gd2raft.core.storage.placement import shown
from gd2raft.core.wording import listed

RESERVE = ("storage.reserve", "1")
"""The option, with its default, at which a brick refuses all writes, also those of self-heal."""
MIN_FREE = ("cluster.min-free-disk", "10%")
"""The option, with its default, at which a migration stops filling a brick."""
HOLES = "self-heal writes out the holes of sparse files on a dispersed volume"

Bricks = tuple[model.Brick, ...]


class Bounds(NamedTuple):
    least: int = 0
    most: int = 0

    def at_most(self, limit: int) -> Bounds:
        return Bounds(min(self.least, limit), min(self.most, limit))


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
    mount_point: str = ""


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
    """Yield the copies that self-heal or a migration makes after this change of a volume."""
    former = {brick.index: brick for brick in before.bricks()}
    sets = sets_of(after)
    for bricks in sets:
        yield from _refills(bricks, former)
    leaving = tuple(bricks for bricks in sets if bricks[0].decommissioned)
    was_shrinking = any(brick.decommissioned for brick in former.values())
    if leaving and not was_shrinking:
        staying = tuple(bricks for bricks in sets if bricks not in leaving)
        yield Transfer(leaving, staying, migrates=True)


def _refills(bricks: Bricks, former: Mapping[int, model.Brick]) -> Iterator[Transfer]:
    """Yield a transfer for each brick of a set that self-heal has to fill."""
    kept = tuple(brick for brick in bricks if _has_same_contents(brick, former.get(brick.index)))
    if not kept:
        return  # A new set starts empty, and a lone brick has no copy to be filled from.
    for target in bricks:
        if target in kept:
            continue
        replaced = former.get(target.index)
        in_place = replaced is not None and replaced.id == target.id
        sources = kept
        if replaced and not in_place:
            sources = (*kept, replaced)  # The old brick also shows how much data the set has.
        yield Transfer((sources,), ((target,),), replaced)


def of_unmade_bricks(before: model.Volume, after: model.Volume) -> dict[str, Usage]:
    """Return the figures of the new bricks on devices, which have no file system yet."""
    known = {brick.id for brick in before.bricks()}
    unmade = (brick for brick in after.bricks() if brick.device and brick.id not in known)
    return {b.id: Usage(disk=b.id, capacity=b.size, free=b.size) for b in unmade}


def _has_same_contents(brick: model.Brick, former: model.Brick | None) -> bool:
    return former is not None and former.id == brick.id and former.epoch == brick.epoch


def merge_by_file_system(found: Sequence[Transfer], usages: Usages) -> list[Transfer]:
    """Combine the transfers to bricks that share a file system, because they share its space."""
    groups: dict[object, Transfer] = {}
    for transfer in found:
        target = transfer.targets[0][0]
        key: object = target.id
        if target.id in usages:
            key = (_file_system(target, usages), target.type)
        if first := groups.get(key):
            groups[key] = first._replace(sources=first.sources + transfer.sources)
        else:
            groups[key] = transfer
    return list(groups.values())


def shortage(
    view: model.View, volume: model.Volume, transfer: Transfer, usages: Usages
) -> Shortage | None:
    """Return the most certain reason why the transfer may not fit."""
    targets = [_answering(bricks, usages) for bricks in transfer.targets]
    sources = [_answering(bricks, usages) for bricks in transfer.sources]
    where = "the remaining bricks"
    if not transfer.migrates:
        where = f"brick {brick_name(view, transfer.targets[0][0])}"
    # One answer from each set is enough, but an arbiter does not show the size of the data.
    if not all(targets) or not all(map(_data_bricks, sources)):
        silent = listed([brick_name(view, b) for b in transfer.bricks() if b.id not in usages], 3)
        return Shortage(f"it is unknown whether the data fits on {where}: {silent} did not answer")
    if transfer.migrates:
        sources = _sets_on_other_file_systems(sources, targets, usages)
    figures = _Figures(sources, targets, usages, transfer.migrates, where)
    found = filter(None, (figures.check_bytes(volume), figures.check_inodes()))
    return max(found, key=lambda each: each.is_certain, default=None)


def doubtful_sources(
    view: model.View, volume: model.Volume, found: Iterable[Transfer], usages: Usages
) -> list[model.Brick]:
    """Return the bricks whose own size would decide whether a transfer fits."""
    sources = list[model.Brick]()
    for transfer in found:
        lack = shortage(view, volume, transfer, usages)
        if lack and not lack.is_certain:
            sources += _answering(tuple(itertools.chain(*transfer.sources)), usages)
    return sources


def _answering(bricks: Bricks, usages: Usages) -> Bricks:
    return tuple(brick for brick in bricks if brick.id in usages)


def _sets_on_other_file_systems(
    sources: list[Bricks], targets: list[Bricks], usages: Usages
) -> list[Bricks]:
    """Leave out the sets whose files move within a file system. They free what they take."""
    receiving = {_file_system(brick, usages) for bricks in targets for brick in bricks}
    found = []
    for bricks in sources:
        if any(_file_system(brick, usages) not in receiving for brick in bricks):
            found.append(bricks)
    return found


class _Figures(NamedTuple):
    """The sets of a transfer, each with those of its bricks that have answered."""

    sources: list[Bricks]
    targets: list[Bricks]
    usages: Usages
    migrates: bool
    where: str

    def check_bytes(self, volume: model.Volume) -> Shortage | None:
        if not all(map(_data_bricks, self.targets)):
            return None  # An arbiter receives no data.
        limits = (RESERVE, MIN_FREE) if self.migrates else (RESERVE,)
        free_by_brick = {}
        compresses = False
        for brick in _data_bricks(itertools.chain(*self.targets)):
            usage = self.usages[brick.id]
            free_by_brick[brick.id] = _usable_bytes(volume, usage, limits)
            compresses |= usage.compresses
        free = self._total_free(free_by_brick)
        need, why = self._needed_bytes()
        if need.most <= free:
            return None
        is_certain = need.least > free and not compresses
        return self._shortage(shown(need.most), shown(free) + why, is_certain)

    def _needed_bytes(self) -> tuple[Bounds, str]:
        """Return the size of the copy, and a remark if the figures could surprise."""
        sizes_by_set = []
        lengths_by_set = []
        for bricks in self.sources:
            usages = [self.usages[brick.id] for brick in _data_bricks(bricks)]
            sizes_by_set.append([usage.size for usage in usages])
            lengths_by_set.append([usage.lengths for usage in usages])
        size = _sum_of_sets(sizes_by_set)
        if self.migrates:
            return size, f"; a migration leaves {MIN_FREE[0]} free"
        lengths = _sum_of_sets(lengths_by_set)
        why = f"; {HOLES}" if lengths.most > size.most else ""
        return Bounds(max(size.least, lengths.least), max(size.most, lengths.most)), why

    def check_inodes(self) -> Shortage | None:
        inodes_by_set = []
        for bricks in self.sources:
            inodes_by_set.append([self.usages[brick.id].inodes for brick in bricks])
        need = _sum_of_sets(inodes_by_set)
        free_by_brick = {}
        for brick in itertools.chain(*self.targets):
            limit = self.usages[brick.id].inodes_free
            free_by_brick[brick.id] = need.most if limit is None else limit
        free = self._total_free(free_by_brick)
        if need.most <= free:
            return None
        # The remaining sets already have all directories.
        is_certain = need.least > free and not self.migrates
        return self._shortage(f"{need.most} inodes", str(free), is_certain)

    def _total_free(self, free_by_brick: Mapping[str, int]) -> int:
        """Add up what is free on each set's fullest brick, and count each file system once."""
        free_by_file_system = {}
        for bricks in self.targets:
            known = [brick for brick in bricks if brick.id in free_by_brick]
            fullest = min(known, key=lambda brick: free_by_brick[brick.id])
            free_by_file_system[_file_system(fullest, self.usages)] = free_by_brick[fullest.id]
        return sum(free_by_file_system.values())

    def _shortage(self, need: str, free: str, is_certain: bool) -> Shortage:
        verb = "does not" if is_certain else "may not"
        bound = "about" if is_certain else "up to"
        text = f"the data {verb} fit on {self.where}: it needs {bound} {need}"
        return Shortage(f"{text}, and there is room for {free}", is_certain)


def _data_bricks(bricks: Iterable[model.Brick]) -> list[model.Brick]:
    return [brick for brick in bricks if brick.type is model.BrickType.BRICK]


def _file_system(brick: model.Brick, usages: Usages) -> tuple[str, str]:
    return brick.peer_id, usages[brick.id].disk


def _sum_of_sets(sets: Sequence[Sequence[Bounds]]) -> Bounds:
    """Add up the sets. The fullest brick stands for its set, as another one may be incomplete."""
    fullest = [max(each) for each in sets]
    return Bounds(sum(each.least for each in fullest), sum(each.most for each in fullest))


def _usable_bytes(volume: model.Volume, usage: Usage, limits: Sequence[tuple[str, str]]) -> int:
    kept = max(reserved(usage.capacity, volume.options.get(*limit)) for limit in limits)
    return max(0, usage.free - kept)


def reserved(capacity: int, value: str) -> int:
    """Return the bytes that an option in percent or bytes keeps free."""
    amount = _percent_or_bytes(value)
    is_percentage = amount < 100  # GlusterFS reads any larger number as bytes.
    return round(capacity * amount / 100 if is_percentage else amount)


@functools.lru_cache(maxsize=64)
def _percent_or_bytes(value: str) -> float:
    """Parse an option's value. The pool's capacity needs it for every brick."""
    amount = 0.0
    with contextlib.suppress(option_values.ValueRefused):
        amount = option_values.size_bytes(value.strip().removesuffix("%"))
        amount = option_values.percentage(value)
    return amount
